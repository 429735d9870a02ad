/**
 * Connects a client to a cluster in memory, as `src/kafka/wire` connects it to brokers: channels, deadlines, and a network that a test can cut.
 *
 * It behaves like TCP: requests of one connection are served one at a time and answered in order, a request that was sent before a
 * reset may still arrive, and neither side notices a silent network.
 */
import { type Runtime, sleep, type Timer } from '../../base/runtime.js'
import {
  type ApiName,
  type ApiRequest,
  type ApiResponse,
  type ChannelName,
  type ClusterConnection,
  type DecodedRecord,
  type EncodedBatch,
  type FetchedBatch,
  type Node,
  type ProducedBatch,
  RequestFailure,
  type RequestFailureKind,
  type RequestOptions,
  type RequestTimes,
  resetCostsAnother,
  shortestMarkerBytes,
} from '../../kafka/requests/connection.js'
import { offsetsOfPartitions } from './group-offsets.js'
import { bytesOf } from './log.js'
import { ofEachPartition } from './refusal.js'
import { seamVersions } from './seam-versions.js'
import type { Outcome, ServedName, ServedRequest, ServedResponse, ServingCluster, StoredBatch } from './served.js'

const offsetsPerTurn = 10_000n

/** A request or an answer on its way through the network. */
export interface Passage {
  readonly nodeId: number
  readonly channel: ChannelName
  readonly direction: 'toBroker' | 'toClient'
  readonly api: ServedName
  /** Delivers it. The connection restores the order of messages that are delivered out of order. */
  arrive(): void
  /** Breaks the connection in place of a delivery. */
  cut(): void
}

/** The network between one client and the brokers. It calls `arrive` or `cut` of each passage at most once, now or later. */
export interface Network {
  carry(passage: Passage): void
  /** Calls `connected` or `refused` at most once, now or later. */
  dial(nodeId: number, connected: () => void, refused: () => void): void
  /** Runs `event` in the client's process, later if that process is stopped. */
  enter(event: () => void): void
}

/** A client's network to the brokers: whole, cut (connections break) or silent (nothing arrives, and no error is reported). */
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

export interface MemoryConnectionOptions {
  readonly cluster: ServingCluster
  readonly network: Network
  readonly runtime: Runtime
}

