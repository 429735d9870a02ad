/** The part of the table for the operator's commands. */
import { describe } from 'vitest'
import { fleetCommandRows } from './command-fleet-rows.js'
import { useCommandLine } from './command-line.js'
import { commandRows } from './command-rows.js'
import { fewVariants, testRows } from './harness.js'

useCommandLine()

describe('an interrupted subcommand', () => testRows(commandRows, {}, fewVariants))
describe('an interrupted subcommand of fleet', () => testRows(fleetCommandRows, {}, fewVariants))
