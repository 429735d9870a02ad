/**
 * Picks the member for a request, and picks again if that member does not take it. `forward` and `fetch` send it.
 * Routing cannot loop: a process tries each member once, and a request is forwarded at most five times.
 */

import { withSignal } from '../../base/linked-signal.js'
import { WarningLimit } from '../../base/warning-limit.js'
import type { ClientInternals } from '../../client/internals.js'
import type { CallAccess } from '../../format/fleet/member.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { withinTime } from '../../kafka/requests/deadline.js'
import { OperatingFailure } from '../../kafka/requests/failures.js'
import { type FleetLog, staleView } from '../log/fleet-log.js'
import type { LogSource } from '../log/log-source.js'
import { rowNameOf } from '../log/partitions.js'
import { peersOf } from '../observe/peers.js'
import type { Placement } from '../placement/placement.js'
import { joinedIn } from '../placement/placement.js'
import { RecentPlacements } from '../placement/recent-placements.js'
import type { CallHealth } from './call-health.js'
import {
  type Delivery,
  destinationOf,
  type Refusal,
  refusalText,
  type Unserved,
  unserved,
  urlOf,
} from './destination.js'
import { maxHops, routeText, type Trail } from './trail.js'

export interface Hop {
  readonly member: MemberId
  readonly url: URL
  readonly calls: CallAccess | undefined
  /** The values of the headers `mandate-route` and `mandate-unreachable`. The second may be empty. */
  readonly route: string
  readonly unreachable: string
  /** Aborts when the target member's lease expires, or a lease after it has left. The request is then given up. */
  readonly silence: AbortSignal | undefined
  /** Reports why connecting to the member failed, to the log and to `fetch`. An HTTP client never sees this error. */
  warnUnreachable(error: Error, isRetried?: boolean): void
}

/**
 * How to deliver a request, here or to another member. A function that resolves with undefined makes the router choose
 * again, so it may do that only if nobody has begun to handle the request.
 */
export interface Carrier<T> {
  /** Serves the request locally. If omitted, this process is called over HTTP like any other member. */
  readonly here?: () => Promise<T | undefined>
  readonly there: (hop: Hop) => Promise<T | undefined>
}

const maxAttempts = 5
const warnEveryMs = 10_000
/** How long a request waits for the log to be read to its end. After that it is routed by what has been read so far. */
const catchUpMs = 1_000

export class Router {
  readonly #client: ClientInternals
  readonly #source: LogSource
  readonly #policy: Placement
  readonly #calls: CallHealth
  readonly #placements = new RecentPlacements()
  /** By member. */
  readonly #warnings = new WarningLimit()
  /** Limits how often `#warnings` is reset. The reset also forgets the members that have left. */
  readonly #resets: WarningLimit

  constructor(client: ClientInternals, source: LogSource, policy: Placement, calls: CallHealth) {
    this.#client = client
    this.#resets = new WarningLimit({ runtime: client.services.runtime, everyMs: warnEveryMs })
    this.#source = source
    this.#policy = policy
    this.#calls = calls
  }

