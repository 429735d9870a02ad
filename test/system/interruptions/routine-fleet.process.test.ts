/** The part of the table for fleets and definitions, and their read-only calls, after routine events. */
import { describe } from 'vitest'
import { definitionRows } from './fleet-definition-rows.js'
import { fleetRows } from './fleet-rows.js'
import { fleetReadings } from './reading-rows.js'
import { testAfterEvents } from './routine-harness.js'

describe('the first read of a fleet after a routine event', () => testAfterEvents(fleetReadings))
describe('the first call of a definition after a routine event', () => testAfterEvents(definitionRows))
describe('the first call of a fleet after a routine event', () => testAfterEvents(fleetRows))
