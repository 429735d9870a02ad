/** A replica with one slow handler, written as users write it, with default batches. It stops gracefully at SIGTERM. */
import { setTimeout as delay } from 'node:timers/promises'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient, gracefulShutdown, type Leadership } from '../../../src/index.js'
import { seededRandom } from '../../../src/testing/seeded-random.js'

export interface SlowHandlerSettings {
  readonly brokers: readonly string[]
  readonly handler: 'calls' | 'bulk' | 'job' | 'tenants' | 'trial'
  /** Of the input topic, the group, and the role or fleet. The output topic has the suffix `.out`. */
  readonly name: string
  readonly seed: number
}

const { brokers, handler, name, seed }: SlowHandlerSettings = JSON.parse(process.argv[2] ?? '')
const client = new CoordinationClient({ kafka: { brokers: [...brokers] } })
gracefulShutdown({ client })

const random = seededRandom(seed)
const group = { groupId: name, from: 'earliest' } as const
const say = (event: string, count = 1): void => console.log(JSON.stringify({ event, count, at: Date.now() }))
const copyOf = (messages: readonly { readonly value: Buffer | null }[]) => ({
  topic: `${name}.out`,
  messages: messages.map(({ value }) => ({ value })),
})

async function callApi(): Promise<void> {
  say('call')
  await delay(200)
  if (random() < 0.01) throw new Error('The API has responded with 503')
}

async function writeInBulk(leadership: Leadership): Promise<void> {
  let ms = 50
  for await (const { messages, offsets } of leadership.read(name, group)) {
    await delay(ms)
    ms = 5_000
    await leadership.send(copyOf(messages), { offsets })
    say('committed', messages.length)
  }
}

async function takeOneBatch(leadership: Leadership): Promise<void> {
  say('run')
  for await (const { messages, offsets } of leadership.read(name, { ...group, until: 'end' })) {
    await leadership.send(copyOf(messages), { offsets })
    say('committed', messages.length)
    break
  }
}

if (handler === 'bulk') await client.lead(name, writeInBulk, { onError: 'retry' })
else if (handler === 'job') await client.schedule(name, '*/5 * * * * *', takeOneBatch)
else {
  await new Fleet({ client, name }).lead('orders', 1, async (shard) => {
    for await (const { messages, offsets } of shard.read(name, group)) {
      say('batch', messages.length)
      if (handler === 'calls') for (const _ of messages) await callApi()
      else if (handler === 'trial') await delay(200 * messages.length)
      else await delay(1_000 * new Set(messages.map(() => Math.floor(8 * random()))).size)
      await shard.send(copyOf(messages), { offsets })
      say('committed', messages.length)
    }
  })
}
