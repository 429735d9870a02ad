/** The table of all public operations that write. */
import { clientRows } from './client-rows.js'
import { jobRows } from './job-rows.js'
import { leadershipRows } from './leadership-rows.js'
import { leaseRows } from './lease-rows.js'
import type { Row } from './row.js'

export const rolesPart: readonly Row[] = [...clientRows, ...jobRows, ...leadershipRows, ...leaseRows]
