/** Times each change of term. Faults overlap, so the cause is an estimate: the last fault that hit the stream or its owner, else a broker. */
import type { FaultKind } from '../schedule.js'
import { partitionShards } from '../wallets/workload.js'
import type { Stream } from '../workload.js'
import { entriesOf, neighbours } from './evidence.js'
import type { History } from './history.js'

export interface Failover {
  readonly stream: string
  readonly kind: Stream['kind']
  /** The new term. */
  readonly term: number
  /** `none` is mostly balancing. */
  readonly cause: FaultKind | 'none'
  /** From the beginning of the fault to the record that grants the new term. */
  readonly afterFaultMs: number | undefined
  /** From the last committed write before the new term to its first one. */
  readonly betweenWritesMs: number | undefined
}

const outages: readonly FaultKind[] = ['kill broker', 'pause broker', 'restart broker']

export function failoversOf({ streams, terms, writes, journal, members, leaseMs }: History): readonly Failover[] {
  const faults = entriesOf(journal, 'fault').sort((a, b) => a.beganAt - b.beganAt)
  const partitions = partitionShards.map((name): Stream => ({ name, kind: 'partition' }))
  return [...streams, ...partitions].flatMap(({ name, kind }) =>
    Array.from(neighbours(terms.get(name) ?? []), ([old, { term, grant }]): Failover => {
      const end = old.end ?? grant
      const isHandoff = end === grant && members.has(grant.token)
      const near = faults.filter(({ beganAt, at }) => beganAt <= end.at && at >= old.grant.at && end.at <= at + leaseMs)
      const fault =
        near.findLast(
          (one) =>
            one.kind === 'deploy' ||
            one.kind === 'kill all members' ||
            (one.member === old.owner && (one.kind !== 'drain' || isHandoff)) ||
            (one.streams?.includes(name) && one.beganAt >= old.grant.at),
        ) ?? near.findLast((one) => !isHandoff && outages.includes(one.kind))
      const before = writes.get(name)?.findLast((write) => write.term < term)
      const after = writes.get(name)?.find((write) => write.term === term)
      return {
        stream: name,
        kind,
        term,
        cause: fault?.kind ?? 'none',
        afterFaultMs: fault && grant.at - fault.beganAt,
        betweenWritesMs: before && after && after.at - before.at,
      }
    }),
  )
}
