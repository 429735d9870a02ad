/**
 * Carries out operators' requests for this member: its weight, its drain, its decommission, and moves of its entities.
 *
 * Each round compares the requests in the log with the member's state, and starts whatever is still to do. So work that
 * was interrupted, for example by an aborted transaction, is picked up by a later round.
 */
import type { Runtime, Timer } from '../../base/runtime.js'
import { type EntityName, isShard } from '../../format/fleet/names.js'
import type { RequestRow } from '../../format/fleet/request.js'
import type { MemberId } from '../../format/names.js'
import { partitionOfRow } from '../log/partitions.js'
import { isBarred, isToDrain, mayKeepServing, requestedMove, requestedWeight } from '../log/requests.js'
import { workWithoutSuccessor } from '../log/successors.js'
import type { Member } from '../member/member.js'
import type { Membership } from '../member/membership.js'
import { ofNewestShape } from '../placement/newest-shape.js'
import { joinedIn } from '../placement/placement.js'
import type { HandoffOptions, Move } from '../serving/entity-terms.js'
import { ExpiryList } from '../serving/expiry-list.js'
import type { TermControl, TermStall } from '../serving/served-entity.js'
import { type WarnOfLapse, watchLapsedMoves } from './lapsed-moves.js'

export interface ReconcilerOptions {
  readonly member: Member
  readonly runtime: Runtime
  /** The configured weight, which applies unless an operator has requested another. */
  readonly weight: number
  readonly drainGraceMs: number
  /**
   * The entities that this member serves. Shards and partitions are left out, because their plan follows drains,
   * weights and moves.
   */
  readonly entities: {
    terms(): Iterable<TermControl>
    successors(): (entity: EntityName) => MemberId | undefined
    handOff(moves: Iterable<Move>, options: HandoffOptions): Promise<void>
  }
  readonly warn: WarnOfLapse
  terms(): Iterable<TermControl>
}

const roundIntervalMs = 1_000
const moveGraceMs = 5_000
/** A forced move first waits this long for `finish`, so a healthy entity still ends cleanly. */
const forceAfterMs = 5_000

export class Reconciler {
  readonly #options: ReconcilerOptions
  readonly #unlisten: readonly (() => void)[]
  /** How many entities wait in the queue of `handOff` for a drain. No round adds to it, so none is queued twice. */
  #queued = 0
  readonly #begunMoves = new WeakMap<TermControl, RequestRow>()
  readonly #forced: ExpiryList<TermControl>
  #nextRound: Timer | undefined
  /** In monotonic ms. */
  #drainingSince: number | undefined
  #isLeaving = false
  #isRetiring = false

  constructor(options: ReconcilerOptions) {
    const { member, runtime } = options
    this.#options = options
    this.#forced = new ExpiryList(runtime, forceAfterMs, (term) => term.force())
    this.#unlisten = [
      watchLapsedMoves(member, options.warn),
      member.listen({ running: () => this.#round(), lost: () => undefined }),
      member.log.listen({
        changed: (keys) => {
          if (keys?.some(({ kind }) => kind in member.log.view.requests) ?? true) this.#round()
        },
      }),
    ]
  }

  /** Marks this leaving member as draining, which `cancelDrain` cannot undo. The caller must hand off the entities. */
  leave(): void {
    this.#isLeaving = true
    void this.#options.member.updateRow({ isDraining: true })
    this.#roundLater()
  }

  close(): void {
    for (const unlisten of this.#unlisten) unlisten()
    this.#nextRound?.cancel()
    this.#forced.clear()
  }

  #round(): void {
    const { member } = this.#options
    if (member.session === undefined) return
    const { view } = member.log
    const kept = this.#keptWork()
    const isDraining = this.#isLeaving || (isToDrain(view, member.member) && kept === undefined)
    this.#drainingSince = isDraining ? (this.#drainingSince ?? this.#options.runtime.monotonicNow()) : undefined
    const weight = requestedWeight(view, member.member) ?? this.#options.weight
    const blocked = isDraining ? this.#blocked() : kept && `no other member can take ${kept}; start one`
    const { facts } = member
    // Publish `isDraining` before the handoffs below begin. Otherwise other members could send the entities back here.
    if (isDraining !== facts.isDraining || weight !== facts.weight || blocked !== facts.blocked) {
      void member.updateRow({ isDraining, weight, blocked })
    }
    const hasMoves = this.#beginMoves()
    if (this.#mayDrain()) this.#drain()
    if (this.#mayRetire()) void this.#retire()
    if (isDraining || kept !== undefined || hasMoves) this.#roundLater()
  }

  #roundLater(): void {
    this.#nextRound ??= this.#options.runtime.setTimer(roundIntervalMs, () => {
      this.#nextRound = undefined
      this.#round()
    })
  }

