/** Every version of every request of the dev broker: from the bytes of a connection to a new cluster in memory, and back. */
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { converse } from '../../../src/testing/dev-broker/conversation.js'
import { servedApis } from '../../../src/testing/dev-broker/served-apis.js'
import { ManualClock, MemoryCluster } from '../../../src/testing/index.js'
import { apiKeys, encodeRequest, framed } from '../../support/wire.js'
import { cases } from '../../testing/dev-broker/version-cases.js'
import { BodyWriter } from '../../testing/dev-broker/versioned-wire.js'
import type { Decoder } from './fuzz.js'

/** Undefined where no response has come after a second: a request may ask for a longer wait. Throws why the connection was closed. */
async function responsesTo(bytes: Buffer): Promise<readonly Buffer[] | undefined> {
  const clock = new ManualClock()
  const cluster = new MemoryCluster({ runtime: clock, internalPartitions: 1 })
  cluster.createTopic('t', { partitions: 4 })
  const responses: Buffer[] = []
  const socket = new Duplex({
    read: () => {},
    write: (response, _, done) => {
      responses.push(response)
      done()
    },
  })
  socket.push(bytes)
  const reasons: string[] = []
  const log = { info: () => {}, warn: (_: object, reason: string) => void reasons.push(reason) }
  void converse(socket as Socket, { nodeId: 1, cluster, advertised: (node) => node, log })
  await clock.advance(1_000)
  if (reasons.length > 0) throw new Error(reasons.join())
  return responses.length > 0 ? responses : undefined
}

function requestOf(apiKey: number, version: number, write: (body: BodyWriter, version: number) => void): Buffer {
  const body = new BodyWriter(apiKey, version)
  write(body, version)
  return framed(encodeRequest(apiKey, version, 1, 'client', body.toBuffer()))
}

function topics(size: number): Buffer {
  const names = Array.from({ length: size / 20 }, (_, index) => String(index).padStart(18, 't'))
  return requestOf(apiKeys.Metadata, 1, (body) => body.array(names, (_, name) => body.string(name)))
}

export const decoders: readonly Decoder[] = servedApis.map(({ name, apiKey, minVersion, maxVersion }) => ({
  name: `request ${name}`,
  samples: cases
    .filter(({ api }) => api === name)
    .flatMap(({ request }) =>
      Array.from({ length: maxVersion - minVersion + 1 }, (_, index) => requestOf(apiKey, minVersion + index, request)),
    ),
  decode: responsesTo,
  // A Produce with acks 0 gets no response, so Kafka too reports its refusal by closing the connection.
  isOwnError: (error) => /closed: malformed: | is not served|acks 0 was refused with code/.test(String(error)),
  seal: (bytes) => framed(bytes.subarray(4)),
  // A cluster may have 100,000 partitions.
  limitBytes: name.startsWith('Create') ? 256 * 2 ** 20 : 0,
  share: 0.2,
  ...(name === 'Metadata' && { shapes: { topics } }),
}))
