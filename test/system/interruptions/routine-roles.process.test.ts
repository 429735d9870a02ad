/** The roles' part of the table, and its read-only calls, after routine events. */
import { describe } from 'vitest'
import { rolesReadings } from './reading-rows.js'
import { testAfterEvents } from './routine-harness.js'
import { rolesPart } from './table.js'

describe('the first call after a routine event', () => testAfterEvents([...rolesPart, ...rolesReadings]))
