/**
 * Aborts hanging transactions of the fleet's members, and logs those of other producers. A transaction hangs if Kafka
 * never wrote its commit or abort marker to a partition. Read-committed consumers cannot read past it.
 *
 * A later transaction under the same transactional id would end it. But a dead member's entities go to members with
 * other ids, so none may ever come. Each member therefore checks the topics that its client uses periodically.
 */

import { sleep, wallNow } from '../../base/runtime.js'
import { WarningLimit } from '../../base/warning-limit.js'
import { bumpUntilResponse, type Services, untilVacant, vacateDeposed } from '../../client/internals.js'
import { parseRole, type Role } from '../../format/names.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { abortHanging, asHanging, type OpenTransaction, openTransactionsIn } from '../../kafka/requests/hanging.js'
import { Survey } from '../../kafka/requests/survey.js'
import type { FleetLog } from '../log/fleet-log.js'

/** Every member runs the check. To limit the total load, the pause between checks grows by `leaseMs` per 16 members. */
const membersPerLease = 16

/** Returns the function that ends the watch. */
export function watchHangingTransactions(services: Services, log: FleetLog): () => void {
  const { runtime, settings, diagnostics } = services
  const survey = new Survey(services.cluster, warnUnserved)
  const stopping = new AbortController()
  const { signal } = stopping
  const reported = new Set<string>()
  const unservedWarning = new WarningLimit()
  let openBefore: ReadonlyMap<string, OpenTransaction> = new Map()

  async function watch(): Promise<void> {
    while (!signal.aborted) {
      const { fleet, members } = log.view
      try {
        await sleep(runtime, settings.policy.leaseMs * (1 + Math.floor(members.newest.size / membersPerLease)), signal)
        await check()
      } catch (error) {
        if (signal.aborted) return
        diagnostics.warn({ fleet, err: error }, 'A hanging transaction could not be aborted; trying again')
      }
    }
  }

  async function check(): Promise<void> {
    const open = await openTransactionsIn(survey, services.metadata.topics, deadline())
    const old = [...open].filter(([key]) => openBefore.has(key))
    openBefore = open
    for (const key of reported) if (!open.has(key)) reported.delete(key)
    const own = new Map<string, OpenTransaction[]>()
    for (const [key, transaction] of old) {
      const hanging = await asHanging(survey, transaction, deadline())
      const id = hanging?.transactionalId
      if (id?.startsWith(`${log.view.fleet}/`) === true) own.set(id, [...(own.get(id) ?? []), transaction])
      else if (hanging !== undefined && !reported.has(key)) {
        reported.add(key)
        warn(transaction, id, 'blocks read_committed readers; if it stays, use `kafka-transactions.sh abort`')
      }
    }
    for (const [id, transactions] of own) await abort(parseRole(id), transactions)
  }

  // Aborts the hanging transactions of the member that leads `role`. That requires taking over its transactional id,
  // which fences the member. If the member is alive, it gets a new token and keeps its entities.
  async function abort(role: Role, transactions: readonly OpenTransaction[]): Promise<void> {
    const coordination = await services.log(deadline())
    const idAndEpoch = await bumpUntilResponse(services, role, deadline())
    if (idAndEpoch === undefined) return
    await abortHanging(services.cluster, role, idAndEpoch, transactions, untilVacant(services))
    for (const one of transactions) {
      const { topic, partition } = one
      warn(one, role, 'hung without a marker and was aborted; check your data, as its records may be lost')
      diagnostics.emit('healed', { transactionalId: role, topic, partition, cause: 'lost-marker' })
    }
    await vacateDeposed(services, coordination, role, idAndEpoch)
  }

  function warn(transaction: OpenTransaction, transactionalId: string | undefined, fate: string): void {
    const { topic, partition, producerId, firstOffset, lastTimestamp } = transaction
    const ageMs = Math.max(0, Number(wallNow(runtime) - lastTimestamp))
    const owner = transactionalId === undefined ? `producer ${producerId}` : `'${transactionalId}'`
    diagnostics.warn(
      { fleet: log.view.fleet, topic, partition, offset: String(firstOffset), transactionalId, ageMs },
      `The transaction of ${owner} at offset ${firstOffset} of ${topic}-${partition} ${fate}`,
      'hanging-transaction',
    )
  }

  function warnUnserved(reason: string): void {
    if (!unservedWarning.allows()) return
    const message = `Hanging transactions cannot be checked, so none will be aborted: ${reason}. If readers stall, use \`kafka-transactions.sh find-hanging\``
    diagnostics.warn({ fleet: log.view.fleet }, message)
  }

  function deadline(): Deadline {
    return services.cluster.deadline(2, signal)
  }

  void watch()
  return () => stopping.abort()
}
