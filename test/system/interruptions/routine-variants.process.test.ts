/** The roles' part of the table after routine events, in the variants that the gate leaves out. */
import { describe } from 'vitest'
import { testAfterEvents } from './routine-harness.js'
import { rolesPart } from './table.js'

describe('the first call with transaction.version 0', () => testAfterEvents(rolesPart, { transactionVersion: 0 }))
describe("the first call of another process's successor", () => testAfterEvents(rolesPart, {}, 'successor'))
