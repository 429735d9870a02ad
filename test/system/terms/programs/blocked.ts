/** A leader that blocks its event loop, and throws from a timer. Its argument is a `Block` as JSON. */
import { setTimeout as delay, setImmediate as yieldToEventLoop } from 'node:timers/promises'
import { connect } from 'node:tls'
import { Kafka } from 'kafkajs'
import { CoordinationClient } from '../../../../src/index.js'

export interface Block {
  readonly kafka: { readonly brokers: string[]; readonly ca: string }
  readonly topic: string
  readonly role: string
  /** The block begins `afterMs` after a ping, or directly behind the bytes of a ping or of a renewal. */
  readonly begins: { readonly afterMs: number } | 'behind a ping' | 'behind a request'
  /** The blocks follow each other, with one timer between two. */
  readonly blocksMs: readonly number[]
}

const { kafka, topic, role, begins, blocksMs }: Block = JSON.parse(process.argv[2] ?? '')
const apiVersionsKey = 18
let onWrite: ((isPing: boolean) => void) | undefined

const client = new CoordinationClient({
  kafka: new Kafka({
    brokers: kafka.brokers,
    sasl: { mechanism: 'scram-sha-256', username: 'app', password: 'secret' },
    connectionTimeout: 30_000,
    socketFactory({ host, port, onConnect }) {
      const socket = connect({ host, port, ca: kafka.ca }, onConnect)
      const write = socket.write.bind(socket)
      let writes = 0
      socket.write = (bytes: Buffer) => {
        onWrite?.(writes > 0 && bytes.length > 6 && bytes.readInt16BE(4) === apiVersionsKey)
        writes += 1
        return write(bytes)
      }
      return socket
    },
  }),
  topic,
  exitNotice: true,
  leaseMs: 900_000,
})

function written(wanted: 'ping' | 'request'): Promise<void> {
  return new Promise((resolve) => {
    onWrite = (isPing) => isPing === (wanted === 'ping') && resolve()
  })
}

const leadership = await client.acquire(role)
console.log(JSON.stringify({ event: 'leading', term: String(leadership.term) }))
// The first ping shows that the notice's socket is open.
await written('ping')
if (typeof begins === 'object') await delay(begins.afterMs)
if (begins === 'behind a request') {
  await delay(1_000)
  const sent = written('request')
  leadership.renew().catch(() => undefined)
  await sent
}
for (const ms of blocksMs) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
  // On a busy machine the timer alone can fire in the ping's own tick, in which Node.js sends no second TLS write.
  if (begins === 'behind a ping') await yieldToEventLoop()
  await delay(0)
}
throw new Error('deadly exception')
