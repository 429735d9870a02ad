/**
 * `ClusterConnection` on kafkajs: finds the channel for each request, and opens it at first use.
 *
 * `channel.ts` keeps the deadlines and `link.ts` the socket. The user's `Kafka` lends its configuration and nothing else: its own
 * connections and cluster metadata are not touched.
 */
import { entryOf } from '../../base/maps.js'
import { type Instant, instantOf, longestSince, type Runtime } from '../../base/runtime.js'
import type { ApiName, ApiRequest, ApiResponse, Node } from '../requests/api-table.js'
import {
  type ChannelName,
  type ClusterConnection,
  RequestFailure,
  type RequestOptions,
} from '../requests/connection.js'
import type { Decoders, MissingCodec, ProducedBatch } from '../requests/record-types.js'
import { bytesOfBatch, compressBatches, encodeAhead } from './bytes/compression.js'
import { missingCodec } from './bytes/decompression.js'
import { decompressBatches, needsDecompressing } from './bytes/record-batch.js'
import { Channel, type LogIns, type OnThrottled } from './channel.js'
import { kafkajsConfigOf } from './kafka-settings.js'
import { brokerPoolOf, isSettings, type KafkajsBrokerPool } from './kafkajs-internals.js'
import type { Destination } from './link.js'
import { type DebugLog, ownBrokerPool } from './own-kafkajs.js'
import type { ApiCodec } from './protocol/codec.js'
import { codecs } from './protocol/codecs.js'
import { nextSeedBroker, withEscapedIPv6 } from './seed-broker.js'

/** For the channels that are used rarely, and for all `work` sockets of a broker but the first. */
const idleCloseMs = 60_000
/** A client without any traffic for so long was paused or unused, and a proxy may have forgotten its connections. */
const longPauseMs = 60_000
/** A broker handles one request of a socket at a time, also while it waits for replicas. So busy roles get several. */
const mostWorkSockets = 16

/**
 * Sends requests with the sockets, TLS, SASL and brokers of the option `kafka`. Opens nothing until the first request.
 *
 * Throws `CONFIG` or `UNSUPPORTED` when `kafka` is neither valid settings nor a kafkajs 2.2 `Kafka`.
 */
export function openKafkaConnection(options: {
  readonly kafka: unknown
  readonly runtime: Runtime
  readonly onThrottled?: OnThrottled
  readonly decoders?: Decoders
  /** Gets the log of the kafkajs client that is made for settings. */
  readonly debug?: DebugLog
}): ClusterConnection {
  const { kafka, runtime, decoders = {}, onThrottled = () => undefined, debug = () => undefined } = options
  const brokers = isSettings(kafka)
    ? ownBrokerPool(withEscapedIPv6(kafkajsConfigOf(kafka)), debug)
    : brokerPoolOf(kafka)
  return new KafkaConnection(brokers, runtime, onThrottled, decoders)
}

/** Only `work` has more than one. */
type Sockets = [Channel, ...Channel[]]

class KafkaConnection implements ClusterConnection {
  readonly #brokers: KafkajsBrokerPool
  readonly #runtime: Runtime
  readonly #onThrottled: OnThrottled
  readonly #decoders: Decoders
  readonly #channels = new Map<string, Sockets>()
  /** Channels that `leaveSeed` replaced and that still have requests in flight. */
  readonly #left = new Set<Channel>()
  readonly #logIns: LogIns = { accepted: new Set(), answered: false }
  #closed = false
  #lastTrafficAt: Instant | undefined

  constructor(brokers: KafkajsBrokerPool, runtime: Runtime, onThrottled: OnThrottled, decoders: Decoders) {
    this.#decoders = decoders
    this.#brokers = brokers
    this.#runtime = runtime
    this.#onThrottled = onThrottled
  }

