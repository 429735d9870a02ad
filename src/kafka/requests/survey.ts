/**
 * Single questions to a cluster, for checks. Each returns a response or the reason why there is none.
 *
 * A missing permission, a silent broker or an old one is such a reason and never an exception, so that the other
 * questions go on. Nothing in the cluster is changed, and no response is judged here.
 */
import { isCoordinationError, thrownMessage } from '../../base/errors.js'
import { withSignal } from '../../base/linked-signal.js'
import { askAnyBroker } from './any-broker.js'
import type {
  AclBinding,
  ActiveProducer,
  ApiName,
  ApiRequest,
  ApiResponse,
  MetadataTopic,
  Node,
  TransactionDescription,
} from './api-table.js'
import type { Cluster } from './cluster.js'
import { RequestFailure } from './connection.js'
import { type FoundCoordinators, transactionKey } from './coordinator.js'
import { type Deadline, isPast, pause, requestDeadline, withinTime } from './deadline.js'
import { type Attempted, dispositionOf, kafkaErrorName, ownCode, refusalError } from './error-table.js'
import { isOperatingFailure } from './failures.js'
import { backoffMs, retryPendingIds } from './retry.js'
import { maxItemsAtOnce } from './shared-requests.js'
import { settleUnknownIds } from './unknown-ids.js'
import { servesUpTo } from './versions.js'

/** The response to a question, or why there is none. */
export type Asked<T> =
  | { readonly kind: 'responded'; readonly value: T }
  /** What was asked for does not exist. */
  | { readonly kind: 'absent'; readonly reason: string }
  /** The principal may not ask. */
  | { readonly kind: 'forbidden'; readonly operation: string; readonly resource: string; readonly reason: string }
  /** The broker does not know the question. */
  | { readonly kind: 'unsupported'; readonly reason: string }
  /** The broker refused for good, and not for want of a permission. */
  | { readonly kind: 'refused'; readonly reason: string }
  | { readonly kind: 'no-response'; readonly reason: string }

/** Kafka's numbers of the operations that matter here. */
export const operations = { all: 2, read: 3, write: 4, describe: 8, describeConfigs: 10 } as const

const describeCluster: Attempted = { operation: 'Describe', resource: 'the cluster' }
const listTransactionsKey = 66
const maxAttempts = 6
/** No coordinator ever assigns this producer id, so a request under it is refused before it changes anything. */
const nobodysProducerId = 2n ** 63n - 1n

export class Survey {
  readonly #cluster: Cluster
  readonly #onUnserved: (reason: string) => void

  /** `onUnserved` hears of each request that a broker lacks, or refuses for good and not for want of a permission. */
  constructor(cluster: Cluster, onUnserved: (reason: string) => void = () => undefined) {
    this.#cluster = cluster
    this.#onUnserved = onUnserved
  }

  /** The brokers and the named topics, with what this principal may do with each. */
  metadata(topics: readonly string[], deadline: Deadline): Promise<Asked<ApiResponse<'Metadata'>>> {
    const request = { api: 'Metadata', topics, withAuthorizedOperations: true } as const
    return this.#ask('seed', request, () => 0, describeCluster, deadline)
  }

  /** The names of all topics that this principal may describe. The request needs no permission. */
  async topicNames(deadline: Deadline): Promise<Asked<readonly string[]>> {
    const request = { api: 'Metadata', topics: [], withAllTopics: true } as const
    const asked = await this.#ask('seed', request, () => 0, describeCluster, deadline)
    return mapResponse(asked, ({ topics }) => topics.map(({ topic }) => topic))
  }

  /**
   * Asks each listed address and each of `advertised`. If a `brokers` function throws or hangs, nothing counts as
   * listed.
   */
  async clusterIds(advertised: readonly Node[], deadline: Deadline): Promise<ReadonlyMap<Node, Asked<string | null>>> {
    const { connection, runtime } = this.#cluster
    const listed = await withinTime(runtime, Promise.resolve(connection.listed?.()), deadline).catch(() => undefined)
    const ask = (node: Node) => this.#ask(node, { api: 'Metadata', topics: [] }, () => 0, describeCluster, deadline)
    const idAt = async (node: Node) => [node, mapResponse(await ask(node), ({ clusterId }) => clusterId)] as const
    return new Map(await Promise.all([...(listed ?? []), ...advertised].map(idAt)))
  }

  apiVersions(node: Node, deadline: Deadline): Promise<Asked<ApiResponse<'ApiVersions'>>> {
    const attempted = { operation: 'Describe', resource: `broker ${node.id}` }
    return this.#ask(node, { api: 'ApiVersions' }, ownCode, attempted, deadline)
  }

