/**
 * What a state of the model is made of: one partition of the coordination topic, one transaction coordinator, three places in which
 * processes live and die, and what may still go wrong.
 *
 * Records are real bytes in the batches of the connection seam. Time is counted in ticks. Nothing here decides anything; a world is
 * never changed.
 */

import type { LeasePolicy } from '../../../src/election/policy.js'
import { leasePolicy } from '../../../src/election/policy.js'
import type { Receipt } from '../../../src/election/receipt.js'
import type { RoleState } from '../../../src/election/role-state.js'
import type { StrangerMemory } from '../../../src/election/stranger.js'
import type { Evaluation, Self } from '../../../src/election/succession.js'
import type { Incarnation } from '../../../src/format/headers.js'
import type { MemberId, Role } from '../../../src/format/names.js'
import { parseMemberId, parseRole } from '../../../src/format/names.js'
import { FencingToken } from '../../../src/format/token.js'
import type { FetchedBatch, ProducedRecord } from '../../../src/kafka/requests/record-types.js'
import type { OpenTransactions } from '../../../src/topics/read/markers.js'

export const role: Role = parseRole('controller')

/** Milliseconds of a tick: the renewal interval, and as long as whoever shared an outage may take to be back (`sweep.ts`). */
export const tickMs = 10_000

/** The wall clock of everybody at tick 0. */
export const wallStart = 1_700_000_000_000n

/** How much of what is allowed in one search. */
export interface Bounds {
  readonly leaseTicks: number
  readonly staggerTicks: number
  /** Where the search begins: with nobody, or with a leading and b and c waiting, in this order. */
  readonly from: 'empty' | 'led'
  /** The last tick. */
  readonly ticks: number
  /** The last tick in which a place has its first process. */
  readonly startsBy: number
  /** Processes that die at any point. */
  readonly crashes: number
  /** Processes that are started again under the id that lived at their place. */
  readonly rejoins: number
  /** Processes that are started at a place that is free under an id that is new. */
  readonly renamedRejoins: number
  /** Processes that are started under the id of another place, dead or alive. */
  readonly twins: number
  /** Leaders that resign and contenders that withdraw. */
  readonly leavings: number
  /** How often, in ticks, somebody has not done by the end of a tick what it could have done, or not read what was there. */
  readonly lateness: number
  /** EndTxns whose response is lost. */
  readonly lostAnswers: number
  /** Epoch bumps that are given a new producer id, smaller than the one before. */
  readonly rotations: number
  /** Commits that the coordinator takes for complete while their marker is still to be written (an offline partition, from 4.3 on). */
  readonly lateMarkers: number
}

/** What may still go wrong. */
export type Budget = Omit<Bounds, 'leaseTicks' | 'staggerTicks' | 'from' | 'ticks' | 'startsBy'>

export interface ProducerIdAndEpoch {
  readonly producerId: bigint
  readonly producerEpoch: number
}

/** The role's transaction coordinator. */
export interface Coordinator extends ProducerIdAndEpoch {
  readonly state: 'unknown' | 'Empty' | 'Ongoing' | 'PrepareCommit' | 'CompleteCommit' | 'CompleteAbort'
  /** Tick at which the open transaction began. */
  readonly begunAt: number
  /** Commits whose marker it gave up to write; another may still have it. */
  readonly unwritten: readonly ProducerIdAndEpoch[]
}

/** The batches of the partition in order, and the tick at which each was appended. */
export interface Log {
  readonly batches: readonly FetchedBatch[]
  readonly ticks: readonly number[]
  readonly end: bigint
  /** Tells logs apart. */
  readonly text: string
}

/** What a process is doing. */
export type Phase =
  | { readonly at: 'contending' }
  /** It has read to the end and is about to look and bump the epoch, in this tick. */
  | { readonly at: 'looking' }
  | { readonly at: 'bumped'; readonly token: FencingToken; readonly by: ChallengeBy }
  /** Its first lease is written and not committed. */
  | { readonly at: 'winning'; readonly token: FencingToken; readonly lease: WrittenLease }
  | { readonly at: 'leading'; readonly term: HeldTerm }
  | { readonly at: 'renewing'; readonly term: HeldTerm; readonly lease: WrittenLease }
  /** It is sealed, and its tombstones are written and not committed. */
  | { readonly at: 'resigning'; readonly token: FencingToken; readonly deadline: number }

export type ChallengeBy = Extract<Evaluation, { decision: 'challenge' }>['by']

export interface WrittenLease {
  readonly offset: bigint
  readonly tick: number
}

