/**
 * The model: three places in which members of one role start, contend, lead, renew, resign, die and come back, each step by the rules of
 * `src`; a transaction coordinator that fences; a partition whose markers may be late.
 *
 * The rules are called and never repeated: `evaluate`, `sweepOf`, `supersededBy`, `judgeLookup`, `needsSecondBump`, `judgeStranger`, `lossSeen`, the
 * fold, the markers and the codecs. What stands here is what surrounds them: the order of a challenge (I5, lease before leading; I10, fresh knowledge) as `roles/campaign/challenge.ts` has it, and what a broker
 * does. The two epoch bumps of an acquire are one step. Within a tick anything may happen in any order; a tick ends only when everybody has
 * done what it could, or at the cost of lateness, which a search has so much of. So every schedule of so much lateness is searched.
 */

import { isBeingFinished, judgeLookup, needsSecondBump } from '../../../src/election/lookup.js'
import { lossSeen } from '../../../src/election/loss.js'
import type { LeasePolicy } from '../../../src/election/policy.js'
import { applyLookup, emptyRoleState, nameProducer, registrationOf } from '../../../src/election/role-state.js'
import { judgeStranger } from '../../../src/election/stranger.js'
import type { Evaluation } from '../../../src/election/succession.js'
import { evaluate, supersededBy } from '../../../src/election/succession.js'
import { sweepOf } from '../../../src/election/sweep.js'
import type { Incarnation } from '../../../src/format/headers.js'
import {
  compareIncarnations,
  encodeIncarnation,
  encodeTerm,
  incarnationHeader,
  termHeader,
} from '../../../src/format/headers.js'
import { encodeKey } from '../../../src/format/key.js'
import { encodeLease } from '../../../src/format/lease.js'
import type { MemberId } from '../../../src/format/names.js'
import { encodeRegistration } from '../../../src/format/registration.js'
import type { FencingToken } from '../../../src/format/token.js'
import type { ProducedRecord } from '../../../src/kafka/requests/record-types.js'
import type { Model, Step } from './checker.js'
import { Checks } from './checks.js'
import { describeRoles, lookedAtCandidates, readToEnd } from './reader.js'
import type { Bounds, Budget, HeldTerm, Phase, Place, Process, World, WrittenLease } from './world.js'
import {
  appended,
  idOf,
  initialWorld,
  isIdAndEpoch,
  keyOf,
  lifeOf,
  msAt,
  noIdAndEpoch,
  policyOf,
  role,
  selfOf,
  tokenOf,
  wallStart,
} from './world.js'

/** The transaction coordinator's first producer id; each rotation gives a smaller one (a coordinator with another block of ids). */
const firstProducerId = 100n

/** What happens first where a search begins with a leader: the beginnings of the labels, in order. */
const untilLed = [
  ...['a starts', 'a registers', 'a may', 'a looks', 'a writes', 'a leads', 'the commit marker'],
  ...['b starts', 'b registers', 'c starts', 'c registers'],
]

/** The model with these bounds. */
export function electionModel(bounds: Bounds): Model<World> {
  const moves = new Moves(bounds)
  let initial = initialWorld(bounds)
  for (const beginning of bounds.from === 'led' ? untilLed : []) {
    const next = moves.of(initial).find(({ label }) => label.startsWith(beginning))
    if (next === undefined) throw new Error(`Nothing that begins with '${beginning}' can happen`)
    initial = next.state
  }
  return { initial, next: (world) => moves.of(world), key: keyOf }
}

class Moves {
  readonly #bounds: Bounds
  readonly #policy: LeasePolicy
  readonly #checks: Checks

  constructor(bounds: Bounds) {
    this.#bounds = bounds
    this.#policy = policyOf(bounds)
    this.#checks = new Checks(bounds, this.#policy)
  }