  async brokerSettings(node: Node, deadline: Deadline): Promise<Asked<ReadonlyMap<string, string | null>>> {
    const attempted = { operation: 'DescribeConfigs', resource: 'the cluster' }
    const request = { api: 'DescribeBrokerConfigs', broker: node.id } as const
    const asked = await this.#ask(node, request, ownCode, attempted, deadline)
    return mapResponse(asked, ({ configs }) => configs)
  }

  async topicSettings(topic: string, deadline: Deadline): Promise<Asked<ReadonlyMap<string, string | null>>> {
    const attempted = { operation: 'DescribeConfigs', resource: `topic '${topic}'` }
    const request = { api: 'DescribeConfigs', topic } as const
    const asked = await this.#ask('seed', request, ownCode, attempted, deadline)
    return mapResponse(asked, ({ configs }) => configs)
  }

  /** The ACLs of the topic; `absent` where the cluster has no authorizer. */
  async acls(topic: string, deadline: Deadline): Promise<Asked<readonly AclBinding[]>> {
    const request = { api: 'DescribeAcls', topic } as const
    const asked = await this.#ask('seed', request, ownCode, describeCluster, deadline)
    return mapResponse(asked, ({ bindings }) => bindings)
  }

  /** Whether `unfinishedTransactions` leaves out the young ones at this broker. ListTransactions 0 cannot. */
  async filtersByAge(node: Node, deadline: Deadline): Promise<boolean> {
    const asked = await this.apiVersions(node, deadline)
    const apis = asked.kind === 'responded' ? asked.value.apis : []
    return servesUpTo(apis, listTransactionsKey, 1)
  }

  /**
   * Ids of transactions at this coordinator that have not ended: at least those that were begun longer ago than that.
   */
  async unfinishedTransactions(
    node: Node,
    longerThanMs: number,
    deadline: Deadline,
  ): Promise<Asked<readonly string[]>> {
    const attempted = { operation: 'Describe', resource: `the transactions of broker ${node.id}` }
    const request = {
      api: 'ListTransactions',
      states: ['Ongoing', 'PrepareCommit', 'PrepareAbort'],
      longerThanMs,
    } as const
    const asked = await this.#ask(node, request, ownCode, attempted, deadline)
    return mapResponse(asked, ({ transactions }) => transactions.map(({ transactionalId }) => transactionalId))
  }

