/**
 * Watches each member's lease, so that routers and watches can distinguish a dead owner from a live one.
 *
 * A lease counts as expired only after its partition was read to the end without finding a renewal. A process that is
 * cut off from Kafka cannot do that read, so it sees no lease expire and keeps routing to the owners it last knew.
 */
import { entryOf } from '../../base/maps.js'
import { inNoCallersContext } from '../../base/reentrancy.js'
import { sleep } from '../../base/runtime.js'
import { workTimeoutMs } from '../../base/work-timeout.js'
import { type ClientInternals, Watch } from '../../client/internals.js'
import type { LeadershipState } from '../../election/status.js'
import { memberRole } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import type { FleetLog } from '../log/fleet-log.js'
import { sessionOf } from '../log/fleet-view.js'

interface Peer {
  readonly session: bigint
  readonly over: AbortController
  silent: AbortController
  state: LeadershipState | undefined
  since: number
}

const peersByLog = new WeakMap<FleetLog, Peers>()
const datedPeersByLog = new WeakMap<FleetLog, Peers>()

/** Returns the `Peers` that decisions use, created at the first call. It runs until the client closes. */
export function peersOf(client: ClientInternals, log: FleetLog): Peers {
  return entryOf(peersByLog, log, () => new Peers(client, log))
}

/**
 * As `peersOf`, but the brokers' clocks date the leases. It is a second instance, so that they cannot affect routing.
 */
export function datedPeersOf(client: ClientInternals, log: FleetLog): Peers {
  return entryOf(datedPeersByLog, log, () => new Peers(client, log, client.leaseAges))
}

/**
 * Returns a message for `health` if a member still owns entities `workTimeoutMs` after its lease expired. Returns
 * undefined otherwise, and also if this process does not watch the members' leases.
 */
export function orphansIn(log: FleetLog | undefined): string | undefined {
  return log === undefined ? undefined : peersByLog.get(log)?.orphans()
}

/** Whether this process watches the members' leases, and has seen this one's expire. */
export function isSeenExpired(log: FleetLog, member: MemberId): boolean {
  return peersByLog.get(log)?.stateOf(member) === 'expired'
}

export class Peers {
  readonly #client: ClientInternals
  readonly #log: FleetLog
  readonly #ages: ClientInternals['leaseAges'] | undefined
  readonly #peers = new Map<MemberId, Peer>()
  readonly #listeners = new Set<(member: MemberId) => void>()

  constructor(client: ClientInternals, log: FleetLog, ages?: ClientInternals['leaseAges']) {
    this.#client = client
    this.#log = log
    this.#ages = ages
    const updateAll = (): void => {
      for (const member of [...this.#peers.keys(), ...log.view.members.newest.keys()]) this.#update(member)
    }
    log.listen({
      changed: (keys) => {
        if (keys === undefined) updateAll()
        else for (const key of keys) if (key.kind === 'member') this.#update(key.member)
      },
    })
    updateAll()
  }

  /** The state of the member's lease; undefined until it has been read. */
  stateOf(member: MemberId): LeadershipState | undefined {
    const peer = this.#peers.get(member)
    return peer === undefined ? 'unknown' : peer.state
  }

  /**
   * Returns the signal that cancels HTTP requests forwarded to the member. It aborts when the member's lease expires,
   * or `workTimeoutMs` after its membership has ended.
   */
  silenceOf(member: MemberId): AbortSignal | undefined {
    return this.#peers.get(member)?.silent.signal
  }

  /** Calls `listener` when a member's session ends or its lease changes state. Returns an unsubscribe function. */
  listen(listener: (member: MemberId) => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  orphans(): string | undefined {
    const { runtime, settings } = this.#client.services
    const timeoutMs = workTimeoutMs(settings.policy.leaseMs)
    const count = [...this.#peers.values()]
      .filter(({ state, since }) => state === 'expired' && runtime.monotonicNow() - since > timeoutMs)
      .reduce((sum, { session }) => sum + (this.#log.view.owned.get(session) ?? 0), 0)
    const owned = this.#log.view.partitions === undefined ? 'entities' : 'partitions and other units of work'
    return count === 0
      ? undefined
      : `Dead members own ${count} of the ${owned}, and no member has taken over; start one`
  }

  #update(member: MemberId): void {
    const session = sessionOf(this.#log.view, member)
    const known = this.#peers.get(member)
    if (known?.session === session) return
    this.#peers.delete(member)
    known?.over.abort()
    if (session !== undefined) {
      const peer = { session, over: new AbortController(), silent: new AbortController(), state: undefined, since: 0 }
      this.#peers.set(member, peer)
      void inNoCallersContext(() => this.#watchPeer(member, peer))
    }
    if (known === undefined) return
    void this.#outlast(known)
    this.#notify(member)
  }

  async #watchPeer(member: MemberId, peer: Peer): Promise<void> {
    const { services, closing } = this.#client
    const { fleet } = this.#log.view
    try {
      const roles = new Set([memberRole(fleet, member)])
      // Only the dated leases are shown to users. Decisions go by the last state that was read.
      const manner = { mayLag: true, ages: this.#ages, keepsLastKnown: this.#ages === undefined }
      const statuses = new Watch(services, roles, [peer.over.signal, closing], manner)
      for await (const { state } of statuses) this.#track(member, peer, state)
    } catch (error) {
      if (peer.over.signal.aborted || closing.aborted) return
      services.diagnostics.warn({ fleet, member, err: error }, "Cannot watch a member's lease; check Kafka")
      this.#track(member, peer, 'unknown')
    }
  }

  #track(member: MemberId, peer: Peer, state: LeadershipState): void {
    // An eviction deletes both the lease and the member's row, and this process may read the lease's deletion first.
    // The state would then change from `expired` to `vacant`, and the dead member would no longer count as dead.
    if (state === peer.state || (state === 'vacant' && peer.state === 'expired')) return
    peer.state = state
    peer.since = this.#client.services.runtime.monotonicNow()
    if (state === 'expired') peer.silent.abort(new Error('its lease has expired'))
    else if (peer.silent.signal.aborted) peer.silent = new AbortController()
    this.#notify(member)
  }

  // Cancels the HTTP requests forwarded to a member whose session has ended. It waits first, because a member
  // that left cleanly may still be serving them.
  async #outlast(peer: Peer): Promise<void> {
    const { services, closing } = this.#client
    await sleep(services.runtime, workTimeoutMs(services.settings.policy.leaseMs), closing).catch(() => undefined)
    peer.silent.abort(new Error('it is no longer a member'))
  }

  #notify(member: MemberId): void {
    for (const listener of this.#listeners) listener(member)
  }
}
