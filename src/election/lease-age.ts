/**
 * Dates a lease that an observer did not see being written, by the clock of the role's transaction coordinator.
 *
 * No request returns that clock. But ListTransactions says whether an id's last transaction began more than a given
 * time ago, and DescribeTransactions says when it began. So each such *probe* bounds the clock from one side. Only
 * observers use the result: no election rests on a wall clock (I6, clocks never fence).
 */

/** The broker's wall clock minus this process's monotonic clock lies between these, in ms. */
export interface ClockBounds {
  readonly least: number
  readonly most: number
}

export const unbounded: ClockBounds = { least: Number.NEGATIVE_INFINITY, most: Number.POSITIVE_INFINITY }

/** What the brokers have said about one lease. */
export interface LeaseEvidence {
  /**
   * When the role's last transaction began, by the coordinator's clock. That transaction need not have carried the
   * lease.
   */
  readonly startedAt: number
  /** Monotonic ms at which the coordinator said so. */
  readonly respondedAt: number
  /** When the lease was appended, by the clock of the partition's leader, which may differ from the coordinator's. */
  readonly appendedAt: number
  readonly lengthMs: number
}

/**
 * In monotonic ms. Between `heldUntil` and `expiredFrom` the two times of the evidence disagree about the lease's
 * state.
 */
export interface LeaseEnd {
  readonly expiresAt: number
  readonly heldUntil: number
  readonly expiredFrom: number
}

/** Leaves room for the response's way to the caller, within the second that the manual promises. */
const precisionMs = 700
/** A probe bounds the clock only from the time of its response, so the search goes this far beyond a lease's end. */
const slowestProbeMs = 1_000
/** A probe counts whole milliseconds, so the upper bound that it gives lies up to this far past its time. */
const roundingMs = 2
/** No clock shows this time. A broker that claims to be past it ignores the duration, as Kafka does before 3.8. */
const never = 2 ** 52

/**
 * How long a caller waits for probes: under a second nearby, and ten round trips more for a dial, TLS, a login and the
 * probes.
 */
export function probeWaitMs(roundTripMs: number): number {
  return 900 + Math.min(10 * roundTripMs, 3_000)
}

/** The bounds to try first: those that another measurement gave, unless they agree with the own clock. */
export function guessOf(ownOffset: number, measured: ClockBounds | undefined): ClockBounds {
  if (measured !== undefined && !contains(measured, ownOffset)) return measured
  // A probe takes time to reach the broker, so the bounds lean to the future.
  return { least: ownOffset - 100, most: ownOffset + 300 }
}

export function isPrecise({ least, most }: ClockBounds): boolean {
  return most - least <= precisionMs
}

/** Whether `guess` can still be right. */
export function allows(bounds: ClockBounds, guess: ClockBounds): boolean {
  return contains(bounds, (guess.least + guess.most) / 2)
}

/** The broker's times that confirm `guess` at the monotonic instant `now`, in rising order. */
export function timesToConfirm(guess: ClockBounds, bounds: ClockBounds, now: number): readonly number[] {
  return [now + guess.least, now + guess.most, ...(Number.isFinite(bounds.most) ? [] : [never])]
}

/**
 * The broker's times to probe next, in rising order. There are none once further probes would tell nothing about these
 * leases.
 */
export function timesToSearch(leases: readonly LeaseEvidence[], bounds: ClockBounds, now: number): readonly number[] {
  const open = leases.filter((lease) => !isSettled(lease, bounds))
  if (open.length === 0) return []
  const from = open.reduce((most, lease) => Math.max(most, offsetFor(lease, bounds)), bounds.least)
  const over = open.reduce((most, lease) => Math.max(most, offsetIfOver(lease)), from) + slowestProbeMs
  // Until a probe bounds the clock among the leases' lifetimes, it most likely is just past the newest start.
  const shares = over + roundingMs < bounds.most ? [1 / 64, 1 / 16, 1 / 4, 1] : [1 / 4, 1 / 2, 3 / 4]
  return shares.map((share) => now + from + share * (Math.min(over, bounds.most) - from))
}

/** Undefined unless the bounds are narrow enough for this lease. */
export function leaseEndOf(lease: LeaseEvidence, bounds: ClockBounds): LeaseEnd | undefined {
  if (!Number.isFinite(bounds.most) || !isSettled(lease, bounds)) return undefined
  const offset = offsetFor(lease, bounds)
  // The start lies in the coordinator's future, so its clock was set back, or another broker recorded the start.
  if (offset > bounds.most) return undefined
  // The lower bound makes the lease look a little younger, as the receipt of a record does.
  const endOf = (writtenAt: number): number => writtenAt + lease.lengthMs - offset
  const byStart = endOf(lease.startedAt)
  // An append time in the coordinator's future comes from a clock that is ahead.
  const expiresAt = lease.appendedAt <= lease.respondedAt + bounds.most ? endOf(lease.appendedAt) : byStart
  return { expiresAt, heldUntil: Math.min(byStart, expiresAt), expiredFrom: Math.max(byStart, expiresAt) }
}

function isSettled(lease: LeaseEvidence, bounds: ClockBounds): boolean {
  return bounds.least >= offsetIfOver(lease) || isPrecise({ least: offsetFor(lease, bounds), most: bounds.most })
}

/**
 * A start bounds the clock for its own lease alone, because a former coordinator with another clock may have recorded
 * it.
 */
function offsetFor({ startedAt, respondedAt }: LeaseEvidence, { least }: ClockBounds): number {
  return Math.max(least, startedAt - respondedAt)
}

/**
 * The least offset at which the lease was over when it was looked up. A status is of that instant, and not of the last
 * probe's.
 */
function offsetIfOver({ startedAt, respondedAt, appendedAt, lengthMs }: LeaseEvidence): number {
  return Math.max(startedAt, appendedAt) + lengthMs - respondedAt
}

function contains({ least, most }: ClockBounds, offset: number): boolean {
  return least <= offset && offset <= most
}