export class MemoryConnection implements ClusterConnection {
  readonly #options: MemoryConnectionOptions
  readonly #channels = new Map<string, Channel>()
  readonly #unlink: () => void
  #closed = false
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
    if (this.#closed) throw failure('closed', `${request.api} was not sent: the connection to the cluster was closed`)
    const { nodes } = this.#options.cluster
    const nodeId = node === 'seed' ? (nodes[this.#seed % nodes.length]?.id ?? 0) : node.id
    const key = `${node === 'seed' ? 'seed' : 'node'} ${nodeId} ${channelName}`
    const channel = this.#channels.get(key) ?? new Channel(nodeId, channelName, this.#options)
    this.#channels.set(key, channel)
    const { request: served, adapt } = adapted(request)
    try {
      return adapt(await channel.request(served, options)) as ApiResponse<A>
    } catch (error) {
      if (node === 'seed') this.#seed += 1
      throw error
    }
  }

  leaveSeed(): void {
    this.#seed += 1
  }

  reset(node: Node, channel: ChannelName): void {
    this.#channels
      .get(`node ${node.id} ${channel}`)
      ?.reset('closed', `channel ${channel} to broker ${node.id} was reset`)
  }

  close(): void {
    this.#closed = true
    this.#unlink()
    for (const channel of this.#channels.values()) channel.reset('closed', 'the connection to the cluster was closed')
    this.#channels.clear()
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
    const answer = super.request<A>(node, channel, request, options)
    const asked: ApiRequest<ApiName> = request
    if (asked.api !== 'Fetch' || asked.minBytes === 0 || asked.maxWaitMs === 0) return answer
    // Answers arrive without a turn of the event loop, so a poll that reads a long log would block it.
    return answer.then((response) =>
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
    ({ batches, highWatermark }) => highWatermark - (batches.at(-1)?.lastOffset ?? highWatermark) > offsetsPerTurn,
  )
}

interface Exchange extends RequestTimes {
  readonly request: ServedRequest
  readonly resolve: (response: ServedResponse) => void
  readonly reject: (error: RequestFailure) => void
  written: boolean
  timer: Timer | undefined
}

/** The requests of one channel to one broker, in order, over one connection at a time. */
class Channel {
  readonly nodeId: number
  readonly #name: ChannelName
  readonly #options: MemoryConnectionOptions
  readonly #waiting: Exchange[] = []
  readonly #inFlight = new Set<Exchange>()
  #wire: Wire | 'dialling' | undefined
  #dials = 0

  constructor(nodeId: number, name: ChannelName, options: MemoryConnectionOptions) {
    this.nodeId = nodeId
    this.#name = name
    this.#options = options
  }

  request(request: ServedRequest, { expiresAt, onlyIfIdle }: RequestOptions): Promise<ServedResponse> {
    const { runtime } = this.#options
    const label = `${request.api} to broker ${this.nodeId} on channel ${this.#name}`
    const isIdle = this.#wire instanceof Wire && this.#inFlight.size === 0 && this.#waiting.length === 0
    if (onlyIfIdle === true && !isIdle) {
      return Promise.reject(
        failure('not-idle', `${label} was not sent: it is not connected, or a request is in flight`),
      )
    }
    const now = runtime.monotonicNow()
    if (expiresAt <= now) return Promise.reject(failure('timeout', `${label} was not sent: its deadline had passed`))
    return new Promise((resolve, reject) => {
      const exchange: Exchange = {
        request,
        startedAt: now,
        deadline: expiresAt,
        resolve,
        reject,
        written: false,
        timer: runtime.setTimer(expiresAt - now, () => this.#expire(exchange, label)),
      }
      this.#waiting.push(exchange)
      this.#advance()
    })
  }

  reset(kind: RequestFailureKind, message: string): void {
    const failed = [...this.#inFlight, ...this.#waiting]
    this.#inFlight.clear()
    this.#waiting.length = 0
    if (this.#wire instanceof Wire) this.#wire.close()
    this.#wire = undefined
    this.#dials += 1
    for (const exchange of failed) fail(exchange, kind, message)
  }

  /** The connection broke. The client's process learns of it when it runs. */
  wireLost(): void {
    const wire = this.#wire
    if (!(wire instanceof Wire)) return
    wire.close()
    this.#options.network.enter(() => {
      if (this.#wire === wire) this.reset('closed', `the connection to broker ${this.nodeId} was lost`)
    })
  }

  #advance(): void {
    const wire = this.#wire
    if (wire === 'dialling') return
    if (wire === undefined) {
      this.#dial()
      return
    }
    while (this.#waiting.length > 0 && this.#wire === wire) {
      const exchange = this.#waiting.shift()
      if (exchange === undefined) return
      if (exchange.deadline <= this.#options.runtime.monotonicNow()) {
        fail(exchange, 'timeout', `${exchange.request.api} was not sent: its deadline had passed`)
        continue
      }
      exchange.written = true
      this.#inFlight.add(exchange)
      wire.send(exchange.request, (response) => {
        if (!this.#inFlight.delete(exchange)) return
        exchange.timer?.cancel()
        exchange.resolve(response)
      })
    }
  }

  #dial(): void {
    const { network } = this.#options
    this.#wire = 'dialling'
    this.#dials += 1
    const dial = this.#dials
    const settle = (step: () => void): void =>
      network.enter(() => {
        if (this.#wire === 'dialling' && this.#dials === dial) step()
      })
    // As with a socket, the outcome of a dial comes in a later tick than the dial.
    void Promise.resolve().then(() =>
      network.dial(
        this.nodeId,
        () =>
          settle(() => {
            this.#wire = new Wire(this.nodeId, this.#name, this.#options, () => this.wireLost())
            this.#advance()
          }),
        () => settle(() => this.reset('unreachable', `no connection to broker ${this.nodeId}`)),
      ),
    )
  }

  #expire(exchange: Exchange, label: string): void {
    const waiting = this.#waiting.indexOf(exchange)
    if (waiting >= 0) this.#waiting.splice(waiting, 1)
    else if (!this.#inFlight.has(exchange)) return
    const outcome = exchange.written ? 'had no answer' : 'could not be sent'
    const message = `${label} ${outcome} before its deadline`
    if (resetCostsAnother(exchange, this.#inFlight, this.#options.runtime.monotonicNow())) {
      fail(exchange, 'timeout', message)
      return
    }
    this.#inFlight.delete(exchange)
    this.reset('closed', `the connection was reset: ${message}`)
    fail(exchange, 'timeout', message)
  }
}

/** One connection to one broker. A request that was sent before the connection closed may still reach the broker. */
class Wire {
  readonly #nodeId: number
  readonly #channel: ChannelName
  readonly #options: MemoryConnectionOptions
  readonly #onLost: () => void
  readonly #requests = new Ordered()
  readonly #answers = new Ordered()
  /** The broker serves one request of a connection at a time. */
  #served: Promise<void> = Promise.resolve()
  #isClosed = false

  constructor(nodeId: number, channel: ChannelName, options: MemoryConnectionOptions, onLost: () => void) {
    this.#nodeId = nodeId
    this.#channel = channel
    this.#options = options
    this.#onLost = onLost
  }

  close(): void {
    this.#isClosed = true
  }

  send(request: ServedRequest, onAnswer: (response: ServedResponse) => void): void {
    this.#carry('toBroker', request.api, this.#requests, () => {
      this.#served = this.#served.then(() => this.#serve(request, onAnswer))
    })
  }

  async #serve(request: ServedRequest, onAnswer: (response: ServedResponse) => void): Promise<void> {
    const { cluster, network } = this.#options
    const { version } = seamVersions[request.api as ApiName]
    const outcome: Outcome = await cluster.serve(this.#nodeId, request, { version, clientId: null })
    if (outcome.kind === 'close') this.#break()
    if (outcome.kind !== 'answer') return
    this.#carry('toClient', request.api, this.#answers, () =>
      network.enter(() => {
        if (!this.#isClosed) onAnswer(outcome.response)
      }),
    )
  }

  #carry(direction: Passage['direction'], api: ServedName, order: Ordered, then: () => void): void {
    const arrive = order.next(then)
    const cut = (): void => this.#break()
    this.#options.network.carry({ nodeId: this.#nodeId, channel: this.#channel, direction, api, arrive, cut })
  }

  #break(): void {
    if (!this.#isClosed) this.#onLost()
  }
}

/** Runs steps in the order in which `next` was called for them, whichever becomes ready first. */
class Ordered {
  #tail: { isReady: boolean; readonly step: () => void }[] = []

  next(step: () => void): () => void {
    const entry = { isReady: false, step }
    this.#tail.push(entry)
    return () => {
      entry.isReady = true
      while (this.#tail[0]?.isReady === true) this.#tail.shift()?.step()
    }
  }
}

function failure(kind: RequestFailureKind, message: string): RequestFailure {
  return new RequestFailure(kind, message, { written: false })
}

function fail(exchange: Exchange, kind: RequestFailureKind, message: string): void {
  exchange.timer?.cancel()
  exchange.reject(new RequestFailure(kind, message, { written: exchange.written }))
}

interface Adapted {
  readonly request: ServedRequest
  readonly adapt: (response: ServedResponse) => unknown
}

/** Completes the library's requests by what it never varies (`acks`, isolation level, one topic), and shortens the answers likewise. */
function adapted(request: ApiRequest<ApiName>): Adapted {
  if (request.api === 'Produce') {
    const topics = request.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition, batch }) => ({ partition, batch: detached(batch) })),
    }))
    return asItIs({ acks: -1, ...request, topics })
  }
  if (request.api === 'Fetch') {
    const { api, topic, partitions, partitionMaxBytes, maxWaitMs, minBytes, maxBytes } = request
    const named = partitions.map((partition) => ({ maxBytes: partitionMaxBytes, ...partition }))
    return {
      request: { api, maxWaitMs, minBytes, maxBytes, isolation: 0, topics: [{ topic, partitions: named }] },
      adapt: (response) => {
        const { errorCode, topics } = response as ServedResponse<'Fetch'>
        const shown = topics[0]?.partitions.map(({ lastStableOffset, abortedTransactions, ...known }) =>
          request.skipsMarkers === true ? { ...known, batches: known.batches.map(withSize) } : known,
        )
        return { errorCode, partitions: shown ?? [] }
      },
    }
  }
  if (request.api === 'FetchCommitted') {
    const { topics, partitionMaxBytes, maxWaitMs, minBytes, maxBytes } = request
    const named = ofEachPartition(topics, (partition) => ({ maxBytes: partitionMaxBytes, ...partition }))
    return {
      request: { api: 'Fetch', maxWaitMs, minBytes, maxBytes, isolation: 1, topics: named },
      adapt: (response) => {
        const { errorCode, topics } = response as ServedResponse<'Fetch'>
        return {
          errorCode,
          topics: ofEachPartition(topics, (read) => ({ ...read, batches: read.batches.map(encoded) })),
        }
      },
    }
  }
  if (request.api === 'OffsetFetch') {
    const { topics, ...rest } = request
    return {
      request: rest,
      adapt: (response) => offsetsOfPartitions(response as ServedResponse<'OffsetFetch'>, topics, true),
    }
  }
  if (request.api === 'ListGroups') {
    // Every group in memory is a classic one, and so of no type that the client asks for.
    return { request: { api: 'ListGroups' }, adapt: (response) => ({ ...response, groups: [] }) }
  }
  if (request.api === 'ListOffsets') {
    const { api, isolation = 0, topic } = request
    // This cluster has no tiered storage.
    const partitions = request.partitions.map(({ at, ...partition }) => ({
      ...partition,
      at: at === 'earliest-local' ? ('earliest' as const) : at,
    }))
    return {
      request: { api, isolation, topics: [{ topic, partitions }] },
      adapt: (response) => {
        const { topics } = response as ServedResponse<'ListOffsets'>
        return { partitions: topics[0]?.partitions.map(({ timestamp, ...known }) => known) ?? [] }
      },
    }
  }
  return asItIs(request as ServedRequest)
}