  request<A extends ApiName>(
    node: Node | 'seed',
    channel: ChannelName,
    request: ApiRequest<A> & { readonly api: A },
    options: RequestOptions,
  ): Promise<ApiResponse<A>> {
    if (this.#closed) {
      const message = `${request.api} was not sent: the client was closed`
      return Promise.reject(new RequestFailure('closed', message, { written: false }))
    }
    const compressing = compressionOf(request)
    if (compressing !== undefined) return compressing.then(() => this.request<A>(node, channel, request, options))
    const answer = this.#socketFor(node, channel, request).request(codecOf<A>(request), request, options)
    if (request.api === 'Fetch') {
      const fetched = answer as Promise<ApiResponse<'Fetch'>>
      return fetched.then((response) => withRecords(response, this.#decoders)) as Promise<ApiResponse<A>>
    }
    const asked: ApiRequest<ApiName> = request
    if (asked.api !== 'FindCoordinators') return answer
    return answer.catch((error: unknown) => {
      if (!(error instanceof RequestFailure) || error.kind !== 'unsupported') throw error
      const found = findCoordinatorsByKey(asked, (one) => this.request<'FindCoordinator'>(node, channel, one, options))
      return found as Promise<ApiResponse<A>>
    })
  }

  dialAhead(node: Node, channel: ChannelName, { expiresAt }: RequestOptions): void {
    const forMs = Math.min(expiresAt - this.#runtime.monotonicNow(), idleCloseMs)
    if (!this.#closed && forMs > 0) this.#socketFor(node, channel).dialAhead(forMs)
  }

  missingCodec(compressionType: string): Promise<MissingCodec | undefined> {
    return missingCodec(compressionType, this.#decoders)
  }

  expect(batches: readonly ProducedBatch[]): void {
    for (const batch of batches) encodeAhead(batch)
  }

  async compressedBytes(batch: ProducedBatch): Promise<number> {
    await compressBatches([batch])
    return bytesOfBatch(batch).length
  }

  /** kafkajs hides its list, and hands out the entries in a circle. Going round twice gets past repeated entries. */
  async listed(): Promise<readonly Node[]> {
    const found = new Map<string, Node>()
    for (let turn = 0; turn < Math.min(2 * found.size + 4, 200); turn++) {
      const { host, port } = await nextSeedBroker(this.#brokers)
      found.set(`${host} ${port}`, { id: -1, host, port })
    }
    return [...found.values()]
  }

  reset(node: Node, channel: ChannelName): void {
    for (const socket of this.#channels.get(keyOf(node, channel)) ?? [])
      socket.reset('closed', `the client closed its connection '${channel}' to broker ${node.id}`)
  }

  leaveSeed(): void {
    const key = keyOf('seed', 'work')
    const channel = this.#channels.get(key)?.[0]
    // A slow dial is no reason to begin another one: `connectionTimeout` limits it.
    if (channel === undefined || !channel.isConnected) return
    this.#channels.delete(key)
    this.#left.add(channel)
    channel.closeWhenIdle(() => this.#left.delete(channel))
  }

  close(): void {
    this.#closed = true
    for (const channel of [...this.#channels.values(), ...this.#left].flat()) {
      channel.reset('closed', 'the client was closed')
    }
    this.#channels.clear()
  }

  #noteTraffic(): void {
    const last = this.#lastTrafficAt
    this.#lastTrafficAt = instantOf(this.#runtime)
    if (last !== undefined && longestSince(this.#runtime, last) > longPauseMs) this.#dropIdleLinks()
  }

  /** A proxy that forgets connections sends no reset. Each of them would cost a timeout, and a new one costs only a dial. */
  #dropIdleLinks(): void {
    for (const channel of [...this.#channels.values()].flat()) channel.dropIfIdle()
  }

  /** An id keeps its socket, and so its order, while it has a request there. No request waits for a further dial. */
  #socketFor(destination: Destination, name: ChannelName, request?: ApiRequest<ApiName>): Channel {
    const sockets = entryOf(this.#channels, keyOf(destination, name), (): Sockets => [this.#create(destination, name)])
    const id = name === 'work' && request !== undefined && 'transactionalId' in request ? request.transactionalId : null
    let best = sockets[0]
    if (id === null) return best
    for (const socket of sockets) {
      if (socket.pending.has(id)) return socket
      if (socket.isConnected && socket.pending.size < best.pending.size) best = socket
    }
    if (best.pending.size === 0 || !best.isConnected) return best
    const isAllOpen = sockets.every((socket) => socket.isConnected)
    if (isAllOpen && sockets.length < mostWorkSockets) sockets.push(this.#create(destination, name, true))
    sockets.find((socket) => !socket.isConnected)?.dialAhead(idleCloseMs)
    return best
  }

  #create(destination: Destination, name: ChannelName, isFurther = false): Channel {
    return new Channel({
      brokers: this.#brokers,
      runtime: this.#runtime,
      destination,
      name,
      idleCloseMs: isFurther || name === 'mint' || name === 'clock' ? idleCloseMs : undefined,
      logIns: this.#logIns,
      onThrottled: this.#onThrottled,
      onTraffic: () => this.#noteTraffic(),
      onSilence: () => this.#dropIdleLinks(),
    })
  }
}

/** The address belongs to the key: a broker that moved gets new channels, and those to its old address break by themselves. */
function keyOf(destination: Destination, channel: ChannelName): string {
  if (destination === 'seed') return `seed ${channel}`
  return `${destination.id} ${destination.host} ${destination.port} ${channel}`
}

/** What has to be waited for before the request can be written: its batches are compressed beside the event loop. */
function compressionOf(request: ApiRequest<ApiName>): Promise<unknown> | undefined {
  if (request.api !== 'Produce') return undefined
  return compressBatches(request.topics.flatMap(({ partitions }) => partitions.map(({ batch }) => batch)))
}

/** A server may compress the library's own topics anew, whatever their producers and their settings say. */
async function withRecords(response: ApiResponse<'Fetch'>, decoders: Decoders): Promise<ApiResponse<'Fetch'>> {
  if (!response.partitions.some(({ batches }) => batches.some(needsDecompressing))) return response
  const decompressed = { bytes: 0 }
  const partitions = []
  for (const partition of response.partitions) {
    partitions.push({ ...partition, batches: await decompressBatches(partition.batches, decoders, decompressed) })
  }
  return { ...response, partitions }
}

/** The request's `api` is its name, which the type system cannot follow through the table. */
function codecOf<A extends ApiName>(request: { readonly api: ApiName }): ApiCodec<A> {
  return codecs[request.api] as unknown as ApiCodec<A>
}

/**
 * `FindCoordinators` for a broker that takes only one key in a request. Asks for all keys at once.
 * Keys without an answer are left out, so that the next try asks for fewer. Rejects if none has one.
 */
async function findCoordinatorsByKey(
  { keyType, keys }: ApiRequest<'FindCoordinators'>,
  ask: (request: ApiRequest<'FindCoordinator'>) => Promise<ApiResponse<'FindCoordinator'>>,
): Promise<ApiResponse<'FindCoordinators'>> {
  const outcomes = await Promise.allSettled(
    keys.map(async (key) => {
      const { errorCode, node } = await ask({ api: 'FindCoordinator', keyType, key })
      return { key, errorCode, node }
    }),
  )
  const coordinators = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []))
  const [first] = outcomes
  if (coordinators.length === 0 && first?.status === 'rejected') throw first.reason
  return { coordinators }
}