  /** By producer id. Asks all coordinators, which leave out the ids that this principal may not describe. */
  async transactionalIdsOf(producerIds: readonly bigint[], deadline: Deadline): Promise<ReadonlyMap<bigint, string>> {
    const metadata = await this.metadata([], deadline)
    if (metadata.kind !== 'responded') return new Map()
    const attempted = { operation: 'Describe', resource: `the transactions of producer ${producerIds[0]}` }
    const request = { api: 'ListTransactions', states: [], producerIds, longerThanMs: -1 } as const
    const responses = await Promise.all(
      metadata.value.brokers.map((node) => this.#ask(node, request, ownCode, attempted, deadline)),
    )
    const listed = responses.flatMap((asked) => (asked.kind === 'responded' ? asked.value.transactions : []))
    return new Map(listed.map(({ producerId, transactionalId }) => [producerId, transactionalId]))
  }

  /** The producers of each partition that the broker leads. */
  async producers(
    node: Node,
    topic: string,
    partitions: readonly number[],
    deadline: Deadline,
  ): Promise<Asked<ReadonlyMap<number, readonly ActiveProducer[]>>> {
    const attempted = { operation: 'Read', resource: `topic '${topic}'` }
    const firstError = ({ partitions: responses }: ApiResponse<'DescribeProducers'>): number =>
      responses.find(({ errorCode }) => dispositionOf('DescribeProducers', errorCode) !== 'ok')?.errorCode ?? 0
    const request = { api: 'DescribeProducers', topic, partitions } as const
    return mapResponse(
      await this.#ask(node, request, firstError, attempted, deadline),
      (response) => new Map(response.partitions.map(({ partition, producers }) => [partition, producers])),
    )
  }

  /** What the coordinators know about each id. */
  async transactions(
    ids: readonly string[],
    deadline: Deadline,
  ): Promise<ReadonlyMap<string, Asked<TransactionDescription>>> {
    const outcomes = new Map<string, Asked<TransactionDescription>>()
    for (let from = 0; from < ids.length; from += maxItemsAtOnce) {
      await retryPendingIds(this.#cluster, ids.slice(from, from + maxItemsAtOnce), deadline, async (some) => {
        const { groups, failureOf } = await this.#coordinatorsOf(some, deadline)
        for (const id of some) outcomes.set(id, failureOf(id))
        await Promise.all(groups.map(({ node, ids: those }) => this.#describe(node, those, deadline, outcomes)))
        return some.filter((id) => outcomes.get(id)?.kind === 'no-response')
      })
    }
    return outcomes
  }

  /**
   * Whether this principal may write under the transactional id, asked by ending a transaction that nobody can have
   * begun: the broker checks the permission first and the producer id next.
   */
  async mayWriteUnder(id: string, deadline: Deadline): Promise<Asked<boolean>> {
    const coordinators = await this.#coordinatorsOf([id], deadline)
    const [group] = coordinators.groups
    if (group === undefined) return coordinators.failureOf(id)
    const attempted = { operation: 'Write', resource: `transactional id '${id}'` }
    const nobody = { transactionalId: id, producerId: nobodysProducerId, producerEpoch: 0 }
    const request = { api: 'EndTxn', ...nobody, committed: false } as const
    const asked = await this.#ask(group.node, request, ownCode, attempted, deadline)
    if (asked.kind === 'forbidden') return { kind: 'responded', value: false }
    // The broker checks the permission first, so a refusal of the producer id proves that the permission is there.
    return asked.kind === 'refused' || asked.kind === 'responded' ? { kind: 'responded', value: true } : asked
  }

  async #coordinatorsOf(
    ids: readonly string[],
    deadline: Deadline,
  ): Promise<{ readonly groups: FoundCoordinators['groups']; readonly failureOf: (id: string) => WithoutResponse }> {
    const { coordinators, runtime } = this.#cluster
    try {
      const { groups, refused } = await withinTime(runtime, coordinators.findAll(ids, deadline), deadline)
      const failureOf = (id: string): WithoutResponse => {
        const error = refused.get(id)
        if (error !== undefined) return outcomeOf(error, deadline)
        return { kind: 'no-response', reason: 'its coordinator could not be found' }
      }
      return { groups, failureOf }
    } catch (error) {
      const failure = outcomeOf(error, deadline)
      return { groups: [], failureOf: () => failure }
    }
  }

  async #describe(
    node: Node,
    ids: readonly string[],
    deadline: Deadline,
    outcomes: Map<string, Asked<TransactionDescription>>,
  ): Promise<void> {
    const attempted = { operation: 'Describe', resource: `transactional ids such as '${ids[0]}'` }
    const request = { api: 'DescribeTransactions', transactionalIds: ids } as const
    const asked = await this.#ask(node, request, () => 0, attempted, deadline)
    if (asked.kind !== 'responded') {
      for (const id of ids) {
        this.#cluster.coordinators.forget(transactionKey(id))
        outcomes.set(id, asked)
      }
      return
    }
    const { runtime, requestTimeoutMs } = this.#cluster
    const options = { expiresAt: requestDeadline(runtime, requestTimeoutMs, deadline) }
    const settling = settleUnknownIds(this.#cluster, node, 'work', asked.value, options)
    const { transactions } = await withSignal(settling, deadline.signal)
    for (const description of transactions) {
      const { errorCode, transactionalId } = description
      const resource = `transactional id '${transactionalId}'`
      const outcome = outcomeOfCode('DescribeTransactions', errorCode, { operation: 'Describe', resource })
      if (outcome?.kind === 'no-response') this.#cluster.coordinators.forget(transactionKey(transactionalId))
      outcomes.set(transactionalId, outcome ?? { kind: 'responded', value: description })
    }
  }

  /** Repeats the question while its responses say that they may change soon. */
  async #ask<A extends ApiName>(
    node: Node | 'seed',
    request: ApiRequest<A> & { readonly api: A },
    errorCodeOf: (response: ApiResponse<A>) => number,
    attempted: Attempted,
    deadline: Deadline,
  ): Promise<Asked<ApiResponse<A>>> {
    const { connection, runtime, requestTimeoutMs } = this.#cluster
    let last: WithoutResponse = { kind: 'no-response', reason: 'the request timed out before it could be sent' }
    // A broker that starts, or a coordinator that loads, refuses at once. The attempts alone would end within a second.
    const patience = this.#cluster.deadline(node === 'seed' || request.api === 'ListTransactions' ? 1 : 0)
    const mayAsk = (attempt: number): boolean => attempt < maxAttempts || !isPast(runtime, patience)
    for (let attempt = 0; mayAsk(attempt) && !isPast(runtime, deadline); attempt++) {
      deadline.signal?.throwIfAborted()
      try {
        const expiresAt = requestDeadline(runtime, requestTimeoutMs, deadline)
        // On a slow cluster, a renewal has no time to wait behind these requests.
        const channel = (connection.responseMs?.() ?? 0) > 0 ? 'probe' : 'work'
        const asked =
          node === 'seed'
            ? askAnyBroker<A>(connection, runtime, request, { expiresAt })
            : connection.request<A>(node, channel, request, { expiresAt })
        const response = await withinTime(runtime, asked, deadline)
        const errorCode = errorCodeOf(response)
        const outcome = outcomeOfCode(request.api, errorCode, attempted)
        if (outcome === undefined) return { kind: 'responded', value: response }
        if (outcome.kind !== 'no-response') return this.#reportIfUnserved(outcome)
        last = outcome
      } catch (error) {
        last = this.#withPace(outcomeOf(error, deadline, attempted))
        // Another attempt at `seed` asks the next broker of the list; a named broker would only be asked again.
        const mayBeAnother = node === 'seed' || (error instanceof RequestFailure && error.kind === 'closed')
        if (last.kind !== 'no-response' || !mayBeAnother) return this.#reportIfUnserved(last)
      }
      await pause(runtime, backoffMs(runtime, attempt), deadline)
    }
    return last
  }