  /**
   * Chooses members for the request until `carrier` delivers it to one. If none takes it, the result says why.
   * @throws what `carrier` throws; the signal's reason; `CLOSED`, `TOPIC`, `UNAUTHORIZED`, `UNSUPPORTED`.
   */
  deliver<T>(entity: EntityName, trail: Trail, carrier: Carrier<T>, signal?: AbortSignal): Promise<Delivery<T>> {
    return this.#calls.deliver(entity, signal, async (trackUnreachable) => {
      const refusals: Refusal[] = []
      const delivery = await this.#route(entity, trail, carrier, signal, trackUnreachable, refusals)
      if (delivery.kind === 'delivered') return delivery
      const staleMs = this.#source.current?.staleMs ?? 0
      const why = staleMs === 0 ? delivery.why : `${delivery.why}. ${staleView(staleMs)}`
      return { ...delivery, why, refusals }
    })
  }

  /** The way to the entity's owner, if that is another member with a live lease. It costs far less than `deliver`. */
  hopTo(entity: EntityName): Omit<Hop, 'route' | 'unreachable'> | undefined {
    const log = this.#source.current
    if (log === undefined || log.ended !== undefined) return undefined
    const member = log.ownerOf(rowNameOf(log.view, entity))?.member
    if (member === undefined || member === this.#client.services.settings.memberId) return undefined
    const [url, silence] = [urlOf(log.view, member), peersOf(this.#client, log).silenceOf(member)]
    if (url === undefined || silence?.aborted === true) return undefined
    const warnUnreachable = (error: Error): void => this.#warnUnreachable({ member, origin: url.origin, error }, true)
    return { member, url, silence, calls: log.view.members.newest.get(member)?.row?.calls, warnUnreachable }
  }

  /** The name of the entity's partition. It is the same for all entities until the fleet's log has been read. */
  partitionOf(entity: EntityName): string {
    const view = this.#source.current?.view
    return view?.partitions === undefined ? '/' : rowNameOf(view, entity)
  }

  /** Whether this member was the last to hand the entity over, and did so cleanly. */
  wasHandedOverBy(member: MemberId, entity: EntityName): boolean {
    const view = this.#source.current?.view
    const row = view?.entities.newest.get(rowNameOf(view, entity))?.row
    return row?.isClean === true && row.lastMember === member
  }

  get hasMembers(): boolean {
    const view = this.#source.current?.view
    return view === undefined || joinedIn(view, { isOut: () => false }).length > 0
  }

  /** Tells of each partition whose row changes. Returns how to stop that, unless the log has not been read. */
  onMove(moved: (partition: string) => void): (() => void) | undefined {
    return this.#source.current?.listen({
      changed: (keys = []) => {
        for (const key of keys) if (key.kind === 'entity') moved(key.entity)
      },
    })
  }

  async #route<T>(
    entity: EntityName,
    trail: Trail,
    carrier: Carrier<T>,
    signal: AbortSignal | undefined,
    trackUnreachable: (origin: string) => void,
    refusals: Refusal[],
  ): Promise<Delivery<T>> {
    const { runtime, settings } = this.#client.services
    const self = settings.memberId
    this.#client.closing.throwIfAborted()
    const log = this.#source.current ?? (await this.#findLog(signal))
    if ('why' in log) return log
    log.throwIfEnded()
    const peers = peersOf(this.#client, log)
    const isExpired = (member: MemberId): boolean => member !== self && peers.stateOf(member) === 'expired'
    const tried: MemberId[] = []
    const unreachable = [...trail.unreachable]
    const isBehind = trail.position !== undefined && log.isBefore(trail.position)
    const ownerNow = (): MemberId | undefined => log.ownerOf(rowNameOf(log.view, entity))?.member
    if (isBehind && ownerNow() !== self) await this.#catchUp(log, signal)
    while (tried.length < maxAttempts) {
      const context = {
        self,
        servesLocally: carrier.here !== undefined,
        policy: this.#policy,
        placements: this.#placements,
        trail,
        tried,
        isExpired,
        wallNow: runtime.wallNow(),
      }
      const target = destinationOf(log.view, entity, context)
      if (target.kind === 'unserved') return target
      const { member, session, url } = target
      tried.push(member)
      if (member === self && carrier.here !== undefined) {
        const result = await carrier.here()
        if (result !== undefined) return { kind: 'delivered', result }
      } else if (trail.hops >= maxHops) {
        return unserved(`the request was forwarded ${maxHops} times; each member needs an address of its own`)
      } else if (url !== undefined) {
        const route = routeText(trail.hops + 1, session, log.position)
        const result = await carrier.there({
          member,
          url,
          calls: log.view.members.newest.get(member)?.row?.calls,
          route,
          unreachable: unreachable.join(),
          silence: peers.silenceOf(member),
          warnUnreachable: (error, isRetried = false) => {
            const refusal = { member, origin: url.origin, error }
            refusals.push(refusal)
            this.#warnUnreachable(refusal, isRetried)
          },
        })
        if (result !== undefined) return { kind: 'delivered', result }
        unreachable.unshift(url.origin)
        trackUnreachable(url.origin)
        // The unreachable owner may have just left, so read the newest rows before choosing again.
        if (ownerNow() === member) await this.#catchUp(log, signal)
      }
    }
    return unserved(`${maxAttempts} members cannot be reached`)
  }

  #warnUnreachable(refusal: Refusal, isRetried: boolean): void {
    const { member, error } = refusal
    const { diagnostics } = this.#client.services
    if (this.#resets.allows()) this.#warnings.reset()
    if (!this.#warnings.allows(member)) return
    const { fleet } = this.#source
    const check = 'if this lasts, check that the member runs, and that this host reaches its address'
    // A stack would make an ordinary failover look like a failed call.
    if (isRetried)
      diagnostics.warn({ fleet, member }, `${refusalText(refusal)}. Calls wait for it, or for its successor; ${check}`)
    else diagnostics.warn({ fleet, member, err: error }, `${refusalText(refusal)}; ${check}`)
  }

  async #findLog(signal: AbortSignal | undefined): Promise<FleetLog | Unserved> {
    const { runtime, cluster } = this.#client.services
    const deadline = cluster.deadline(1)
    try {
      const log = await withinTime(runtime, this.#source.findForRouting(signal), deadline)
      return log ?? unserved('the fleet has no member')
    } catch (error) {
      if (!(error instanceof OperatingFailure)) throw error
      return unserved("the fleet's log has not been read yet")
    }
  }

  // Reads the fleet's log to its current end, to learn the newest owners. The log position in a request's route header
  // is not used as the goal, because a client can forge one that the log never reaches.
  async #catchUp(log: FleetLog, signal: AbortSignal | undefined): Promise<void> {
    const { runtime } = this.#client.services
    const deadline = { expiresAt: runtime.monotonicNow() + catchUpMs, responsesUntil: Number.POSITIVE_INFINITY }
    await withSignal(
      withinTime(runtime, log.readToEnd(deadline), deadline).catch(() => undefined),
      signal,
    )
  }
}
