/** All rows of `rows.ts`. `trial.ts` says how to run them with larger numbers, or with the last release. */
import { describeRows } from './trial.js'

describeRows()
