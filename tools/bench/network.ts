/**
 * A program that stands between one client and the brokers, and makes each round trip take longer.
 *
 * A request waits for the whole time, and its response passes at once. So the large responses need no timers or queues,
 * and cost the proxy little.
 */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { type Address, advertisesAddresses, redirectAddresses } from '../../test/support/frame-addresses.js'
import { FrameSplitter, framed, parseAddress, responseBodyOffset } from '../../test/support/wire.js'
import { obey } from './remote.js'

interface Request {
  readonly apiKey: number
  readonly apiVersion: number
}

const { roundTripMs }: { readonly roundTripMs: number } = JSON.parse(process.argv[2] ?? '')
const host = '127.0.0.1'
/** Node.js would read 64 kB at a time. */
const readBytes = 1024 * 1024
const neverSet = new Int32Array(new SharedArrayBuffer(4))
/** By the address of the broker. */
const listeners = new Map<string, Promise<Address>>()

function listenerFor(broker: Address): Promise<Address> {
  const name = `${broker.host}:${broker.port}`
  const listener = listeners.get(name) ?? listen(broker)
  listeners.set(name, listener)
  return listener
}

async function listen(broker: Address): Promise<Address> {
  const server = createServer({ noDelay: true }, (client) => relay(client, broker))
  await once(server.listen(0, host), 'listening')
  return { host, port: (server.address() as AddressInfo).port }
}

/** Passes the bytes of a response on as they come. Only one that names brokers is held until it is whole. */
function relay(client: Socket, address: Address): void {
  const awaited: Request[] = []
  // The response that is passing: its chunks if they are held back, and how many of its bytes are still to come.
  let [held, left] = [[] as Buffer[], 0]
  // A response with addresses is written late, and those behind it must wait. `late` counts the writes that wait.
  let [written, late] = [Promise.resolve(), 0]
  const writeLate = (bytes: Buffer | Promise<Buffer>): void => {
    late += 1
    written = written.then(async () => {
      client.write(await bytes)
      late -= 1
    })
  }
  // The start of a response's size, if a chunk ended within it.
  let rest: Buffer = Buffer.alloc(0)
  const pass = (received: Buffer): void => {
    let chunk = rest.length === 0 ? received : Buffer.concat([rest, received])
    while (chunk.length >= (left === 0 ? 4 : 1)) {
      if (left === 0) left = 4 + chunk.readInt32BE(0)
      const part = chunk.subarray(0, left)
      chunk = chunk.subarray(part.length)
      left -= part.length
      const request = left === 0 ? awaited.shift() : awaited[0]
      if (request === undefined || !advertisesAddresses(request.apiKey)) {
        if (late === 0) client.write(part)
        else writeLate(part)
        continue
      }
      held.push(part)
      if (left > 0) continue
      const frame = Buffer.concat(held).subarray(4)
      held = []
      writeLate(redirected(request, frame))
    }
    rest = chunk
  }
  // The buffer of the next read. Fresh memory is slow, so it is replaced only while a part of it still waits.
  let room = Buffer.allocUnsafe(readBytes)
  const onread = {
    buffer(): Buffer {
      if (client.writableLength + held.length + rest.length + late > 0) room = Buffer.allocUnsafe(readBytes)
      return room
    },
    callback(bytes: number, buffer: Uint8Array): boolean {
      pass(Buffer.from(buffer.buffer, buffer.byteOffset, bytes))
      return true
    },
  }
  const broker = connect({ ...address, noDelay: true, onread })
  const requests = new FrameSplitter()
  client.on('data', (chunk: Buffer) => {
    for (const frame of requests.push(chunk)) {
      awaited.push({ apiKey: frame.readInt16BE(0), apiVersion: frame.readInt16BE(2) })
      afterRoundTrip(() => broker.write(framed(frame)))
    }
  })
  // `close` follows each error.
  client.on('error', () => {}).once('close', () => broker.destroy())
  broker.on('error', () => {}).once('close', () => client.destroy())
}

/** A timer can be a millisecond late, so the thread sleeps through the last one. */
function afterRoundTrip(step: () => void): void {
  const dueAt = performance.now() + roundTripMs
  setTimeout(() => {
    Atomics.wait(neverSet, 0, 0, dueAt - performance.now())
    step()
  }, roundTripMs - 1)
}

/** The response with the proxy's addresses in place of the brokers'. */
async function redirected({ apiKey, apiVersion }: Request, frame: Buffer): Promise<Buffer> {
  const bodyAt = responseBodyOffset(apiKey, apiVersion, frame)
  const body = await redirectAddresses(apiKey, apiVersion, frame.subarray(bodyAt), listenerFor)
  return framed(Buffer.concat([frame.subarray(0, bodyAt), body]))
}

const commands = {
  /** The addresses at which the client reaches these brokers. */
  async addressesOf(brokers: readonly string[]): Promise<readonly string[]> {
    const found = await Promise.all(brokers.map((broker) => listenerFor(parseAddress(broker))))
    return found.map(({ port }) => `${host}:${port}`)
  },
}

export type Network = typeof commands

await obey(commands)
