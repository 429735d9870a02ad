/** The roles' part of the table, with as many variants as fit into the gate. */
import { describe } from 'vitest'
import { fewVariants, testRows } from './harness.js'
import { rolesPart } from './table.js'

describe('an interrupted operation', () => testRows(rolesPart, {}, fewVariants))
