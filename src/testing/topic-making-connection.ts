/** A connection to a cluster in memory that creates each topic that a request names. */
import type { ApiName, ApiRequest, ApiResponse, Node } from '../kafka/requests/api-table.js'
import type { ChannelName, ClusterConnection, RequestOptions } from '../kafka/requests/connection.js'
import { ForwardingConnection } from './forwarding-connection.js'
import type { MemoryCluster } from './memory/cluster.js'

export class TopicMakingConnection extends ForwardingConnection {
  readonly #cluster: MemoryCluster
  readonly #partitions: number
  readonly #exceptPrefix: string | undefined
  readonly #topics = new Set<string>()

  constructor(inner: ClusterConnection, cluster: MemoryCluster, partitions: number, exceptPrefix?: string) {
    super(inner)
    this.#cluster = cluster
    this.#partitions = partitions
    this.#exceptPrefix = exceptPrefix
  }

  override request<A extends ApiName>(
    node: Node | 'seed',
    channel: ChannelName,
    request: ApiRequest<A> & { readonly api: A },
    options: RequestOptions,
  ): Promise<ApiResponse<A>> {
    const asked: ApiRequest<ApiName> = request
    for (const named of 'topics' in asked ? asked.topics : []) {
      const topic = typeof named === 'string' ? named : named.topic
      if (this.#exceptPrefix === undefined || !topic.startsWith(this.#exceptPrefix)) this.make(topic)
    }
    return super.request<A>(node, channel, request, options)
  }

  /** Creates the topic if it is new, and returns its number of partitions. */
  make(topic: string): number {
    if (this.#topics.has(topic)) return this.#partitions
    this.#topics.add(topic)
    try {
      this.#cluster.createTopic(topic, { partitions: this.#partitions })
    } catch {
      // An invalid topic name: the request goes on, and the cluster refuses it as Kafka does.
    }
    return this.#partitions
  }
}
