/**
 * The members of one consumer group, its generations and assignments (the classic protocol, KIP-62 and KIP-394).
 *
 * A response that has to wait for other members is a promise.
 */
import type { Runtime, Timer } from '../../base/runtime.js'
import { code } from './codes.js'
import { unjoined } from './refusal.js'
import type { GroupMember, GroupProtocol, ServedRequest, ServedResponse } from './served.js'

type Joining = ServedRequest<'JoinGroup'>
type Joined = ServedResponse<'JoinGroup'>
type Synced = ServedResponse<'SyncGroup'>

interface JoinedMember {
  readonly memberId: string
  /** The member's last JoinGroup. */
  joinRequest: Joining
  assignment: Uint8Array
  /** Whether the member has sent its SyncGroup in this generation. */
  hasSynced: boolean
  /** Responds to the member's JoinGroup, while that waits for other members. */
  respondToJoin: ((response: Joined) => void) | undefined
  /** Responds to the member's SyncGroup, while that waits for the leader. */
  respondToSync: ((response: Synced) => void) | undefined
  /** Removes the member after its session timeout; undefined while the member waits for a response. */
  session: Timer | undefined
}

/** What a coordinator persists of a group, so that the next coordinator knows it. */
interface PersistedGroup {
  readonly generationId: number
  readonly protocolName: string
  readonly leaderId: string
  readonly members: readonly Pick<JoinedMember, 'memberId' | 'joinRequest' | 'assignment'>[]
}

const nothing = new Uint8Array()
/** From this version of JoinGroup on, a new client first gets a member id and joins with a second request (KIP-394). */
const firstVersionWithIdFirst = 4

export class ConsumerGroup {
  readonly #runtime: Runtime
  readonly #members = new Map<string, JoinedMember>()
  /** The ids given to new clients that have not yet joined with them (KIP-394). Each has a timer that expires it. */
  readonly #promisedIds = new Map<string, Timer>()
  #state: 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable' = 'Empty'
  #generationId = 0
  #protocolType = ''
  #protocolName = ''
  #leaderId = ''
  /** Ends the wait for members that have not joined or synced in time. */
  #timeout: Timer | undefined
  #persisted: PersistedGroup = { generationId: 0, protocolName: '', leaderId: '', members: [] }

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  get isEmpty(): boolean {
    return this.#members.size === 0
  }

  get protocolType(): string {
    return this.#protocolType
  }

  join(request: Joining, version: number): Joined | Promise<Joined> {
    const { memberId } = request
    if (memberId !== '' && !this.#members.has(memberId) && !this.#promisedIds.has(memberId)) {
      return unjoined(memberId, code.unknownMemberId)
    }
    if (!this.#isCompatible(request)) return unjoined(memberId, code.inconsistentGroupProtocol)
    if (memberId === '') {
      const id = `${request.clientId}-${Buffer.from(this.#runtime.randomBytes(16)).toString('hex')}`
      if (version < firstVersionWithIdFirst) return this.#enter(id, request)
      this.#promisedIds.set(
        id,
        this.#runtime.setTimer(request.sessionTimeoutMs, () => this.#forgetPromisedId(id)),
      )
      return unjoined(id, code.memberIdRequired)
    }
    const member = this.#members.get(memberId)
    if (member === undefined) {
      this.#promisedIds.get(memberId)?.cancel()
      this.#promisedIds.delete(memberId)
      return this.#enter(memberId, request)
    }
    const isUnchanged = areSame(member.joinRequest.protocols, request.protocols)
    const hasAssignment =
      this.#state === 'CompletingRebalance' || (this.#state === 'Stable' && memberId !== this.#leaderId)
    member.joinRequest = request
    if (hasAssignment && isUnchanged) {
      this.#restartSession(member)
      return this.#generationFor(member)
    }
    return this.#joinNextGeneration(member)
  }