/** The client uses the memory of encoded records again, and a request here may be served or looked at much later. The spread reads them back. */
function detached({ encoded: _, ...batch }: ProducedBatch): ProducedBatch {
  return batch
}

function asItIs(request: ServedRequest): Adapted {
  return { request, adapt: (response) => response }
}

function withSize(batch: StoredBatch): FetchedBatch {
  return { ...batch, bytes: batch.control === undefined ? bytesOf(batch) : shortestMarkerBytes }
}

function encoded(batch: StoredBatch): EncodedBatch {
  const bytes = bytesOf(batch)
  const recordCount = batch.records.length
  return { ...batch, recordCount, bytes, decode: async () => ({ records: copiedRecords(batch), bytes }) }
}

/** Copies each record when it is asked for, so that a reader that changes a message does not change the log. */
function copiedRecords(batch: StoredBatch): IterableIterator<DecodedRecord> {
  const copy = (field: Uint8Array | null): Buffer | null => field && Buffer.from(field)
  let index = 0
  // Not a generator, which would end when a `for` loop is left.
  return {
    [Symbol.iterator]() {
      return this
    },
    next() {
      const record = batch.records[index++]
      if (record === undefined) return { done: true, value: undefined }
      const value = {
        offset: record.offset,
        timestamp: batch.logAppendTime ? batch.maxTimestamp : record.timestamp,
        key: copy(record.key),
        value: copy(record.value),
        headers: record.headers.map(([name, content]) => [name, copy(content)] as const),
      }
      return { done: false, value }
    },
  }
}
