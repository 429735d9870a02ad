/** How long the command of `run` has between SIGTERM and SIGKILL. Pure. */
import { type LeasePolicy, longestLeaseMs } from '../../election/policy.js'
import { usageError } from '../exit-codes.js'

export interface Grace {
  /** The role is lost, or may be. This time must fit into the lease. */
  readonly onLossMs: number
  /** `run` itself got SIGTERM. It renews the lease meanwhile. */
  readonly onRequestMs: number
}

/** Below this lease, a sixth of it is too little for an orderly stop. */
const shortLeaseMs = 15_000
/** The grace under the default lease. */
const usualGraceMs = 5_000

/** @throws a usage error if `graceMs` does not fit into the lease. */
export function graceOf(graceMs: number | undefined, { leaseMs }: Pick<LeasePolicy, 'leaseMs'>): Grace {
  if (graceMs === undefined) {
    const onLossMs = leaseMs / 6
    return { onLossMs, onRequestMs: leaseMs < shortLeaseMs ? usualGraceMs : onLossMs }
  }
  const leastLeaseMs = 2 * graceMs
  if (leaseMs >= leastLeaseMs) return { onLossMs: graceMs, onRequestMs: graceMs }
  const longer = leastLeaseMs > longestLeaseMs ? '' : `--lease-ms ${leastLeaseMs} or more, or `
  throw usageError(
    `--grace-ms ${graceMs} is more than half of the lease (${leaseMs} ms), so one late renewal would stop the command; use ${longer}--grace-ms ${Math.floor(leaseMs / 2)} or less`,
  )
}
