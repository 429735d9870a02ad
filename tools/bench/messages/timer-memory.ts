/** The memory that a member needs for each pending timer. */
import { messageIdOf } from '../../../src/format/fleet/message.js'
import type { EntityName } from '../../../src/format/fleet/names.js'
import { encodeTimers, timerIdBytes, timersKey } from '../../../src/format/fleet/timers.js'
import { keyPartition } from '../../../src/format/partition.js'
import { accountName, defaultStage, shrunk, stateTopicOf } from '../durable/accounts.js'
import type { Bench, Measure, Subject } from '../measure.js'
import { Remote } from '../remote.js'
import { bankOn } from './bank.js'
import type { Commands } from './member.js'

const million = 1_000_000
const perSend = 5_000
const warmUpMessages = 10_000
/** Fewer timers take less memory than the heap varies by itself, so a sample could be negative. */
const leastTimers = 10_000
const afterMs = 86_400_000
const body = { amount: 1 }

/** Each timer is a delayed message to a new account of its own. */
async function bytesOfTimer(bench: Bench, timers: number): Promise<number> {
  const stage = await defaultStage(bench, 'partition')
  await using pod = new Remote<Commands>('messages/member', stage)
  const [bank] = await Promise.all([bankOn(stage), pod.ask('join')])
  await using client = bank.client
  const sender = await client.acquire('sender')
  const send = async (count: number, nameOf: (index: number) => string, options = { afterMs: 0 }): Promise<void> => {
    for (let from = 0; from < count; from += perSend) {
      const messageTo = (_: unknown, index: number) => bank.fleet.message(nameOf(from + index), body, options)
      await sender.send(Array.from({ length: Math.min(perSend, count - from) }, messageTo))
    }
  }
  await send(shrunk(bench, warmUpMessages), (index) => `warm-${index}`)
  await pod.ask('warmUp', shrunk(bench, warmUpMessages))
  const before = await pod.ask('weigh')
  await send(timers, accountName, { afterMs })
  await pod.ask('index', timers)
  const bytes = ((await pod.ask('weigh')) - before) / timers
  await pod.ask('close')
  return bytes
}

/** Another process writes the records, so that the member holds nothing but its index and its cache. */
async function bytesOfNamedTimer(bench: Bench, timers: number, cacheBytes?: number): Promise<number> {
  const stage = { ...(await defaultStage(bench, 'partition')), ...(cacheBytes !== undefined && { cacheBytes }) }
  await using pod = new Remote<Commands>('messages/member', stage)
  const [bank] = await Promise.all([bankOn(stage), pod.ask('join')])
  await using client = bank.client
  const writer = await client.acquire('writer')
  const write = async (count: number, recordOf: (entity: EntityName) => { key: string; value: string }) => {
    for (let from = 0; from < count; from += perSend) {
      const messages = Array.from({ length: Math.min(perSend, count - from) }, (_, index) => {
        const entity = accountName(from + index) as EntityName
        return { ...recordOf(entity), partition: keyPartition(Buffer.from(entity), stage.partitions) }
      })
      await writer.send({ topic: stateTopicOf(stage), messages })
    }
  }
  const timersOf = (entity: EntityName): { key: string; value: string } => {
    const id = messageIdOf(crypto.getRandomValues(new Uint8Array(timerIdBytes)))
    const timer = { dueAt: Date.now() + afterMs, name: 'silent', id, body: JSON.stringify(body) }
    return { key: timersKey(entity), value: encodeTimers([timer]) }
  }
  // These first timers show that the member has read the states in all partitions.
  const first = Math.min(1_000, timers)
  await write(timers, (key) => ({ key, value: '{"balance":0}' }))
  await write(first, timersOf)
  await pod.ask('index', first)
  const before = await pod.ask('weigh')
  await write(timers, timersOf)
  await pod.ask('index', timers)
  const bytes = ((await pod.ask('weigh')) - before) / Math.max(1, timers - first)
  await pod.ask('close')
  return bytes
}

function rowOf(name: string, weigh: (bench: Bench) => Promise<number>): Subject {
  return {
    name: `mandate, ${name}`,
    usesLibrary: true,
    open: async (bench) => ({ round: async () => [await weigh(bench)], close: async () => {} }),
  }
}

const inBytes = { unit: 'bytes', better: 'lower', rounds: 1 } as const

export const timerMemoryMeasures: readonly Measure[] = [
  {
    name: 'message-pending-memory',
    title: 'Heap and buffers in use for each pending timer',
    ...inBytes,
    subjects: [million / 10, million].map((timers) =>
      rowOf(`${timers.toLocaleString('en')} timers`, (bench) =>
        bytesOfTimer(bench, Math.max(leastTimers, shrunk(bench, timers))),
      ),
    ),
  },
  {
    name: 'timer-memory',
    title: 'Heap and buffers in use for each pending named timer, one for each account',
    ...inBytes,
    subjects: [
      rowOf('1,000,000 named timers', (bench) => bytesOfNamedTimer(bench, shrunk(bench, million))),
      rowOf('1,000,000 named timers, cacheBytes: 0', (bench) => bytesOfNamedTimer(bench, shrunk(bench, million), 0)),
    ],
  },
]