  of(world: World): readonly Step<World>[] {
    const steps: Step<World>[] = []
    const busy: boolean[] = []
    for (const [index, place] of world.places.entries()) {
      steps.push(...this.#starts(world, index, place))
      const work = place.process === undefined ? [] : this.#work(world, index, place.process)
      busy.push(work.length > 0)
      if (place.process === undefined) continue
      steps.push(...work)
      steps.push(...this.#leave(world, index, place.process))
      const { memberId } = place.process
      steps.push(...spending(world, 'crashes', (left) => step(`${memberId} dies`, down({ ...left, calm: 0 }, index))))
    }
    steps.push(...this.#coordinate(world))
    steps.push(...this.#ticks(world, busy))
    return steps
  }

  /** Whoever is not there may come: for the first time, again, under a new name, or under the id of another place. */
  #starts(world: World, index: number, place: Place): readonly Step<World>[] {
    if (place.process !== undefined) return []
    const begin = (from: World, memberId: MemberId, sight: string): Step<World> => {
      const { log, tick } = from
      const id = new Uint8Array(16)
      id[0] = index
      id[1] = place.starts
      const incarnation: Incarnation = { id, birth: log.end, registeredAt: wallStart + BigInt(msAt(tick)) }
      const born: Process = {
        memberId,
        incarnation,
        read: 0,
        open: new Map(),
        state: emptyRoleState(role),
        ownRegistration: undefined,
        registered: -1n,
        phase: { at: 'contending' },
        endedTokens: [],
        stranger: undefined,
        waiting: undefined,
        receipts: [],
        wasLate: false,
      }
      const { process } = readToEnd(born, log, tick)
      const places = from.places.map((other, at) =>
        at === index ? { ...other, process, lastId: memberId, starts: place.starts + 1 } : other,
      )
      return this.#checked({ ...from, places }, `${memberId} starts at place ${place.name}`, [sight], index)
    }
    const { lastId } = place
    if (lastId === undefined) {
      // The places are alike, so one order of their first starts stands for all.
      if (world.tick > this.#bounds.startsBy) return []
      const isNext = world.places.every((other, at) => at >= index || other.lastId !== undefined)
      const twins = world.places.flatMap((other) => (other.lastId === undefined ? [] : [other.lastId]))
      return [
        ...(isNext ? [begin(world, idOf(place.name, 0), 'a first start')] : []),
        ...(isNext ? spending(world, 'twins', (left) => twins.map((id) => begin(left, id, 'a twin'))) : []),
      ]
    }
    return [
      ...spending(world, 'rejoins', (left) => begin(left, lastId, 'a rejoin under the same id')),
      ...spending(world, 'renamedRejoins', (left) =>
        begin(left, idOf(place.name, place.starts), 'a rejoin under another id'),
      ),
    ]
  }

  /** What a living process does next, if it can do anything. */
  #work(world: World, index: number, process: Process): readonly Step<World>[] {
    switch (process.phase.at) {
      case 'contending':
        return [...this.#contend(world, index, process), ...this.#registerBlindly(world, index, process)]
      case 'looking':
        return this.#challenge(world, index, process)
      case 'bumped':
        return [this.#writeFirstLease(world, index, process, process.phase)]
      case 'winning':
        return this.#commitFirstLease(world, index, process, process.phase)
      case 'leading':
        return this.#renew(world, index, process, process.phase.term)
      case 'renewing':
        return this.#commitRenewal(world, index, process, process.phase)
      case 'resigning':
        return this.#commitResignation(world, index, process, process.phase)
    }
  }

  #contend(world: World, index: number, stale: Process): readonly Step<World>[] {
    const { tick, log, coordinator } = world
    const { process: read, settledLate } = readToEnd(stale, log, tick)
    const process = lookedAtCandidates(read, coordinator, tick)
    const sights = [
      ...(settledLate ? ['a late commit folded behind newer records'] : []),
      ...(process === read ? [] : ['a candidate looked at']),
    ]
    const evaluation = this.#evaluate(process, tick)
    const { memberId } = process
    switch (evaluation.decision) {
      case 'superseded': {
        const { source } = evaluation.by
        const to = down(world, index)
        const breaches = this.#checks.superseded(world, process)
        return [
          step(`${memberId} is superseded by a ${source}`, to, [...sights, `superseded by a ${source}`], breaches),
        ]
      }
      case 'register':
        return [this.#register(world, index, process, 'registers', [...sights, 'a registration'])]
      case 'hold':
        return []
      case 'wait':
        if (!evaluation.reregister) return []
        return [this.#register(world, index, process, 'registers again', [...sights, 'a registration again'])]
      case 'challenge': {
        if (coordinator.state === 'PrepareCommit' || this.#waitsForStranger(process, tick)) return []
        const to = placed(world, index, { ...process, phase: { at: 'looking' }, waiting: undefined })
        return [
          this.#checked(to, `${memberId} may challenge by ${evaluation.by}, and has read to the end`, sights, index),
        ]
      }
    }
  }

  /** A contender writes its registration by what it has read, which may not be all; after it, it reads to the end. */
  #registerBlindly(world: World, index: number, process: Process): readonly Step<World>[] {
    const { log, tick } = world
    const unread = log.batches[process.read]
    if (unread === undefined || process.registered >= unread.baseOffset) return []
    const { decision, reregister } = this.#evaluate(process, tick)
    if (decision !== 'register' && !(decision === 'wait' && reregister)) return []
    return [this.#register(world, index, process, 'registers by what it has read', ['a registration on old knowledge'])]
  }

  #register(world: World, index: number, process: Process, word: string, sights: readonly string[]): Step<World> {
    const { memberId, incarnation } = process
    const registeredAt = wallStart + BigInt(msAt(world.tick))
    const record: Content = {
      key: encodeKey({ kind: 'registration', role, member: memberId }),
      value: encodeRegistration({ member: memberId, registeredAt }),
      headers: [[incarnationHeader, encodeIncarnation(incarnation)]],
    }
    const writer: Process = { ...process, registered: world.log.end }
    const to = written(placed(world, index, writer), `R${lifeOf(process)}`, plain, [record])
    return this.#checked(to, `${memberId} ${word} at ${world.log.end}`, sights, index)
  }

  /** I10, fresh knowledge: a look, the rules once more, and the epoch bump, in one step; the log was read before, and others may have acted since. */
  #challenge(world: World, index: number, process: Process): readonly Step<World>[] {
    const { tick, coordinator } = world
    const { memberId } = process
    const lookup = describeRoles(coordinator, tick)
    const described: Process = { ...process, state: applyLookup(process.state, lookup).state }
    const evaluation = this.#evaluate(described, tick)
    const back: Process = { ...described, phase: { at: 'contending' } }
    if (evaluation.decision !== 'challenge') {
      const to = placed(world, index, { ...back, stranger: described.stranger })
      return [
        this.#checked(
          to,
          `${memberId} looks, and the rules say ${evaluation.decision}`,
          ['a challenge called off by its look'],
          index,
        ),
      ]
    }
    const { ownRegistration } = described
    const { leaseMs } = this.#policy
    const now = msAt(tick)
    const verdict = judgeLookup(described.state, lookup, { transactionVersion: 2, now, ownRegistration, leaseMs })
    if (verdict === 'repeat-lookup' || isBeingFinished(lookup)) {
      return [
        this.#checked(
          placed(world, index, back),
          `${memberId} looks and meets ${lookup.state}`,
          ['a transaction just being finished'],
          index,
        ),
      ]
    }
    const sights: string[] = []
    if (verdict === 'stranger') {
      const judgement = judgeStranger(described.stranger, lookup, {
        now,
        lastErrorAt: undefined,
        challengeAt: evaluation.challengeAt,
        leaseMs,
      })
      if (judgement.verdict === 'wait') {
        const waiting = { until: judgement.until, read: described.read }
        const to = placed(world, index, { ...back, stranger: judgement.memory, waiting })
        return [
          this.#checked(
            to,
            `${memberId} looks and waits for a stranger (${lookup.state})`,
            ['a stranger waited for'],
            index,
          ),
        ]
      }
      sights.push('a stranger outwaited')
    }
    const rank = this.#checks.rankOf(described)
    sights.push(
      evaluation.by === 'schedule' ? `a challenge by rank ${rank ?? 'none'}` : `a challenge by ${evaluation.by}`,
      `a mint over ${coordinator.state}`,
    )
    const breaches = this.#checks.bump(world, index, described, evaluation)
    sights.push(...this.#checks.bumpSights(world, index, described, evaluation))
    const bumped = (from: World, rotated: boolean): Step<World> => {
      const aborted = coordinator.state === 'Ongoing' ? this.#abortOpen(from) : from
      const first = nextIdAndEpoch(aborted.coordinator, rotated)
      const isTwice = needsSecondBump(described.state.lease, lookup, first)
      const idAndEpoch = isTwice ? { ...first, producerEpoch: first.producerEpoch + 1 } : first
      const token = tokenOf(idAndEpoch)
      const phase: Phase = { at: 'bumped', token, by: evaluation.by }
      const winner: Process = { ...described, phase, stranger: undefined, waiting: undefined }
      const to: World = {
        ...placed(aborted, index, winner),
        coordinator: { ...aborted.coordinator, ...idAndEpoch, state: 'Empty' },
      }
      const label = `${memberId} looks and bumps to ${token} by ${evaluation.by}`
      const bumps = [isTwice ? 'a second mint' : 'a single mint', ...(rotated ? ['a rotated producer id'] : [])]
      return this.#checked(to, label, [...sights, ...bumps], index, breaches)
    }
    const rotations = coordinator.state === 'unknown' ? [] : spending(world, 'rotations', (left) => bumped(left, true))
    return [bumped(world, false), ...rotations]
  }

  /** Writes the first lease with the sweep, by what was read before the epoch bump. */
  #writeFirstLease(
    world: World,
    index: number,
    process: Process,
    { token, by }: Extract<Phase, { at: 'bumped' }>,
  ): Step<World> {
    const { tick, log, coordinator } = world
    const { memberId } = process
    const state = nameProducer(process.state, token.producerId)
    const winner: Process = { ...process, state }
    if (!isIdAndEpoch(coordinator, token)) {
      const to = placed(world, index, { ...winner, phase: { at: 'contending' } })
      return this.#checked(to, `${memberId} is refused before its first lease`, ['a minter fenced'], index)
    }
    const swept = sweepOf(state, winner, {
      now: msAt(tick),
      policy: this.#policy,
      wonOnSchedule: by === 'schedule',
      lastErrorAt: undefined,
    })
    const lease: WrittenLease = { offset: log.end, tick }
    const text = `L${lifeOf(winner)}:${token}T${swept.join()}`
    const records = [this.#leaseOf(winner, token, undefined, tick), ...swept.map(registrationTombstone)]
    const to = inTransaction(placed(world, index, { ...winner, phase: { at: 'winning', token, lease } }), text, records)
    const breaches = this.#checks.sweep(world, winner, swept)
    const sights = this.#checks.sweepSights(world, winner, swept)
    const sweeping = swept.length === 0 ? '' : `, sweeping ${swept.join(' and ')}`
    return this.#checked(
      to,
      `${memberId} writes its first lease at ${lease.offset}${sweeping}`,
      sights,
      index,
      breaches,
    )
  }

  /** I5, lease before leading: reads the log up to its lease, then commits it. */
  #commitFirstLease(
    world: World,
    index: number,
    stale: Process,
    { token, lease }: Extract<Phase, { at: 'winning' }>,
  ): readonly Step<World>[] {
    const { process } = readToEnd(stale, world.log, world.tick)
    const { memberId } = process
    if (supersededBy(process.state, process) !== undefined) {
      const breaches = this.#checks.superseded(world, process)
      const sight = 'superseded between mint and lease'
      return [step(`${memberId} has bumped the epoch and is superseded`, down(world, index), [sight], breaches)]
    }
    const back: Process = { ...process, phase: { at: 'contending' } }
    if (!isIdAndEpoch(world.coordinator, token)) {
      const to = placed(world, index, back)
      return [this.#checked(to, `${memberId} is refused its first commit`, ['a first commit fenced'], index)]
    }
    const deadline = lease.tick + this.#bounds.leaseTicks
    const term: HeldTerm = { token, term: lease.offset, lastLease: lease, deadline }
    const committed = prepared(world)
    const breaches = [...this.#checks.firstLease(world, process), ...this.#checks.lead(world, index, process)]
    const led = placed(committed, index, { ...process, phase: { at: 'leading', term } })
    const doubting: Process = { ...back, endedTokens: [...process.endedTokens, token] }
    return [
      this.#checked(
        this.#expired(led, index),
        `${memberId} leads under ${token}, term ${lease.offset}`,
        ['a term'],
        index,
        breaches,
      ),
      ...spending(world, 'lostAnswers', (left) => [
        this.#doubt(
          placed({ ...committed, budget: left.budget, calm: 0 }, index, doubting),
          index,
          `${memberId} commits its first lease, and the response is lost`,
        ),
        this.#doubt(
          placed({ ...left, calm: 0 }, index, doubting),
          index,
          `${memberId} commits its first lease, and the request is lost`,
        ),
      ]),
    ]
  }

