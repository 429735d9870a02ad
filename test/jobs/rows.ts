/** Builds the stored rows of an hourly job, for the tables of its rules. */
import { parseMemberId } from '../../src/format/names.js'
import type { Ack, Orders } from '../../src/format/notes/orders.js'
import type { RunRow } from '../../src/format/notes/rows.js'
import type { Schedule } from '../../src/jobs/next-step.js'
import type { RoleRows } from '../../src/topics/notes-view.js'

const hour = 3_600_000
const midnight = Date.UTC(2030, 0, 1)

/** The time this many minutes after midnight. */
export const at = (minutes: number): number => midnight + minutes * 60_000
export const minutesOf = (time: number): number => (time - midnight) / 60_000

export const author = { memberId: parseMemberId('leader'), term: 2n }

export const hourly: Schedule = {
  nextDue: (after) => (Math.floor(after / hour) + 1) * hour,
  dayOf: (time) => String(Math.floor(time / (24 * hour))),
  missed: 'run',
  interrupted: 'run',
  clockSetBack: 'wait',
  maxAttempts: undefined,
  retries: true,
}

export function run(minutes: number, outcome: RunRow['outcome'], more: Partial<RunRow> = {}): RunRow {
  return { ...author, number: 0, attempt: 1, dueAt: at(minutes), outcome, ...more }
}

export interface Stored extends Orders {
  /** Oldest first. */
  readonly runs?: readonly RunRow[]
  readonly ack?: Partial<Ack> & { readonly term?: bigint }
}

export function rowsOf({ runs = [], ack, pause, request }: Stored): RoleRows {
  return {
    // A slot may be empty.
    runs: [undefined, ...runs.map((one, number) => ({ ...one, number }))],
    orders: (pause ?? request) && { ...author, pause, request },
    ack: ack && { ...author, served: [], ...ack },
  }
}
