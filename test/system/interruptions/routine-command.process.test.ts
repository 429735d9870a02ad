/** The operator's commands after routine events. */
import { describe } from 'vitest'
import { fleetCommandRows } from './command-fleet-rows.js'
import { useCommandLine } from './command-line.js'
import { commandRows } from './command-rows.js'
import { commandReadings } from './reading-rows.js'
import { testAfterEvents } from './routine-harness.js'

useCommandLine()

describe('a subcommand after a routine event', () =>
  testAfterEvents([...commandReadings, ...commandRows, ...fleetCommandRows]))