  sync(request: ServedRequest<'SyncGroup'>): Synced | Promise<Synced> {
    const refusal = this.#refusalOf(request)
    if (refusal !== code.none) return { errorCode: refusal, assignment: nothing }
    const member = this.#memberOf(request.memberId)
    if (this.#state === 'PreparingRebalance') return { errorCode: code.rebalanceInProgress, assignment: nothing }
    member.hasSynced = true
    if ([...this.#members.values()].every(({ hasSynced }) => hasSynced)) this.#timeout?.cancel()
    if (this.#state === 'Stable') {
      this.#restartSession(member)
      return { errorCode: code.none, assignment: member.assignment }
    }
    member.respondToSync?.({ errorCode: code.rebalanceInProgress, assignment: nothing })
    member.session?.cancel()
    const response = new Promise<Synced>((resolve) => {
      member.respondToSync = resolve
    })
    if (member.memberId === this.#leaderId) this.#assign(request.assignments)
    return response
  }

  heartbeat(from: GroupMember): number {
    const refusal = this.#refusalOf(from)
    if (refusal !== code.none) return refusal
    this.#restartSession(this.#memberOf(from.memberId))
    return this.#state === 'PreparingRebalance' ? code.rebalanceInProgress : code.none
  }

  leave(memberId: string): number {
    if (this.#promisedIds.has(memberId)) {
      this.#forgetPromisedId(memberId)
      return code.none
    }
    if (!this.#members.has(memberId)) return code.unknownMemberId
    this.#remove(memberId)
    return code.none
  }

  /** The error code for an offset commit by this client, or 0 if the commit is allowed. */
  refusalOfOffsets(from: GroupMember, inTransaction: boolean): number {
    if (from.generationId < 0 && this.#state === 'Empty') return code.none
    if (from.generationId < 0 && from.memberId === '') return inTransaction ? code.none : code.unknownMemberId
    const refusal = this.#refusalOf(from)
    if (refusal !== code.none || inTransaction) return refusal
    this.#restartSession(this.#memberOf(from.memberId))
    return this.#state === 'CompletingRebalance' ? code.rebalanceInProgress : code.none
  }

  describe(): ServedResponse<'DescribeGroups'> {
    const isStable = this.#state === 'Stable'
    return {
      errorCode: code.none,
      state: this.#state,
      protocolType: this.#protocolType,
      protocolName: isStable ? this.#protocolName : '',
      members: [...this.#members.values()].map(({ memberId, joinRequest, assignment }) => ({
        memberId,
        clientId: joinRequest.clientId,
        metadata: isStable ? (metadataOf(joinRequest, this.#protocolName) ?? nothing) : nothing,
        assignment: isStable ? assignment : nothing,
      })),
    }
  }

  /**
   * Moves the group to a new coordinator, or to none. Waiting requests fail with 16 (NOT_COORDINATOR). The new
   * coordinator knows only the last persisted generation, and restarts all session timeouts. Without a coordinator, no
   * session times out.
   */
  move(isCoordinated: boolean): void {
    this.#timeout?.cancel()
    for (const timer of this.#promisedIds.values()) timer.cancel()
    this.#promisedIds.clear()
    for (const { memberId, session, respondToJoin, respondToSync } of this.#members.values()) {
      session?.cancel()
      respondToJoin?.(unjoined(memberId, code.notCoordinator))
      respondToSync?.({ errorCode: code.notCoordinator, assignment: nothing })
    }
    const { generationId, protocolName, leaderId, members } = this.#persisted
    this.#generationId = generationId
    this.#protocolName = protocolName
    this.#leaderId = leaderId
    this.#state = members.length > 0 ? 'Stable' : 'Empty'
    this.#members.clear()
    for (const { memberId, joinRequest, assignment } of members) {
      const member = { ...newMember(memberId, joinRequest), assignment, hasSynced: true }
      this.#members.set(memberId, member)
      if (isCoordinated) this.#restartSession(member)
    }
  }

  /** Whether the client supports a protocol that all members support. */
  #isCompatible({ protocolType, protocols }: Joining): boolean {
    if (protocolType === '' || protocols.length === 0) return false
    if (this.#members.size === 0) return true
    const members = [...this.#members.values()]
    return (
      protocolType === this.#protocolType &&
      protocols.some(({ name }) => members.every(({ joinRequest }) => metadataOf(joinRequest, name) !== undefined))
    )
  }

  #refusalOf({ memberId, generationId }: GroupMember): number {
    if (!this.#members.has(memberId)) return code.unknownMemberId
    return generationId === this.#generationId ? code.none : code.illegalGeneration
  }

  #memberOf(memberId: string): JoinedMember {
    const member = this.#members.get(memberId)
    if (member === undefined) throw new Error(`'${memberId}' is no member`)
    return member
  }

  #enter(memberId: string, joinRequest: Joining): Promise<Joined> {
    const member = newMember(memberId, joinRequest)
    if (this.#members.size === 0) {
      this.#protocolType = joinRequest.protocolType
      this.#leaderId = memberId
    }
    this.#members.set(memberId, member)
    return this.#joinNextGeneration(member)
  }

  /** Begins a rebalance and responds to the member when the next generation begins. */
  #joinNextGeneration(member: JoinedMember): Promise<Joined> {
    member.respondToJoin?.(unjoined(member.memberId, code.rebalanceInProgress))
    member.session?.cancel()
    const response = new Promise<Joined>((resolve) => {
      member.respondToJoin = resolve
    })
    this.#rebalance()
    return response
  }

  /** Asks all members to join again, and begins the next generation once they have. */
  #rebalance(): void {
    if (this.#state !== 'PreparingRebalance') {
      this.#state = 'PreparingRebalance'
      for (const member of this.#members.values()) {
        const { respondToSync } = member
        member.assignment = nothing
        member.respondToSync = undefined
        if (respondToSync === undefined) continue
        respondToSync({ errorCode: code.rebalanceInProgress, assignment: nothing })
        this.#restartSession(member)
      }
      this.#endWithin(() => {
        this.#drop(({ respondToJoin }) => respondToJoin === undefined)
        this.#nextGeneration()
      })
    }
    const isWhole = [...this.#members.values()].every(({ respondToJoin }) => respondToJoin !== undefined)
    if (isWhole && this.#promisedIds.size === 0) this.#nextGeneration()
  }

  #nextGeneration(): void {
    this.#timeout?.cancel()
    this.#generationId += 1
    if (this.#members.size === 0) {
      this.#state = 'Empty'
      this.#protocolName = ''
      this.#leaderId = ''
      this.#persist()
      return
    }
    this.#state = 'CompletingRebalance'
    this.#protocolName = this.#preferredProtocol()
    if (!this.#members.has(this.#leaderId)) this.#leaderId = [...this.#members.keys()][0] ?? ''
    for (const member of this.#members.values()) {
      const { respondToJoin } = member
      member.respondToJoin = undefined
      member.hasSynced = false
      this.#restartSession(member)
      respondToJoin?.(this.#generationFor(member))
    }
    this.#endWithin(() => {
      this.#drop(({ hasSynced }) => !hasSynced)
      this.#rebalance()
    })
  }

  /** The leader has sent the assignments. */
  #assign(assignments: ServedRequest<'SyncGroup'>['assignments']): void {
    this.#state = 'Stable'
    for (const member of this.#members.values()) {
      const { memberId, respondToSync } = member
      member.assignment = assignments.find((one) => one.memberId === memberId)?.assignment ?? nothing
      member.respondToSync = undefined
      if (respondToSync === undefined) continue
      this.#restartSession(member)
      respondToSync({ errorCode: code.none, assignment: member.assignment })
    }
    this.#persist()
  }

  #persist(): void {
    this.#persisted = {
      generationId: this.#generationId,
      protocolName: this.#protocolName,
      leaderId: this.#leaderId,
      members: [...this.#members.values()].map(({ memberId, joinRequest, assignment }) => ({
        memberId,
        joinRequest,
        assignment,
      })),
    }
  }

  /** Calls `end` after the longest rebalance timeout of all members. */
  #endWithin(end: () => void): void {
    this.#timeout?.cancel()
    const timeoutMs = Math.max(
      0,
      ...[...this.#members.values()].map(({ joinRequest }) => joinRequest.rebalanceTimeoutMs),
    )
    this.#timeout = this.#runtime.setTimer(timeoutMs, end)
  }

  /** The protocol that most members prefer, among those that all support. */
  #preferredProtocol(): string {
    const members = [...this.#members.values()]
    const votes = new Map<string, number>()
    for (const { joinRequest } of members) {
      const choice = joinRequest.protocols.find(({ name }) =>
        members.every((other) => metadataOf(other.joinRequest, name) !== undefined),
      )
      if (choice !== undefined) votes.set(choice.name, (votes.get(choice.name) ?? 0) + 1)
    }
    const [elected] = [...votes].toSorted(([, a], [, b]) => b - a)
    return elected?.[0] ?? ''
  }

  #generationFor({ memberId }: JoinedMember): Joined {
    const members = memberId === this.#leaderId ? [...this.#members.values()] : []
    return {
      errorCode: code.none,
      generationId: this.#generationId,
      protocolName: this.#protocolName,
      leaderId: this.#leaderId,
      memberId,
      members: members.map((one) => ({
        memberId: one.memberId,
        metadata: metadataOf(one.joinRequest, this.#protocolName) ?? nothing,
      })),
    }
  }

  /** Restarts the member's session timeout, unless the member waits for a response. */
  #restartSession(member: JoinedMember): void {
    member.session?.cancel()
    if (member.respondToJoin !== undefined || member.respondToSync !== undefined) return
    member.session = this.#runtime.setTimer(member.joinRequest.sessionTimeoutMs, () => this.#remove(member.memberId))
  }

  #remove(memberId: string): void {
    this.#drop((member) => member.memberId === memberId)
    this.#rebalance()
  }

  #drop(isGone: (member: JoinedMember) => boolean): void {
    for (const member of [...this.#members.values()].filter(isGone)) {
      const { memberId, session, respondToJoin, respondToSync } = member
      this.#members.delete(memberId)
      session?.cancel()
      respondToJoin?.(unjoined(memberId, code.unknownMemberId))
      respondToSync?.({ errorCode: code.unknownMemberId, assignment: nothing })
    }
  }

  /** A new client did not return with its member id: the group no longer waits for it. */
  #forgetPromisedId(expectedId: string): void {
    this.#promisedIds.get(expectedId)?.cancel()
    this.#promisedIds.delete(expectedId)
    if (this.#state === 'PreparingRebalance') this.#rebalance()
  }
}

function newMember(memberId: string, joinRequest: Joining): JoinedMember {
  return {
    memberId,
    joinRequest,
    assignment: nothing,
    hasSynced: false,
    respondToJoin: undefined,
    respondToSync: undefined,
    session: undefined,
  }
}

function metadataOf({ protocols }: Joining, name: string): Uint8Array | undefined {
  return protocols.find((protocol) => protocol.name === name)?.metadata
}

function areSame(before: readonly GroupProtocol[], now: readonly GroupProtocol[]): boolean {
  return (
    before.length === now.length &&
    before.every(({ name, metadata }, index) => {
      const other = now[index]
      return other !== undefined && other.name === name && Buffer.compare(other.metadata, metadata) === 0
    })
  )
}
