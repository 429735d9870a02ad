/**
 * Sockets to a cluster in memory that wait on its virtual clock. Unlike with `MemoryLink`, a client runs its real dials,
 * log-ins and frames. As on a broker, the requests of one connection take their time one after the other.
 */
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import type { Kafka, SASLOptions } from 'kafkajs'
import { sleep } from '../../../src/base/runtime.js'
import { converse } from '../../../src/testing/dev-broker/conversation.js'
import { servedApis } from '../../../src/testing/dev-broker/served-apis.js'
import { logInResponse } from '../../support/frame-log-ins.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { silentLogger } from '../../support/logger.js'
import { clock, cluster } from '../../support/memory.js'
import { apiName, FrameSplitter, framed, WireWriter } from '../../support/wire.js'
import { versionsResponse } from './scripted-broker.js'

/** How long a request takes. Infinity is silence. */
export type Delay = (request: { readonly nodeId: number; readonly api: string | undefined }) => number

const [saslHandshake, saslAuthenticate] = [17, 36]

/** A mechanism with as many steps as SCRAM. */
const sasl = {
  mechanism: 'two-steps',
  authenticationProvider: ({ saslAuthenticate: send }: { saslAuthenticate: (step: object) => Promise<unknown> }) => ({
    async authenticate() {
      for (let step = 0; step < 2; step++) await send({ request: { encode: () => Buffer.alloc(4) } })
    },
  }),
} as unknown as SASLOptions

export interface Dials {
  /** The entries at the head of the list. A `silent` one accepts connections, and an `unreachable` one does not. */
  readonly dead?: readonly ('silent' | 'unreachable' | 'refused')[]
  /** The broker that refuses the password. */
  readonly refusing?: number
  readonly onDial?: (port: number, socket: Socket) => void
  readonly hasSasl?: boolean
  /** The time of the TCP and TLS handshakes. */
  readonly connectMs?: number
}

export function virtualKafka(
  delayOf: Delay,
  { hasSasl = false, connectMs = 1, dead = [], refusing, onDial }: Dials = {},
): Kafka {
  const brokers = [...dead.map((host) => `${host}:1`), ...cluster.nodes.map(({ id }) => `broker:${id}`)]
  return kafkaAt(brokers, {
    connectionTimeout: 10_000,
    ...(hasSasl && { sasl }),
    socketFactory: ({ host, port, onConnect }) => {
      const socket = socketTo(port, host === 'broker' ? delayOf : () => Number.POSITIVE_INFINITY, port === refusing)
      if (host === 'refused') clock.setTimer(1, () => socket.destroy(new Error('connect ECONNREFUSED')))
      else if (host !== 'unreachable') clock.setTimer(connectMs, onConnect)
      onDial?.(port, socket)
      return socket
    },
  })
}

function socketTo(nodeId: number, delayOf: Delay, refusesLogIn: boolean): Socket {
  const frames = new FrameSplitter()
  let served = Promise.resolve()
  const serve = async (frame: Buffer): Promise<void> => {
    const ms = delayOf({ nodeId, api: apiName(frame.readInt16BE(0)) })
    await (Number.isFinite(ms) ? sleep(clock, ms) : new Promise(() => {}))
    const body = greetingOf(frame, refusesLogIn)
    if (body === undefined) broker.push(framed(frame))
    else client.push(framed(Buffer.concat([frame.subarray(4, 8), body])))
  }
  const client: Duplex = new Duplex({
    read() {},
    write(chunk: Buffer, _, done) {
      for (const frame of frames.push(Buffer.from(chunk))) served = served.then(() => serve(frame))
      done()
    },
  })
  const broker: Duplex = new Duplex({
    read() {},
    write(chunk: Buffer, _, done) {
      client.push(chunk)
      done()
    },
  })
  client.on('close', () => broker.push(null))
  void converse(broker as Socket, {
    nodeId,
    cluster,
    log: silentLogger,
    advertised: ({ id }) => ({ id, host: 'broker', port: id }),
  })
  return Object.assign(client, { setNoDelay() {}, unref() {} }) as unknown as Socket
}

/** The responses of a dial. The dev broker has no SASL. */
function greetingOf(frame: Buffer, refusesLogIn: boolean): Buffer | undefined {
  const [apiKey, version] = [frame.readInt16BE(0), frame.readInt16BE(2)]
  if (apiKey === saslAuthenticate) return logInResponse(refusesLogIn ? 'Invalid password' : undefined)
  if (apiKey === saslHandshake) return new WireWriter().int16(0).int32(1).string('TWO-STEPS').toBuffer()
  if (apiName(apiKey) !== 'ApiVersions' || version > 2) return undefined
  const ranges = servedApis.map((api) => [api.apiKey, api.minVersion, api.maxVersion] as const)
  return versionsResponse([...ranges, [saslHandshake, 0, 1], [saslAuthenticate, 0, 1]])
}