  #doubt(to: World, index: number, label: string): Step<World> {
    return this.#checked(to, label, ['a commit in doubt'], index)
  }

  #renew(world: World, index: number, stale: Process, term: HeldTerm): readonly Step<World>[] {
    const { tick, log, coordinator } = world
    if (tick <= term.lastLease.tick || coordinator.state === 'PrepareCommit') return []
    const { process } = readToEnd(stale, log, tick)
    const { memberId } = process
    const lost = this.#lossSeen(world, index, process)
    if (lost !== undefined) return [lost]
    if (!isIdAndEpoch(coordinator, term.token)) {
      return [step(`${memberId} is refused its renewal`, down(world, index), ['a renewal fenced'])]
    }
    const lease: WrittenLease = { offset: log.end, tick }
    const text = `L${lifeOf(process)}:${term.token}t${term.term}`
    const records = [this.#leaseOf(process, term.token, term.term, tick)]
    const to = inTransaction(
      placed(world, index, { ...process, phase: { at: 'renewing', term, lease } }),
      text,
      records,
    )
    return [this.#checked(to, `${memberId} writes a renewal at ${lease.offset}`, ['a renewal'], index)]
  }

  #commitRenewal(
    world: World,
    index: number,
    process: Process,
    { term, lease }: Extract<Phase, { at: 'renewing' }>,
  ): readonly Step<World>[] {
    const { memberId } = process
    if (!isIdAndEpoch(world.coordinator, term.token)) {
      return [step(`${memberId} is refused the commit of its renewal`, down(world, index), ['a renewal fenced'])]
    }
    const deadline = lease.tick + this.#bounds.leaseTicks
    const renewed: HeldTerm = { ...term, lastLease: lease, deadline }
    const committed = prepared(world)
    const again = (from: World): Process => {
      const id = process.incarnation.id.slice()
      id[2] = (id[2] ?? 0) + 1
      const { process: read } = readToEnd(process, from.log, from.tick)
      return {
        ...read,
        incarnation: {
          id,
          birth: process.incarnation.birth,
          // Within a tick the clock stands still.
          registeredAt: BigInt(
            Math.max(Number(process.incarnation.registeredAt) + 1, Number(wallStart) + msAt(from.tick)),
          ),
        },
        ownRegistration: undefined,
        registered: -1n,
        phase: { at: 'contending' },
        endedTokens: [...process.endedTokens, term.token],
      }
    }
    return [
      this.#checked(
        this.#expired(placed(committed, index, { ...process, phase: { at: 'leading', term: renewed } }), index),
        `${memberId} renews`,
        ['a renewal committed'],
        index,
      ),
      ...spending(world, 'lostAnswers', (left) => [
        this.#doubt(
          placed({ ...committed, budget: left.budget, calm: 0 }, index, again(world)),
          index,
          `${memberId} renews, the response is lost, and it contends again`,
        ),
        this.#doubt(
          placed({ ...left, calm: 0 }, index, again(world)),
          index,
          `${memberId} renews, the request is lost, and it contends again`,
        ),
      ]),
    ]
  }

  #commitResignation(
    world: World,
    index: number,
    { memberId }: Process,
    { token }: Extract<Phase, { at: 'resigning' }>,
  ): readonly Step<World>[] {
    if (!isIdAndEpoch(world.coordinator, token)) {
      return [step(`${memberId} is refused its tombstones`, down(world, index), ['a resignation fenced'])]
    }
    return [step(`${memberId} has resigned`, down(prepared(world), index), ['a resignation'])]
  }

  /** A leader resigns, a contender withdraws. */
  #leave(world: World, index: number, stale: Process): readonly Step<World>[] {
    const { tick, log, coordinator } = world
    const { memberId, phase } = stale
    if (phase.at === 'contending' && stale.ownRegistration !== undefined) {
      return spending(world, 'leavings', (left) => {
        const { process } = readToEnd(stale, log, tick)
        const present = registrationOf(process.state, memberId)?.incarnation
        const isOwn = present !== undefined && compareIncarnations(present, process.incarnation) === 0
        const gone = down(left, index)
        const to = isOwn ? written(gone, `T${memberId}`, plain, [registrationTombstone(memberId)]) : gone
        return step(`${memberId} withdraws`, to, ['a withdrawal'])
      })
    }
    if (phase.at !== 'leading' || coordinator.state === 'PrepareCommit' || coordinator.state === 'Ongoing') return []
    const { term } = phase
    if (!isIdAndEpoch(coordinator, term.token)) return []
    return spending(world, 'leavings', (left) => {
      const idAndEpoch: Coordinates = { ...coordinator, producerEpoch: coordinator.producerEpoch + 1 }
      const token = tokenOf(idAndEpoch)
      const sealed = placed({ ...left, coordinator: { ...left.coordinator, ...idAndEpoch } }, index, {
        ...stale,
        phase: { at: 'resigning', token, deadline: term.deadline },
      })
      const lease: Content = {
        key: encodeKey({ kind: 'lease', role }),
        value: null,
        headers: [[incarnationHeader, encodeIncarnation(stale.incarnation)]],
      }
      const to = inTransaction(sealed, `V${lifeOf(stale)}:${token}`, [lease, registrationTombstone(memberId)])
      return this.#checked(to, `${memberId} seals with ${token} and writes its tombstones`, [], index)
    })
  }

  /** What the coordinator does by itself. */
  #coordinate(world: World): readonly Step<World>[] {
    const { coordinator, tick } = world
    const { producerId, producerEpoch } = coordinator
    const pair = `${producerId}:${producerEpoch}`
    const steps: Step<World>[] = []
    if (coordinator.state === 'PrepareCommit') {
      const complete: World = { ...world, coordinator: { ...coordinator, state: 'CompleteCommit' } }
      steps.push(
        step(
          `the commit marker of ${pair} is written`,
          written(complete, `C${pair}`, transactional(coordinator), 'commit'),
        ),
      )
      steps.push(
        ...spending(world, 'lateMarkers', (left) =>
          step(
            `the coordinator takes the commit of ${pair} for complete without its marker`,
            {
              ...left,
              calm: 0,
              coordinator: {
                ...complete.coordinator,
                unwritten: [...coordinator.unwritten, { producerId, producerEpoch }],
              },
            },
            ['a commit without its marker'],
          ),
        ),
      )
    }
    if (coordinator.state === 'Ongoing' && tick - coordinator.begunAt >= this.#bounds.leaseTicks) {
      const to = this.#abortOpen(world)
      steps.push(
        step(`the coordinator aborts the transaction of ${pair} by its timeout`, to, ['a transaction timed out']),
      )
    }
    for (const late of coordinator.unwritten) {
      // A marker of an epoch that the partition has left behind is refused.
      if (late.producerId === producerId) continue
      const unwritten = coordinator.unwritten.filter((other) => other !== late)
      const without: World = { ...world, coordinator: { ...coordinator, unwritten } }
      const text = `${late.producerId}:${late.producerEpoch}`
      const to = written(without, `C${text}`, transactional(late), 'commit')
      steps.push(
        step(`the commit marker of ${text} is written late`, to, ["a commit marker behind a newer token's mint"]),
      )
    }
    return steps
  }

  /** The broker's own abort raises the epoch, so its old owner is fenced. */
  #abortOpen(world: World): World {
    const { coordinator } = world
    const idAndEpoch: Coordinates = { producerId: coordinator.producerId, producerEpoch: coordinator.producerEpoch + 1 }
    const aborted: World = { ...world, coordinator: { ...coordinator, ...idAndEpoch, state: 'CompleteAbort' } }
    return written(aborted, `A${idAndEpoch.producerId}:${idAndEpoch.producerEpoch}`, transactional(idAndEpoch), 'abort')
  }

  /** Time goes on: for each set of those who have read nothing of what is there, at the cost of being late. */
  #ticks(world: World, isBusy: readonly boolean[]): readonly Step<World>[] {
    const { tick, log, coordinator, places } = world
    if (tick >= this.#bounds.ticks) return []
    const mayBeLate = places.flatMap(({ process }, index) =>
      process !== undefined && isBusy[index] === false && process.read < log.batches.length ? [index] : [],
    )
    const markerIsLate = coordinator.state === 'PrepareCommit'
    const least = isBusy.filter(Boolean).length + (markerIsLate ? 1 : 0)
    const steps: Step<World>[] = []
    for (let set = 0; set < 1 << mayBeLate.length; set++) {
      const late = new Set(mayBeLate.filter((_, at) => (set & (1 << at)) !== 0))
      const cost = least + late.size
      if (cost > world.budget.lateness) continue
      for (const [index, busy] of isBusy.entries()) if (busy) late.add(index)
      steps.push(this.#tick(world, late, cost))
    }
    return steps
  }

  #tick(world: World, late: ReadonlySet<number>, cost: number): Step<World> {
    const tick = world.tick + 1
    const breaches: string[] = []
    const sights: string[] = []
    let to: World = {
      ...world,
      tick,
      calm: cost === 0 ? world.calm + 1 : 0,
      budget: { ...world.budget, lateness: world.budget.lateness - cost },
    }
    for (const [index, { process: stale }] of world.places.entries()) {
      if (stale === undefined) continue
      if (late.has(index)) {
        to = placed(to, index, withoutLook({ ...stale, wasLate: true }))
      } else {
        // Read at the end of the old tick, with its receipts.
        const { process: read, settledLate } = readToEnd(stale, world.log, world.tick)
        const process = stale.phase.at === 'contending' ? lookedAtCandidates(read, world.coordinator, world.tick) : read
        if (settledLate) sights.push('a late commit folded behind newer records')
        to = placed(to, index, withoutLook(process))
        const lost = isLeading(process) ? this.#lossSeen(to, index, process) : undefined
        if (lost !== undefined) {
          to = lost.state
          sights.push(...lost.sights)
          breaches.push(...lost.breaches)
        } else if (process.phase.at === 'contending') {
          breaches.push(...this.#checks.punctual(world, process))
        }
      }
      const before = to
      to = this.#expired(to, index)
      if (to !== before) sights.push('a lease expired for its holder')
    }
    breaches.push(...this.#checks.calm(to))
    if (this.#checks.isLongCalm(to)) sights.push('a calm long enough for a leader')
    const who = [...late].map((index) => world.places[index]?.name)
    const lateness = cost === 0 ? '' : ` (late: ${[...who, ...(cost > late.size ? ['the marker'] : [])].join(', ')})`
    return this.#checked(to, `tick ${tick}${lateness}`, sights, undefined, breaches)
  }

  #evaluate(process: Process, tick: number): Evaluation {
    return evaluate(process.state, selfOf(process), msAt(tick), this.#policy)
  }

  #waitsForStranger({ waiting, read }: Process, tick: number): boolean {
    return waiting !== undefined && waiting.until > msAt(tick) && waiting.read === read
  }

  /** The end of a term that the log tells of, where it does. */
  #lossSeen(world: World, index: number, process: Process): Step<World> | undefined {
    const term = termOf(process)
    if (term === undefined) return undefined
    const { memberId, incarnation } = process
    const held = { token: term.token, lastLeaseOffset: term.lastLease.offset, memberId, incarnation }
    let seen = lossSeen(process.state, held)
    if (seen?.kind === 'lookup') {
      seen = lossSeen(applyLookup(process.state, describeRoles(world.coordinator, world.tick)).state, held)
    }
    if (seen?.kind !== 'fenced' && seen?.kind !== 'superseded') return undefined
    const breaches = this.#checks.loss(world, process, term, seen.kind)
    return step(
      `${memberId} reads that its term is over (${seen.kind})`,
      down(world, index),
      [`a loss read: ${seen.kind}`],
      breaches,
    )
  }

  /** A holder whose own deadline has come is none any more. */
  #expired(world: World, index: number): World {
    const process = world.places[index]?.process
    const term = process === undefined ? undefined : termOf(process)
    if (process?.phase.at === 'resigning' && world.tick >= process.phase.deadline) return down(world, index)
    return term !== undefined && world.tick >= term.deadline ? down(world, index) : world
  }

  #leaseOf({ memberId, incarnation }: Process, token: FencingToken, term: bigint | undefined, tick: number): Content {
    const grantedAt = wallStart + BigInt(msAt(tick))
    return {
      key: encodeKey({ kind: 'lease', role }),
      value: encodeLease({ member: memberId, token, grantedAt, deadline: grantedAt + BigInt(this.#policy.leaseMs) }),
      headers: [
        [incarnationHeader, encodeIncarnation(incarnation)],
        ...(term === undefined ? [] : [[termHeader, encodeTerm(term)] as const]),
      ],
    }
  }

  #checked(
    state: World,
    label: string,
    sights: readonly string[],
    index: number | undefined,
    breaches: readonly string[] = [],
  ): Step<World> {
    return step(label, state, sights, [...breaches, ...this.#checks.world(state, index)])
  }
}

type Content = Omit<ProducedRecord, 'timestamp'>
type Coordinates = { readonly producerId: bigint; readonly producerEpoch: number }

const plain = { ...noIdAndEpoch, transactional: false } as const

function transactional({ producerId, producerEpoch }: Coordinates): Coordinates & { readonly transactional: true } {
  return { producerId, producerEpoch, transactional: true }
}

function step(
  label: string,
  state: World,
  sights: readonly string[] = [],
  breaches: readonly string[] = [],
): Step<World> {
  return { label, state, sights, breaches }
}

/** The steps that `use` makes of a world with one less of `what`, if any is left. */
function spending(
  world: World,
  what: keyof Budget,
  use: (left: World) => Step<World> | readonly Step<World>[],
): readonly Step<World>[] {
  if (world.budget[what] <= 0) return []
  return [use({ ...world, budget: { ...world.budget, [what]: world.budget[what] - 1 } })].flat()
}

function placed(world: World, index: number, process: Process): World {
  return { ...world, places: world.places.map((place, at) => (at === index ? { ...place, process } : place)) }
}

function down(world: World, index: number): World {
  const places = world.places.map((place, at) => (at === index ? { ...place, process: undefined } : place))
  return { ...world, places }
}

function written(
  world: World,
  text: string,
  writer: Coordinates & { readonly transactional: boolean },
  content: readonly Content[] | 'commit' | 'abort',
): World {
  const records = typeof content === 'string' ? content : content.map((one) => ({ ...one, timestamp: 0n }))
  return { ...world, log: appended(world.log, world.tick, text, writer, records) }
}

function inTransaction(world: World, text: string, records: readonly Content[]): World {
  const { coordinator, tick } = world
  const to = written(world, text, transactional(coordinator), records)
  return { ...to, coordinator: { ...coordinator, state: 'Ongoing', begunAt: tick } }
}

function prepared(world: World): World {
  return { ...world, coordinator: { ...world.coordinator, state: 'PrepareCommit' } }
}

function nextIdAndEpoch({ state, producerId, producerEpoch }: World['coordinator'], rotated: boolean): Coordinates {
  if (state === 'unknown') return { producerId: firstProducerId, producerEpoch: 0 }
  return rotated ? { producerId: producerId - 10n, producerEpoch: 0 } : { producerId, producerEpoch: producerEpoch + 1 }
}

function registrationTombstone(member: MemberId): Content {
  return { key: encodeKey({ kind: 'registration', role, member }), value: null, headers: [] }
}

/** A lookup that no epoch bump followed in its tick is worth nothing. */
function withoutLook(process: Process): Process {
  return process.phase.at === 'looking' ? { ...process, phase: { at: 'contending' } } : process
}

function isLeading({ phase }: Process): boolean {
  return phase.at === 'leading' || phase.at === 'renewing'
}

function termOf({ phase }: Process): HeldTerm | undefined {
  return phase.at === 'leading' || phase.at === 'renewing' ? phase.term : undefined
}
