/**
 * A cluster connection that refuses requests once it is closed, so that no flow outlives its client: `CLOSED` is never
 * repeated.
 *
 * It also reports which requests got a response, and how soon. It must not repeat or change a request.
 */
import { coordinationError } from '../base/errors.js'
import type { Node } from '../kafka/requests/api-table.js'
import { type ChannelName, type ClusterConnection, RequestFailure } from '../kafka/requests/connection.js'
import type { ResponseTimes } from '../kafka/requests/response-times.js'

/** Each method is called before the request settles. */
export interface RequestObserver {
  /** A broker that gets the requests for a seed, on the channel `probe`. */
  inPlaceOfSeed(): Node | undefined
  sent(to: Node | 'seed', channel: ChannelName, api: string): void
  responded(by: Node | 'seed', clusterId: string | null): void
  /** The broker cannot be reached or did not respond in time. */
  silent(broker: Node | 'seed', failure: RequestFailure, channel: ChannelName): void
}

export function closableConnection(
  cluster: ClusterConnection,
  observer: RequestObserver,
  times: ResponseTimes,
): ClusterConnection {
  let isClosed = false
  let hasResponse = false
  cluster.timeDials?.(() => times.timeDial())
  return {
    responseMs: () => times.responseMs,
    request(given, givenChannel, request, options) {
      if (isClosed) return Promise.reject(coordinationError('CLOSED', 'The client is closed; create a new one', {}))
      const node = given === 'seed' ? (observer.inPlaceOfSeed() ?? given) : given
      const channel = node === given ? givenChannel : 'probe'
      // A listed address may be dead or in another cluster, so it must not count as a broker.
      const watcher = node === 'seed' || node.id >= 0 ? observer : undefined
      watcher?.sent(node, channel, request.api)
      // A broker holds a Fetch on purpose, so its time says nothing.
      const endTiming = node === 'seed' ? times.timeLookup() : request.api === 'Fetch' ? undefined : times.timeOther()
      return cluster.request(node, channel, request, options).then(
        (response) => {
          hasResponse = true
          endTiming?.(true)
          observer.responded(watcher ? node : 'seed', 'clusterId' in response ? response.clusterId : null)
          return response
        },
        (error: unknown) => {
          endTiming?.(false)
          if (!(error instanceof RequestFailure)) throw error
          // A listener that requires SASL accepts the connection of a client without it, and closes it at the first
          // request.
          const isShutOut = error.kind === 'closed' && !hasResponse && !isClosed
          if (isShutOut || error.kind === 'timeout' || error.kind === 'unreachable')
            watcher?.silent(node, error, channel)
          throw error
        },
      )
    },
    dialAhead: (node, channel, options) => cluster.dialAhead?.(node, channel, options),
    expect: (batches) => cluster.expect?.(batches),
    compressedBytes: async (batch) => await cluster.compressedBytes?.(batch),
    hurry: (node, channel) => cluster.hurry?.(node, channel),
    resting: (endRest) => cluster.resting?.(endRest),
    missingCodec: async (compressionType) => await cluster.missingCodec?.(compressionType),
    listed: async () => (await cluster.listed?.()) ?? [],
    reset: (node, channel) => cluster.reset(node, channel),
    leaveSeed: () => cluster.leaveSeed(),
    close() {
      isClosed = true
      cluster.close()
    },
  }
}
