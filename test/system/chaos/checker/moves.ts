/** Explains each requested move of a partition that did not complete by the faults that overlapped it. */
import type { FaultKind } from '../schedule.js'
import { type EntryOf, type Evidence, entriesOf } from './evidence.js'

export interface UnfinishedMove {
  readonly failure: string
  readonly causes: readonly string[]
}

/** These stop every member, or a broker that every member needs. */
const ofAll: readonly FaultKind[] = ['kill broker', 'pause broker', 'restart broker', 'kill all members', 'deploy']

export function unfinishedMoves({
  journal,
  leaseMs,
}: Pick<Evidence, 'journal' | 'leaseMs'>): readonly UnfinishedMove[] {
  const faults = entriesOf(journal, 'fault')
  return faults.flatMap(({ unfinished, failure = '', beganAt, at }) => {
    if (unfinished === undefined) return []
    const isParty = (member: string | undefined): boolean => member === unfinished.from || member === unfinished.to
    const hits = ({ kind, member, streams = [] }: EntryOf<'fault'>): boolean =>
      ofAll.includes(kind) || isParty(member) || (kind === 'depose member' && isParty(streams[0]?.split('/')[1]))
    // A member needs up to a lease to recover, or to be evicted.
    const overlaps = (from: number, until: number): boolean => from <= at && until + leaseMs >= beganAt
    const causes = [
      ...faults
        .filter((fault) => hits(fault) && overlaps(fault.beganAt, fault.at))
        .map(({ kind, member }) => (member === undefined ? kind : `${kind} ${member}`)),
      ...entriesOf(journal, 'killed')
        .filter((death) => isParty(death.member) && overlaps(death.at, death.at))
        .map(({ member }) => `a message has ended ${member}`),
    ]
    return { failure, causes }
  })
}

export function* unexplainedMoves(evidence: Pick<Evidence, 'journal' | 'leaseMs'>): Iterable<string> {
  for (const { failure, causes } of unfinishedMoves(evidence)) if (causes.length === 0) yield failure
}
