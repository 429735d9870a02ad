/** The table of all public operations that write. */
import { clientRows } from './client-rows.js'
import { fleetCommandRows } from './command-fleet-rows.js'
import { commandRows } from './command-rows.js'
import { definitionRows } from './fleet-definition-rows.js'
import { fleetRows } from './fleet-rows.js'
import { jobRows } from './job-rows.js'
import { leadershipRows } from './leadership-rows.js'
import { leaseRows } from './lease-rows.js'
import type { Row } from './row.js'

export const rolesPart: readonly Row[] = [...clientRows, ...jobRows, ...leadershipRows, ...leaseRows]

export const table: readonly Row[] = [
  ...rolesPart,
  ...fleetRows,
  ...definitionRows,
  ...commandRows,
  ...fleetCommandRows,
]
