/**
 * Aborts hanging transactions of the fleet's members, which block read-committed consumers. Those of other producers
 * are only reported.
 *
 * A role's next leader has the same transactional id, so its first write ends such a transaction. An entity's next
 * owner has another id and does not. So members look for hanging transactions in the topics that their clients use.
 */
import { sleep, wallNow } from '../../base/runtime.js'
import { mintUntilAnswered, type Services, untilVacant, vacateDeposed } from '../../client/internals.js'
import type { Deadline } from '../../cluster/deadline.js'
import { abortHanging, asHanging, type OpenTransaction, openTransactionsIn } from '../../cluster/hanging.js'
import { Survey } from '../../cluster/survey.js'
import { parseRole, type Role } from '../../format/names.js'
import type { FleetLog } from '../log/fleet-log.js'

/** Checks cost more in a larger fleet, so the pause between them grows by `leaseMs` for every this many members. */
const membersPerLease = 16

export class HangingTransactions {
  readonly #services: Services
  readonly #log: FleetLog
  readonly #survey: Survey
  readonly #stopping = new AbortController()
  readonly #reported = new Set<string>()
  #openBefore: ReadonlyMap<string, OpenTransaction> = new Map()

  constructor(services: Services, log: FleetLog) {
    this.#services = services
    this.#log = log
    this.#survey = new Survey(services.transactions)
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
        this.#warn(transaction, id, 'holds committed readers back; if it stays, use `kafka-transactions.sh abort`')
      }
    }
    for (const [id, transactions] of own) await this.#abort(parseRole(id), transactions)
  }

  /** Fences the member to abort its transactions. A live member then gets a new token and keeps its entities. */
  async #abort(role: Role, transactions: readonly OpenTransaction[]): Promise<void> {
    const services = this.#services
    const coordination = await services.log(this.#deadline())
    const pair = await mintUntilAnswered(services, role, this.#deadline())
    if (pair === undefined) return
    await abortHanging(services.transactions, role, pair, transactions, untilVacant(services))
    for (const one of transactions) this.#warn(one, role, 'was aborted, because Kafka had left it without a marker')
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

  #deadline(): Deadline {
    const { runtime, settings } = this.#services
    return { expiresAt: runtime.monotonicNow() + 2 * settings.requestTimeoutMs, signal: this.#stopping.signal }
  }
}
