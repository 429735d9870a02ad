/**
 * Looks up many roles with a few requests on the `work` channel, for observers.
 *
 * No epoch bump may rest on such a lookup (I10, fresh knowledge): a challenger uses the `mint` channel, under its lock.
 */
import { type CoordinationError, isCoordinationError } from '../../base/errors.js'
import { entryOf } from '../../base/maps.js'
import type { Node } from './api-table.js'
import type { Cluster } from './cluster.js'
import { RequestFailure } from './connection.js'
import { transactionKey } from './coordinator.js'
import { type Deadline, isPast } from './deadline.js'
import { type TransactionLookup, transactionLookup } from './epoch-bump.js'
import { dispositionOf } from './error-table.js'
import { isOperatingFailure, throwIfPermanent, unauthorizedError } from './failures.js'
import { retryPendingIds } from './retry.js'
import { maxItemsAtOnce, SharedRequests } from './shared-requests.js'
import { settleUnknownIds } from './unknown-ids.js'

/** What a role's coordinator showed, or the `UNAUTHORIZED` of a client that may not ask it. */
export type ObservedLookup = TransactionLookup | CoordinationError

/** Looks up single roles. Callers that come at the same time share requests. */
export class SharedLookups {
  readonly #cluster: Cluster
  readonly #searches: SharedRequests<unknown, string>
  /** For each broker, so that a dead one delays only its own roles. */
  readonly #lookups = new Map<string, SharedRequests<ReadonlyMap<string, ObservedLookup>, string>>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#searches = new SharedRequests(cluster.runtime, (ids, deadline) => cluster.coordinators.findAll(ids, deadline))
  }

  /**
   * A role that is missing from the shared response gets a request of its own. @throws as
   * `EpochBumps.describeTransaction`.
   */
  async lookUp(role: string, deadline: Deadline): Promise<TransactionLookup> {
    const lookup = await this.#share(role, deadline).catch((error: unknown) => {
      if (!isOperatingFailure(error)) throw error
    })
    if (lookup !== undefined && !isCoordinationError(lookup)) return lookup
    return await this.#cluster.epochBumps.describeTransaction(role, deadline)
  }

  async #share(role: string, deadline: Deadline): Promise<ObservedLookup | undefined> {
    const { coordinators, runtime } = this.#cluster
    const key = transactionKey(role)
    if (coordinators.known(key) === undefined) await this.#searches.ask(deadline, role)
    const node = coordinators.known(key)
    if (node === undefined) return undefined
    const broker = `${node.id} ${node.host}:${node.port}`
    const describe = (ids: readonly string[], within: Deadline) =>
      describeAt(this.#cluster, node, ids, within, new Map())
    const lookups = entryOf(this.#lookups, broker, () => new SharedRequests(runtime, describe))
    return (await lookups.ask(deadline, role)).get(role)
  }
}

/**
 * Looks up each role once. The result lacks those whose coordinator was not found or did not respond in time. A role
 * that this client may not describe has its `UNAUTHORIZED` there, so that it does not hide the others. `retries` waits
 * for coordinators that load or have moved. A caller needs that unless it asks again by itself.
 *
 * @throws the signal's reason; CoordinationError where no repetition could succeed.
 */
export async function describeTransactions(
  cluster: Cluster,
  roles: readonly string[],
  deadline: Deadline,
  { retries = false }: { readonly retries?: boolean } = {},
): Promise<ReadonlyMap<string, ObservedLookup>> {
  const lookups = new Map<string, ObservedLookup>()
  const lookUp = async (some: readonly string[]): Promise<readonly string[]> => {
    const { groups, refused } = await cluster.coordinators.findAll(some, deadline)
    for (const [id, error] of refused) lookups.set(id, error)
    await Promise.all(groups.map(({ node, ids }) => describeAt(cluster, node, ids, deadline, lookups)))
    return some.filter((id) => !lookups.has(id))
  }
  for (let from = 0; from < roles.length; from += maxItemsAtOnce) {
    deadline.signal?.throwIfAborted()
    if (from > 0 && isPast(cluster.runtime, deadline)) break
    const some = roles.slice(from, from + maxItemsAtOnce)
    await (retries ? retryPendingIds(cluster, some, deadline, lookUp) : lookUp(some))
  }
  return lookups
}

async function describeAt(
  { connection, coordinators, runtime }: Cluster,
  node: Node,
  ids: readonly string[],
  deadline: Deadline,
  lookups: Map<string, ObservedLookup>,
): Promise<ReadonlyMap<string, ObservedLookup>> {
  const attempted = { operation: 'Describe', resource: `transactional ids such as '${ids[0]}'` }
  const forget = (id: string): void => {
    coordinators.trackError(transactionKey(id))
    coordinators.forget(transactionKey(id))
  }
  const sentAt = runtime.monotonicNow()
  try {
    const expiresAt = coordinators.requestDeadline(deadline)
    const request = { api: 'DescribeTransactions', transactionalIds: ids } as const
    const response = await connection.request(node, 'work', request, { expiresAt })
    const { transactions } = await settleUnknownIds({ connection, runtime }, node, 'work', response, { expiresAt })
    const respondedAt = runtime.monotonicNow()
    for (const description of transactions) {
      const { errorCode, transactionalId } = description
      const disposition = dispositionOf('DescribeTransactions', errorCode)
      if (disposition === 'ok' || disposition === 'absent') {
        lookups.set(transactionalId, transactionLookup(description, disposition === 'ok', sentAt, respondedAt))
      } else if (disposition === 'permanent') {
        const described = { operation: 'Describe', resource: `transactional id '${transactionalId}'` }
        lookups.set(transactionalId, unauthorizedError('DescribeTransactions', errorCode, described))
      } else forget(transactionalId)
    }
  } catch (error) {
    if (!(error instanceof RequestFailure)) throw error
    for (const id of ids) forget(id)
    throwIfPermanent(error, attempted)
  }
  return lookups
}