export interface HeldTerm {
  readonly token: FencingToken
  readonly term: bigint
  readonly lastLease: WrittenLease
  /** Tick at which the holder's own count of its lease ends. */
  readonly deadline: number
}

/** A process and what it knows. */
export interface Process {
  readonly memberId: MemberId
  readonly incarnation: Incarnation
  /** How many batches it has read. */
  readonly read: number
  readonly open: OpenTransactions
  readonly state: RoleState
  readonly ownRegistration: Receipt | undefined
  /** Offset of the registration that it wrote last; -1 before. */
  readonly registered: bigint
  readonly phase: Phase
  readonly endedTokens: readonly FencingToken[]
  readonly stranger: StrangerMemory | undefined
  /** After a lookup that showed a stranger: the monotonic ms of the next, and how much was read then. */
  readonly waiting: { readonly until: number; readonly read: number } | undefined
  /** Tick of the receipt of each batch that it has read, for the checks alone. */
  readonly receipts: readonly number[]
  /** Whether it was ever late. */
  readonly wasLate: boolean
}

/** A place in which processes live one after the other. */
export interface Place {
  readonly name: string
  readonly process: Process | undefined
  /** The id of the last process here; undefined before the first. */
  readonly lastId: MemberId | undefined
  readonly starts: number
}

export interface World {
  readonly tick: number
  readonly log: Log
  readonly coordinator: Coordinator
  readonly places: readonly Place[]
  readonly budget: Budget
  /** Ticks since anybody was late or died, a marker was due, or a response was lost. */
  readonly calm: number
}

export const noIdAndEpoch: ProducerIdAndEpoch = { producerId: -1n, producerEpoch: -1 }

export function policyOf({ leaseTicks, staggerTicks }: Bounds): LeasePolicy {
  return leasePolicy({
    leaseMs: leaseTicks * tickMs,
    renewIntervalMs: tickMs,
    staggerMs: staggerTicks * tickMs,
  })
}

export function initialWorld({ leaseTicks, staggerTicks, from, ticks, startsBy, ...budget }: Bounds): World {
  return {
    tick: 0,
    log: { batches: [], ticks: [], end: 0n, text: '' },
    coordinator: { ...noIdAndEpoch, state: 'unknown', begunAt: 0, unwritten: [] },
    places: ['a', 'b', 'c'].map((name) => ({ name, process: undefined, lastId: undefined, starts: 0 })),
    budget,
    calm: 0,
  }
}

/** Milliseconds on everybody's monotonic clock. That they count from one instant is no loss: no rule reads another's. */
export function msAt(tick: number): number {
  return tick * tickMs
}

/** The id of a place's first process, or of the later ones under new names. */
export function idOf(name: string, renamed: number): MemberId {
  return parseMemberId(renamed === 0 ? name : `${name}${renamed + 1}`)
}

export function tokenOf({ producerId, producerEpoch }: ProducerIdAndEpoch): FencingToken {
  return FencingToken.of(producerId, producerEpoch)
}

export function isIdAndEpoch(idAndEpoch: ProducerIdAndEpoch, other: ProducerIdAndEpoch): boolean {
  return idAndEpoch.producerId === other.producerId && idAndEpoch.producerEpoch === other.producerEpoch
}

/** Names a process among all that ever lived. */
export function lifeOf({ memberId, incarnation }: Process): string {
  return `${memberId}${incarnation.id.join('.')}:${incarnation.birth}:${incarnation.registeredAt}`
}

/** The process as the rules take it. */
export function selfOf({ memberId, incarnation, ownRegistration, endedTokens, phase }: Process): Self {
  const token = phase.at === 'leading' || phase.at === 'renewing' ? phase.term.token : undefined
  return { memberId, incarnation, ownRegistration, token, endedTokens }
}

// One log is one object, whatever led to it, so that what is found out about it is found out once.
const longer = new WeakMap<Log, Map<string, Log>>()

/** The log with one more batch, records of `writer` or a marker; `text` tells it from any other batch of this tick. */
export function appended(
  log: Log,
  tick: number,
  text: string,
  writer: ProducerIdAndEpoch & { readonly transactional: boolean },
  content: readonly ProducedRecord[] | 'commit' | 'abort',
): Log {
  const branches = longer.get(log) ?? new Map<string, Log>()
  longer.set(log, branches)
  const branch = `${tick}${text}`
  const next = branches.get(branch) ?? extended(log, tick, text, writer, content)
  branches.set(branch, next)
  return next
}

