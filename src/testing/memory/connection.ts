/**
 * Connects a client to a cluster in memory, as `src/kafka/wire` connects it to brokers, by a link that a test can cut.
 */
import { type Runtime, sleep } from '../../base/runtime.js'
import type { ApiName, ApiRequest, ApiResponse, Node } from '../../kafka/requests/api-table.js'
import type { ChannelName, ClusterConnection, RequestOptions } from '../../kafka/requests/connection.js'
import type { EndTiming } from '../../kafka/requests/response-times.js'
import { adapted } from './adapted-requests.js'
import { failure, MemoryChannel, type MemoryConnectionOptions, type Passage } from './channel.js'
import type { ServingCluster } from './served.js'

const offsetsPerTick = 10_000n

/**
 * A client's network to the brokers: whole, cut (connections break) or silent (nothing arrives, and no error is
 * reported).
 */
export class MemoryLink {
  readonly #cluster: ServingCluster
  readonly #connections = new Set<MemoryConnection>()
  #state: 'whole' | 'cut' | 'silent' = 'whole'
  #held: (() => void)[] = []

  /** @hidden */
  constructor(cluster: ServingCluster) {
    this.#cluster = cluster
  }

  /** @hidden */
  connectCluster(runtime: Runtime): ClusterConnection {
    const connection = new LinkConnection({ cluster: this.#cluster, network: this, runtime })
    this.#connections.add(connection)
    return connection
  }

  /** Breaks every connection, and refuses new ones until `heal`. */
  cut(): void {
    this.#state = 'cut'
    for (const connection of this.#connections) connection.breakAll()
  }

  /** Holds everything back in both directions until `heal`, which delivers it. */
  silence(): void {
    this.#state = 'silent'
  }

  /** Ends `cut` or `silence`. */
  heal(): void {
    this.#state = 'whole'
    const held = this.#held
    this.#held = []
    for (const go of held) go()
  }

  /** @hidden */
  carry(passage: Passage): void {
    if (this.#state === 'whole') passage.arrive()
    else if (this.#state === 'cut') passage.cut()
    else this.#held.push(() => this.carry(passage))
  }

  /** @hidden */
  dial(nodeId: number, connected: () => void, refused: () => void): void {
    if (this.#state === 'silent') this.#held.push(() => this.dial(nodeId, connected, refused))
    else if (this.#state === 'cut' || !this.#cluster.accepts(nodeId)) refused()
    else connected()
  }

  /** @hidden */
  enter(event: () => void): void {
    event()
  }
}

export class MemoryConnection implements ClusterConnection {
  readonly #options: MemoryConnectionOptions
  readonly #channels = new Map<string, MemoryChannel>()
  readonly #unlink: () => void
  /** The keys of the `exit` channels that outlast `close`. */
  readonly #kept = new Set<string>()
  #closed = false
  #timeDial: (() => EndTiming) | undefined
  #seed = 0

  constructor(options: MemoryConnectionOptions) {
    this.#options = options
    this.#unlink = options.cluster.onBrokers((nodeId, isUp) => {
      if (isUp) return
      for (const channel of this.#channels.values()) if (channel.nodeId === nodeId) channel.wireLost()
    })
  }

  async request<A extends ApiName>(
    node: Node | 'seed',
    channelName: ChannelName,
    request: ApiRequest<A> & { readonly api: A },
    options: RequestOptions,
  ): Promise<ApiResponse<A>> {
    const { nodes } = this.#options.cluster
    const nodeId = node === 'seed' ? (nodes[this.#seed % nodes.length]?.id ?? 0) : node.id
    const key = `${node === 'seed' ? 'seed' : 'node'} ${nodeId} ${channelName}`
    if (this.#closed && !this.#kept.has(key))
      throw failure('closed', `${request.api} was not sent: the connection to the cluster was closed`)
    const channel =
      this.#channels.get(key) ?? new MemoryChannel(nodeId, channelName, this.#options, () => this.#timeDial?.())
    this.#channels.set(key, channel)
    const { request: served, adapt } = adapted(request)
    try {
      return adapt(await channel.request(served, options)) as ApiResponse<A>
    } catch (error) {
      if (node === 'seed') this.#seed += 1
      throw error
    }
  }

  timeDials(begin: () => EndTiming): void {
    this.#timeDial = begin
  }

  leaveSeed(): void {
    this.#seed += 1
  }

  reset(node: Node, channel: ChannelName): void {
    const key = `node ${node.id} ${channel}`
    this.#channels.get(key)?.reset('closed', `the client closed its connection '${channel}' to broker ${node.id}`)
    if (this.#kept.delete(key) && this.#closed) this.close()
  }

  keepExit(node: Node): void {
    this.#kept.add(`node ${node.id} exit`)
  }

  close(): void {
    this.#closed = true
    if (this.#kept.size === 0) this.#unlink()
    for (const [key, channel] of this.#channels) {
      if (this.#kept.has(key)) continue
      channel.reset('closed', 'the connection to the cluster was closed')
      this.#channels.delete(key)
    }
  }

  /** Breaks every connection, as a failing network does. */
  breakAll(): void {
    for (const channel of this.#channels.values()) channel.wireLost()
  }
}

/** A connection over a `MemoryLink`, where a request takes no time at all. */
class LinkConnection extends MemoryConnection {
  readonly #runtime: Runtime

  constructor(options: MemoryConnectionOptions) {
    super(options)
    this.#runtime = options.runtime
  }

  override request<A extends ApiName>(
    node: Node | 'seed',
    channel: ChannelName,
    request: ApiRequest<A> & { readonly api: A },
    options: RequestOptions,
  ): Promise<ApiResponse<A>> {
    const pending = super.request<A>(node, channel, request, options)
    const asked: ApiRequest<ApiName> = request
    if (asked.api !== 'Fetch' || asked.minBytes === 0 || asked.maxWaitMs === 0) return pending
    // Responses arrive within one tick of the event loop, so a poll that reads a long log would block it.
    return pending.then((response) =>
      isFarBehind(response as ApiResponse<'Fetch'>) ? sleep(this.#runtime, 0).then(() => response) : response,
    )
  }

  /** A whole take-over fits into one rest here, so a deposed leader would hear of it after its successor. */
  resting(endRest: () => void): void {
    endRest()
  }
}

function isFarBehind({ partitions }: ApiResponse<'Fetch'>): boolean {
  return partitions.some(
    ({ batches, highWatermark }) => highWatermark - (batches.at(-1)?.lastOffset ?? highWatermark) > offsetsPerTick,
  )
}
