/** The roles' part of the table. */
import { describe } from 'vitest'
import { clientRows } from './client-rows.js'
import { testRows } from './harness.js'

describe('an interrupted operation of a client', () => testRows(clientRows))