function extended(
  log: Log,
  tick: number,
  text: string,
  writer: ProducerIdAndEpoch & { readonly transactional: boolean },
  content: readonly ProducedRecord[] | 'commit' | 'abort',
): Log {
  const count = typeof content === 'string' ? 1 : content.length
  const records = typeof content === 'string' ? [] : content
  const batch: FetchedBatch = {
    baseOffset: log.end,
    lastOffset: log.end + BigInt(count) - 1n,
    partitionLeaderEpoch: 3,
    producerId: writer.producerId,
    producerEpoch: writer.producerEpoch,
    transactional: writer.transactional,
    logAppendTime: true,
    maxTimestamp: wallStart + BigInt(msAt(tick)),
    control: typeof content === 'string' ? content : undefined,
    records: records.map(({ key, value, headers }, index) => ({
      offset: log.end + BigInt(index),
      key,
      value,
      headers,
    })),
  }
  return {
    batches: [...log.batches, batch],
    ticks: [...log.ticks, tick],
    end: log.end + BigInt(count),
    text: `${log.text}|${tick}${text}`,
  }
}

/** A key for the whole world. What the checks alone look at follows from the log and the states, and is left out. */
export function keyOf(world: World): string {
  const { tick, log, coordinator, places, budget, calm } = world
  const unwritten = coordinator.unwritten.map(({ producerId, producerEpoch }) => `${producerId}:${producerEpoch}`)
  return [
    tick,
    calm,
    Object.values(budget).join(','),
    log.text,
    `${coordinator.state}${coordinator.producerId}:${coordinator.producerEpoch}@${coordinator.begunAt}${unwritten}`,
    ...places.map(keyOfPlace),
  ].join('\n')
}

const keys = new WeakMap<Process, string>()

function keyOfPlace({ process, lastId, starts }: Place): string {
  if (process === undefined) return `-${lastId}${starts}`
  const key = keys.get(process) ?? keyOfProcess(process)
  keys.set(process, key)
  return `${starts}${key}`
}

function keyOfProcess(process: Process): string {
  const { read, open, state, ownRegistration, phase, endedTokens, stranger, waiting, wasLate } = process
  return [
    lifeOf(process),
    read,
    wasLate ? 'late' : '',
    ownRegistration === undefined ? '' : `${ownRegistration.offset}@${ownRegistration.receivedAt}`,
    keyOfPhase(phase),
    endedTokens.join(),
    stranger === undefined
      ? ''
      : `${stranger.since}:${stranger.idAndEpoch.producerId}:${stranger.idAndEpoch.producerEpoch}:${stranger.stoodSince}:${stranger.stoodLongEnough}`,
    waiting === undefined ? '' : `${waiting.until}:${waiting.read}`,
    keyOfState(state),
    [...open.values()].flatMap((batches) => batches.map(({ records }) => records[0]?.receivedAt ?? '')).join(),
  ].join(' ')
}

function keyOfPhase(phase: Phase): string {
  switch (phase.at) {
    case 'contending':
    case 'looking':
      return phase.at
    case 'bumped':
      return `minted ${phase.token} ${phase.by}`
    case 'winning':
      return `winning ${phase.token} ${phase.lease.offset}@${phase.lease.tick}`
    case 'leading':
      return `leading ${keyOfTerm(phase.term)}`
    case 'renewing':
      return `renewing ${keyOfTerm(phase.term)} ${phase.lease.offset}@${phase.lease.tick}`
    case 'resigning':
      return `resigning ${phase.token} ${phase.deadline}`
  }
}

function keyOfTerm({ token, term, lastLease, deadline }: HeldTerm): string {
  return `${token} ${term} ${lastLease.offset}@${lastLease.tick} ${deadline}`
}

function keyOfState({ lease, registrations, removals, named, candidates, uncountedOffset }: RoleState): string {
  const receipts = (entries: readonly Receipt[]): string =>
    entries.map(({ offset, receivedAt }) => `${offset}@${receivedAt}`).join()
  let removed = ''
  for (let one = removals; one !== undefined; one = one.older) removed += `${one.member}${one.offset}`
  const term = lease?.kind === 'lease' ? `${lease.term}${lease.termExact}${lease.floor}${lease.firstSeen}` : ''
  return [
    lease === undefined ? '' : `${lease.kind}${receipts([lease])}${term}`,
    receipts(registrations),
    removed,
    [...named].join(),
    candidates.map((one) => `${one.producerId}${receipts([one.entry])}${one.firstReceivedAt}${one.refuted}`).join(),
    uncountedOffset,
  ].join(';')
}
