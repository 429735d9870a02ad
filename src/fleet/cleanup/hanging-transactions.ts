/**
 * Aborts hanging transactions of the fleet's members, and logs those of other producers. A transaction hangs if Kafka
 * never wrote its commit or abort marker to a partition. Read-committed consumers cannot read past it.
 *
 * A later transaction under the same transactional id would end it. But a dead member's entities go to members with
 * other ids, so none may ever come. Each member therefore checks the topics that its client uses periodically.
 */
import { sleep, wallNow } from '../../base/runtime.js'
import { mintUntilAnswered, type Services, untilVacant, vacateDeposed } from '../../client/internals.js'
import { parseRole, type Role } from '../../format/names.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { abortHanging, asHanging, type OpenTransaction, openTransactionsIn } from '../../kafka/requests/hanging.js'
import { Survey } from '../../kafka/requests/survey.js'
import type { FleetLog } from '../log/fleet-log.js'

/** Every member runs the check. To limit the total load, the pause between checks grows by `leaseMs` per 16 members. */
const membersPerLease = 16

export class HangingTransactions {
  readonly #services: Services
  readonly #log: FleetLog
  readonly #survey: Survey
  readonly #stopping = new AbortController()
  readonly #reported = new Set<string>()
  #hasWarnedUnserved = false
  #openBefore: ReadonlyMap<string, OpenTransaction> = new Map()

  constructor(services: Services, log: FleetLog) {
    this.#services = services
    this.#log = log
    this.#survey = new Survey(services.cluster, (reason) => this.#warnUnserved(reason))
    void this.#watch()
  }

  stop(): void {
    this.#stopping.abort()
  }

  async #watch(): Promise<void> {
    const { runtime, settings, diagnostics } = this.#services
    const { signal } = this.#stopping
    while (!signal.aborted) {
      const { fleet, members } = this.#log.view
      try {
        await sleep(runtime, settings.policy.leaseMs * (1 + Math.floor(members.newest.size / membersPerLease)), signal)
        await this.#check()
      } catch (error) {
        if (signal.aborted) return
        diagnostics.warn({ fleet, err: error }, 'A hanging transaction could not be aborted; trying again')
      }
    }
  }

  async #check(): Promise<void> {
    const open = await openTransactionsIn(this.#survey, this.#services.metadata.topics, this.#deadline())
    const old = [...open].filter(([key]) => this.#openBefore.has(key))
    this.#openBefore = open
    for (const key of this.#reported) if (!open.has(key)) this.#reported.delete(key)
    const own = new Map<string, OpenTransaction[]>()
    for (const [key, transaction] of old) {
      const hanging = await asHanging(this.#survey, transaction, this.#deadline())
      const id = hanging?.transactionalId
      if (id?.startsWith(`${this.#log.view.fleet}/`) === true) own.set(id, [...(own.get(id) ?? []), transaction])
      else if (hanging !== undefined && !this.#reported.has(key)) {
        this.#reported.add(key)
        this.#warn(transaction, id, 'blocks read_committed readers; if it stays, use `kafka-transactions.sh abort`')
      }
    }
    for (const [id, transactions] of own) await this.#abort(parseRole(id), transactions)
  }

  // Aborts the hanging transactions of the member that leads `role`. That requires taking over its transactional id,
  // which fences the member. If the member is alive, it gets a new token and keeps its entities.
  async #abort(role: Role, transactions: readonly OpenTransaction[]): Promise<void> {
    const services = this.#services
    const coordination = await services.log(this.#deadline())
    const pair = await mintUntilAnswered(services, role, this.#deadline())
    if (pair === undefined) return
    await abortHanging(services.cluster, role, pair, transactions, untilVacant(services))
    for (const one of transactions) {
      const { topic, partition } = one
      this.#warn(one, role, 'hung without a marker and was aborted; check your data, as its records may be lost')
      services.diagnostics.emit('healed', { transactionalId: role, topic, partition, cause: 'lost-marker' })
    }
    await vacateDeposed(services, coordination, role, pair)
  }

  #warn(transaction: OpenTransaction, transactionalId: string | undefined, fate: string): void {
    const { diagnostics, runtime } = this.#services
    const { topic, partition, producerId, firstOffset, lastTimestamp } = transaction
    const ageMs = Math.max(0, Number(wallNow(runtime) - lastTimestamp))
    const owner = transactionalId === undefined ? `producer ${producerId}` : `'${transactionalId}'`
    diagnostics.warn(
      { fleet: this.#log.view.fleet, topic, partition, offset: String(firstOffset), transactionalId, ageMs },
      `The transaction of ${owner} at offset ${firstOffset} of ${topic}-${partition} ${fate}`,
    )
  }

  #warnUnserved(reason: string): void {
    if (this.#hasWarnedUnserved) return
    this.#hasWarnedUnserved = true
    const message = `Hanging transactions cannot be checked, so none will be aborted: ${reason}. If readers stall, use \`kafka-transactions.sh find-hanging\``
    this.#services.diagnostics.warn({ fleet: this.#log.view.fleet }, message)
  }

  #deadline(): Deadline {
    return this.#services.cluster.deadline(2, this.#stopping.signal)
  }
}
