/** The part of the table for fleets and definitions. */
import { describe } from 'vitest'
import { definitionRows } from './fleet-definition-rows.js'
import { fleetRows } from './fleet-rows.js'
import { fewVariants, testRows } from './harness.js'

describe('an interrupted operation of a fleet', () => testRows(fleetRows, {}, fewVariants))
describe('an interrupted operation of a definition', () => testRows(definitionRows, {}, fewVariants))
