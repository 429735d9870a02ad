/** What the durable entities of one member share. */
import { type Runtime, wallNow } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'
import type { ForgetRequest } from '../../format/fleet/erasure.js'
import { encodeFleetKey } from '../../format/fleet/key.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { Sendable } from '../../index.js'
import { appendPlain } from '../../kafka/requests/plain-append.js'
import type { EntityTerm, Membership } from '../member/membership.js'
import { IdSweeper, type SweeperHooks } from './id-sweeper.js'
import { MemberStorage, type StorageContext, type TimerRemoval } from './member-storage.js'
import type { DurableSettings } from './options.js'
import { isInForce } from './requested-erasure.js'
import { SegmentRoller } from './segment-roller.js'
import type { StateStore } from './store/state-store.js'
import { type QueueContext, queueContext } from './turns/queue-context.js'
import { statePlace } from './turns/state-records.js'
import { TurnQueue } from './turns/turn-queue.js'

export class Durables {
  readonly store: StateStore
  readonly settings: DurableSettings
  readonly budget: QueueContext['budget']
  readonly stall: Services['stall']
  /** The runtime that the client was given, which it shares with the other clients of its process. */
  readonly processRuntime: Runtime
  readonly #context: StorageContext & QueueContext
  readonly #services: Services
  readonly #roller: SegmentRoller

  constructor(membership: Membership, store: StateStore, services: Services, settings: DurableSettings) {
    const { diagnostics, userWork, stall } = services
    const runtime = membership.testTime?.withSkippedTime(services.runtime) ?? services.runtime
    const countIrreversible = (fleet: string): void => {
      for (const observer of diagnostics.observers) observer.storedIrreversible?.(fleet)
    }
    const shared = queueContext(
      { runtime, settings, userWork, stall, warn: diagnostics.alert, countIrreversible },
      membership.leaseMs,
    )
    this.store = store
    this.settings = settings
    this.budget = shared.budget
    this.stall = stall
    this.processRuntime = services.settings.runtime
    this.#context = { ...shared, membership, store }
    this.#services = services
    this.#roller = new SegmentRoller(this.#context, services)
  }

  get problem(): string | undefined {
    const { store, shapeRefusals, failures } = this.#context
    return store.problem ?? shapeRefusals.problem ?? failures.problem
  }

  /** The result is valid for that term only, because another owner may change the state before the next. */
  queueOf({ name, term, shard }: EntityTerm): TurnQueue {
    return new TurnQueue(
      this.#context,
      new MemberStorage(this.#context, { name, term, shard, isBrief: shard !== undefined }),
    )
  }

  /** Commits records beside the updates of the term. It loads nothing. */
  commit(term: EntityTerm, records: Sendable): Promise<unknown> {
    const storage = new MemberStorage(this.#context, term)
    return storage.commit([], storage.prepare(records))
  }

  removeTimer(term: EntityTerm, removal: TimerRemoval): Promise<boolean> {
    return new MemberStorage(this.#context, term).removeTimer(removal)
  }

  /** Deletes the entity's state. No update of the term may write any more. */
  erase({ name, term, shard }: EntityTerm, request?: ForgetRequest): Promise<boolean> {
    return new MemberStorage(this.#context, { name, term, shard }).erase(request)
  }

  /** Whether no owner has carried the request out, and there is still time. */
  isInForce(entity: EntityName, request: ForgetRequest): Promise<boolean> {
    return isInForce(this.#context, statePlace(this.store, entity), request)
  }

  /** Deletes the request to forget the entity from the fleet's log. */
  async deleteRequest(entity: EntityName, signal: AbortSignal): Promise<void> {
    const { cluster, runtime } = this.#services
    const { fleet, log } = this.#context.membership
    const key = encodeFleetKey({ kind: 'forget', fleet, entity })
    const records = [{ key, value: null, headers: [], timestamp: wallNow(runtime) }]
    const targets = [{ topic: log.topic, partition: log.partition, records }]
    await appendPlain(cluster, 'a request', targets, cluster.deadline(1, signal))
  }

  /** Makes the sweeper of expired ids. Call this before the member has joined, because the join starts it. */
  sweepIds(hooks: SweeperHooks): IdSweeper {
    return new IdSweeper({ ...this.#context, ...hooks })
  }

  close(): void {
    this.#roller.stop()
    this.store.close()
  }
}
