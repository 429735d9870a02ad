/** The roles' part of the table with every variant, and on both kinds of transactions. */
import { describe } from 'vitest'
import { testRows } from './harness.js'
import { rolesPart } from './table.js'

describe('an interrupted operation on one broker, transaction.version 2', () => testRows(rolesPart))

describe('an interrupted operation on three brokers, transaction.version 0', () =>
  testRows(rolesPart, { brokers: 3, transactionVersion: 0 }))
