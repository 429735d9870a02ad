/** A relay as people write it by habit: its listener does not await `send`, and the first error ends its function. */
import { connect } from 'node:net'
import { createInterface } from 'node:readline'
import { type ClientOptions, CoordinationClient, gracefulShutdown, type Leadership } from '../../../src/index.js'

export interface ListenerTask {
  readonly kafka: ClientOptions['kafka']
  readonly role: string
  /** The source gets a line with the cursor, and then sends the number of each later event as a line. */
  readonly sourcePort: number
  readonly usualTopic: string
  /** Gets every tenth event. */
  readonly rareTopic: string
}

const { kafka, role, sourcePort, usualTopic, rareTopic }: ListenerTask = JSON.parse(process.argv[2] ?? '')
const say = (event: string, fields: object): void => console.log(JSON.stringify({ event, ...fields }))

async function relay(leadership: Leadership): Promise<void> {
  const cursor = (await leadership.lastNote())?.text ?? '0'
  const socket = connect(sourcePort, '127.0.0.1')
  socket.write(`${cursor}\n`)
  try {
    await new Promise((_, reject) => {
      leadership.signal.throwIfAborted()
      leadership.signal.addEventListener('abort', () => reject(leadership.signal.reason))
      createInterface({ input: socket })
        .on('error', reject)
        .on('line', (value) => {
          const topic = Number(value) % 10 === 0 ? rareTopic : usualTopic
          leadership.send({ topic, messages: [{ value }] }, { note: value }).catch(reject)
        })
    })
  } catch (error) {
    say('failed', { error: String(error) })
    throw error
  } finally {
    socket.destroy()
  }
}

const client = new CoordinationClient({ kafka })
gracefulShutdown({ client })
say('ready', { memberId: client.memberId })
await client.lead(role, relay, { onError: 'retry' })
