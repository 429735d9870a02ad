/** Times and checks that the rows of roles and leases share. */
import { expect } from 'vitest'
import type { GuardedRecord } from '../../../src/index.js'
import { record, values } from '../../support/memory.js'
import type { Actor } from './row.js'

/** The default lease. */
export const leaseMs = 30_000
/** A dead leader's lease, the stagger behind its registration, and the wait for its unused epoch bump. */
export const failoverMs: number = leaseMs + 5_000 + 2_000
/** For an operation that waits for no lease. */
export const promptMs = 2_000

export type Who = 'first' | 'successor'

/** Tells the two apart even if they have the same member id. */
export const who = ({ isFirst }: Actor): Who => (isFirst ? 'first' : 'successor')

/** A record of `orders` that names its writer. */
export const signed = (actor: Actor): GuardedRecord => record(who(actor))

/** The topic has the successor's write once. Before it stands the first one's once or, unless it was confirmed, not at all. */
export function expectEachWriteOnce(confirmed: ReadonlySet<Who>): void {
  const both = ['first', 'successor']
  expect(values()).toBeOneOf(confirmed.has('first') ? [both] : [both, ['successor']])
}
