/** A router that reports each outcome to `health`, and says so when it has routed by an outdated view. */
import type { ClientInternals } from '../client/internals.js'
import type { EntityName } from '../format/fleet/names.js'
import type { CallHealth } from './call-health.js'
import type { LogSource } from './log/log-source.js'
import type { Placement } from './placement/placement.js'
import { unserved } from './routing/destination.js'
import { type Carrier, type Delivery, Router } from './routing/router.js'
import type { Trail } from './routing/trail.js'
import { staleView } from './view-health.js'

export class WatchedRouter extends Router {
  readonly #source: LogSource
  readonly #calls: CallHealth

  constructor(client: ClientInternals, source: LogSource, policy: Placement, calls: CallHealth) {
    super(client, source, policy)
    this.#source = source
    this.#calls = calls
  }

  override deliver<T>(
    entity: EntityName,
    trail: Trail,
    carrier: Carrier<T>,
    signal?: AbortSignal,
  ): Promise<Delivery<T>> {
    return this.#calls.deliver(entity, signal, async (unreachable) => {
      const there: Carrier<T>['there'] = async (hop) => {
        const result = await carrier.there(hop)
        if (result === undefined) unreachable(hop.url.origin)
        return result
      }
      const delivery = await super.deliver(entity, trail, { ...carrier, there }, signal)
      if (delivery.kind === 'delivered') return delivery
      const staleMs = this.#source.current?.staleMs ?? 0
      return staleMs === 0 ? delivery : unserved(`${delivery.why}. ${staleView(staleMs)}`)
    })
  }
}
