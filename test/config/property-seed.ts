/**
 * Property tests also assert that their input had enough interesting cases. With a new seed for each run, such a count fails now and then by
 * chance. So only the long form draws new input.
 */
import fc from 'fast-check'
import { isLongForm } from '../support/form.js'

if (!isLongForm) fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) })