  /** A check's deadline does not grow, so on a slow cluster a sound broker can miss it. */
  #withPace(outcome: WithoutResponse): WithoutResponse {
    if (outcome.kind !== 'no-response' || !this.#cluster.connection.responseMs?.()) return outcome
    return { ...outcome, reason: `${outcome.reason}; Kafka's responses are slow, so give the check a longer timeout` }
  }

  #reportIfUnserved(outcome: WithoutResponse): WithoutResponse {
    if (outcome.kind === 'unsupported' || outcome.kind === 'refused') this.#onUnserved(outcome.reason)
    return outcome
  }
}

export function mayRead({ authorizedOperations }: MetadataTopic): boolean {
  return authorizedOperations === undefined || (authorizedOperations & (1 << operations.read)) !== 0
}

export function byLeader(
  partitions: MetadataTopic['partitions'],
  brokers: readonly Node[],
): ReadonlyMap<Node, readonly number[]> {
  const led = new Map<Node, number[]>()
  for (const { partition, leaderId } of partitions) {
    const leader = brokers.find(({ id }) => id === leaderId)
    if (leader !== undefined) led.set(leader, [...(led.get(leader) ?? []), partition])
  }
  return led
}

function mapResponse<T, U>(asked: Asked<T>, convert: (value: T) => U): Asked<U> {
  return asked.kind === 'responded' ? { kind: 'responded', value: convert(asked.value) } : asked
}

type WithoutResponse = Exclude<Asked<never>, { readonly kind: 'responded' }>

/** Why there is no response, by the error code; undefined where there is one. */
function outcomeOfCode(api: ApiName, errorCode: number, attempted: Attempted): WithoutResponse | undefined {
  const disposition = dispositionOf(api, errorCode)
  if (disposition === 'ok') return undefined
  const reason = `${api} answered ${kafkaErrorName(errorCode)}`
  if (disposition === 'absent') return { kind: 'absent', reason }
  const { code } = refusalError(api, errorCode, attempted)
  if (code === 'UNAUTHORIZED') return { kind: 'forbidden', ...attempted, reason }
  if (code === 'UNSUPPORTED') return { kind: 'unsupported', reason }
  const mayPass = disposition === 'retry-now' || disposition === 'retry-later' || disposition === 'find-again'
  return { kind: mayPass ? 'no-response' : 'refused', reason }
}

/** @throws the signal's reason, `CLOSED`, and faults of this library. */
function outcomeOf(error: unknown, { signal }: Deadline, attempted?: Attempted): WithoutResponse {
  if (signal?.aborted) throw signal.reason
  if (!isOperatingFailure(error) || isCoordinationError(error, 'CLOSED')) throw error
  const reason = thrownMessage(error)
  if (error instanceof RequestFailure && error.kind === 'unsupported') return { kind: 'unsupported', reason }
  if (isCoordinationError(error, 'UNAUTHORIZED')) {
    return { kind: 'forbidden', operation: error.operation, resource: error.resource, reason }
  }
  if (error instanceof RequestFailure && error.kind === 'authentication' && attempted !== undefined) {
    return { kind: 'forbidden', ...attempted, reason }
  }
  return { kind: 'no-response', reason }
}