  // Names the work for which a drain with `keepServing` waits. The member is not marked as draining meanwhile, so it
  // stays ready and the other members send it new entities. A drain that has ended is never undone.
  #keptWork(): string | undefined {
    const { log, member, session, facts } = this.#options.member
    if (this.#isLeaving || session === undefined || !mayKeepServing(log.view, member)) return undefined
    if (facts.isDraining && !log.view.owned.has(session)) return undefined
    return workWithoutSuccessor(log.view, member, (other) => this.#options.member.isExpired(other))
  }

  #blocked(): string | undefined {
    const { member, entities, runtime } = this.#options
    const lacksRoom = !this.#isLeaving && areOthersSaturated(member)
    if (lacksRoom && [...entities.terms()].some(({ isEnding }) => !isEnding)) {
      return 'all other members are saturated; add members'
    }
    // An entity with `isLost` was stopped when the lease was lost. Ignore it unless this member still owns it.
    const isOwned = ({ name, isLost }: TermControl): boolean => !isLost || member.termOf(name) !== undefined
    return longestStall(this.#options.terms(), isOwned, runtime.monotonicNow()) ?? this.#unreadPartition()
  }

  /** Names a partition that this member still serves because no other member has read it ahead. */
  #unreadPartition(): string | undefined {
    const { member, runtime } = this.#options
    const { view } = member.log
    const now = runtime.monotonicNow()
    if (view.partitions === undefined || now - (this.#drainingSince ?? now) < blockedAfterMs) return undefined
    if (workWithoutSuccessor(view, member.member, (other) => member.isExpired(other)) !== undefined) return undefined
    const ready = new Set([...view.members.newest.values()].flatMap(({ row }) => row?.readyPartitions ?? []))
    const unread = [...this.#options.terms()].find(({ name, isEnding }) => {
      const partition = partitionOfRow(name)
      return partition !== undefined && !isEnding && !ready.has(partition)
    })
    return unread && `'${unread.name}': its next owner is still reading its state`
  }

  #mayDrain(): boolean {
    const { member } = this.#options
    const isAsked = !this.#isLeaving && isToDrain(member.log.view, member.member)
    return isAsked && member.facts.isDraining && !areOthersSaturated(member)
  }

  #drain(): void {
    if (this.#queued > 0) return
    const { entities, drainGraceMs } = this.#options
    void entities.handOff(this.#drainMoves(), { reason: 'drain', graceMs: drainGraceMs })
  }

  *#drainMoves(): Generator<Move> {
    const { entities } = this.#options
    const successorOf = entities.successors()
    const isWanted = (): boolean => {
      this.#queued -= 1
      return this.#mayDrain()
    }
    for (const { name, isEnding } of entities.terms()) {
      if (isEnding) continue
      this.#queued += 1
      yield { entity: name, to: () => successorOf(name), isWanted }
    }
  }

  /** Starts the requested moves of this member's entities. Returns whether there is any such request. */
  #beginMoves(): boolean {
    const { member } = this.#options
    const { view } = member.log
    const requests = new Map<EntityName, RequestRow>()
    for (const name of view.requests.move.newest.keys()) {
      const request = member.termOf(name) === undefined ? undefined : requestedMove(view, name)
      if (request !== undefined) requests.set(name, request)
    }
    if (requests.size === 0) return false
    for (const term of [...this.#options.terms()]) {
      const request = requests.get(term.name)
      if (request !== undefined && this.#begunMoves.get(term) !== request) this.#move(term, request)
    }
    return true
  }

  // Starts a requested move, with placement's choice as the default target. The operator's target, `request.to`, is not
  // passed here. It is read from the log when the handoff is written, so it also redirects a handoff that began
  // earlier.
  #move(term: TermControl, request: RequestRow): void {
    const { entities } = this.#options
    this.#begunMoves.set(term, request)
    const move = { entity: term.name, to: () => entities.successors()(term.name) }
    void entities.handOff([move], { reason: 'operator', graceMs: request.isForced ? 0 : moveGraceMs })
    if (request.isForced && !this.#forced.has(term)) this.#forced.add(term)
  }

  #mayRetire(): boolean {
    const { log, member, session, facts } = this.#options.member
    if (this.#isLeaving || session === undefined || !facts.isDraining || !isBarred(log.view, member)) return false
    return !log.view.owned.has(session) && [...this.#options.terms()].every(({ isLost }) => isLost)
  }

  async #retire(): Promise<void> {
    if (this.#isRetiring) return
    this.#isRetiring = true
    await this.#options.member.retire(() => this.#mayRetire())
    this.#isRetiring = false
  }
}

const blockedAfterMs = 5_000

const words: { readonly [Kind in TermStall]: string } = {
  start: '`start` has not settled',
  handles: 'a handle is still open',
  finish: '`finish` has not succeeded',
  kafka: 'a write to Kafka is not committed',
}

/**
 * Describes the entity that has stalled longest, if for more than 5 s. `now` is in monotonic ms.
 *
 * The member rewrites its row whenever this text changes, so the text contains no durations. Anyone who reads the log
 * sees it, so it contains no error messages of users' code.
 */
function longestStall(
  terms: Iterable<TermControl>,
  isOwned: (term: TermControl) => boolean,
  now: number,
): string | undefined {
  let longest: TermControl | undefined
  for (const term of terms) {
    if ((term.waitingSince ?? now) < (longest?.waitingSince ?? now - blockedAfterMs) && isOwned(term)) longest = term
  }
  if (longest === undefined) return undefined
  const { name, stall } = longest
  // A partition gives up its entities' handles, `start` and `finish` much sooner. It then waits only for their writes.
  if (partitionOfRow(name) !== undefined) return `'${name}': ${words.kafka}`
  return `'${name}': ${isShard(name) && stall !== 'kafka' ? 'its work has not returned' : words[stall]}`
}

/**
 * Whether all members that could take entities are saturated (overloaded), which pauses a drain. False if there is no
 * such member, so that the last member of a fleet can still drain.
 */
function areOthersSaturated(membership: Pick<Membership, 'log' | 'receivingSessionOf'>): boolean {
  const isOut = (member: MemberId): boolean => membership.receivingSessionOf(member) === undefined
  const others = ofNewestShape(joinedIn(membership.log.view, { isOut }))
  return others.length > 0 && others.every(({ row }) => row.isSaturated)
}
