/**
 * Brings a request to the member that serves its entity, and chooses again where that member does not take it. `forward` and `fetch` do the sending.
 *
 * Every route ends: a process tries each member once, and a request is passed on five times at most.
 */
import { withSignal } from '../../base/linked-signal.js'
import type { ClientInternals } from '../../client/internals.js'
import { withinTime } from '../../cluster/deadline.js'
import { OperatingFailure } from '../../cluster/failures.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import type { FleetLog } from '../log/fleet-log.js'
import type { LogSource } from '../log/log-source.js'
import { peersOf } from '../observe/peers.js'
import type { Placement } from '../placement/placement.js'
import { RecentPlacements } from '../placement/recent-placements.js'
import { destinationOf, type Unserved, unserved } from './destination.js'
import { maxHops, routeText, type Trail } from './trail.js'

/** One step to another process. */
export interface Hop {
  readonly url: URL
  /** The two parts of the trail, as text. The second may be empty. */
  readonly route: string
  readonly unreachable: string
  /** Aborts when the member counts as dead. */
  readonly silence: AbortSignal | undefined
  /** Logs why the member took no connection. Callers are not told. */
  warnUnreachable(error: Error): void
}

/** Each resolves with undefined only if no process has begun with the request. */
export interface Carrier<T> {
  /** Serves the request in this process. Without it, this process is called at its address like any other. */
  readonly here?: () => Promise<T | undefined>
  readonly there: (hop: Hop) => Promise<T | undefined>
}

export type Delivery<T> = { readonly kind: 'delivered'; readonly result: T } | Unserved

const maxAttempts = 5
const warnEveryMs = 10_000
/** A request waits so long for the end of the log. Then the view decides as it is. */
const catchUpMs = 1_000

export class Router {
  readonly #client: ClientInternals
  readonly #source: LogSource
  readonly #policy: Placement
  readonly #placements = new RecentPlacements()
  #warnedAt = Number.NEGATIVE_INFINITY
  #lastRead: Promise<unknown> = Promise.resolve()
  #nextRead: Promise<unknown> | undefined

  constructor(client: ClientInternals, source: LogSource, policy: Placement) {
    this.#client = client
    this.#source = source
    this.#policy = policy
  }

  /** @throws what the carrier throws; the signal's reason; `CLOSED`, `TOPIC`, `UNAUTHORIZED`, `UNSUPPORTED`. */
  async deliver<T>(entity: EntityName, trail: Trail, carrier: Carrier<T>, signal?: AbortSignal): Promise<Delivery<T>> {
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
    if (isBehind && log.ownerOf(entity)?.member !== self) await this.#catchUp(log, signal)
    while (tried.length < maxAttempts) {
      const context = {
        self,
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
        return unserved(`the request was passed on ${maxHops} times; each member needs an address of its own`)
      } else if (url !== undefined) {
        const route = routeText(trail.hops + 1, session, log.position)
        const result = await carrier.there({
          url,
          route,
          unreachable: unreachable.join(),
          silence: peers.silenceOf(member),
          warnUnreachable: (error) => this.#warnUnreachable(member, url, error),
        })
        if (result !== undefined) return { kind: 'delivered', result }
        unreachable.unshift(url.origin)
        // The owner may have left a moment ago.
        if (log.ownerOf(entity)?.member === member) await this.#catchUp(log, signal)
      }
    }
    return unserved(`${maxAttempts} members cannot be reached`)
  }

  #warnUnreachable(member: MemberId, { origin }: URL, error: Error): void {
    const { runtime, diagnostics } = this.#client.services
    if (runtime.monotonicNow() < this.#warnedAt + warnEveryMs) return
    this.#warnedAt = runtime.monotonicNow()
    const message = `The member '${member}' takes no connection at ${origin}: ${error.message}`
    diagnostics.warn({ fleet: this.#source.fleet, member, err: error }, message)
  }

  async #findLog(signal: AbortSignal | undefined): Promise<FleetLog | Unserved> {
    const { runtime, settings } = this.#client.services
    const deadline = { expiresAt: runtime.monotonicNow() + settings.requestTimeoutMs }
    try {
      return (await withinTime(runtime, this.#source.find(signal), deadline)) ?? unserved('the fleet has no member')
    } catch (error) {
      if (!(error instanceof OperatingFailure)) throw error
      return unserved("the fleet's log has not been read yet")
    }
  }

  /**
   * Reads to an end that is asked for after this call. Waiting for the position in a trail could take for ever, since anybody can write one. Callers
   * share the reads, so that a flood of requests keeps one request to the broker in flight.
   */
  async #catchUp(log: FleetLog, signal: AbortSignal | undefined): Promise<void> {
    const { runtime } = this.#client.services
    this.#nextRead ??= this.#lastRead.then(() => {
      const deadline = { expiresAt: runtime.monotonicNow() + catchUpMs, answersUntil: Number.POSITIVE_INFINITY }
      this.#nextRead = undefined
      this.#lastRead = withinTime(runtime, log.readToEnd(deadline), deadline).catch(() => undefined)
      return this.#lastRead
    })
    await withSignal(this.#nextRead, signal)
  }
}
