/** `mandate read` into a pipe, beside a plain program that prints the same bytes. Each round starts a new process. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { crc32 } from 'node:zlib'
import { CoordinationClient } from '../../src/index.js'
import { kafkaAt } from '../../test/support/kafkajs.js'
import { check, shrunk } from './durable/accounts.js'
import type { Bench, Measure, Subject } from './measure.js'
import { oncePerRun } from './once-per-run.js'
import { placeOn } from './place.js'

const transactionRecords = 1_000
const timeoutMs = 120_000

interface Orders {
  readonly topic: string
  readonly records: number
}

async function writeOrders(bench: Bench): Promise<Orders> {
  const { topic, transactionalId: role } = await placeOn(bench.brokers)
  await using client = new CoordinationClient({ kafka: kafkaAt(bench.brokers) })
  const leadership = await client.acquire(role)
  let records = 0
  for (let left = shrunk(bench, 300); left > 0; left--) {
    const messages = Array.from({ length: transactionRecords }, () => {
      const order = { id: records++, city: 'Köln', note: 'leave it at the door; '.repeat(7) }
      return { key: `order-${order.id}`, value: JSON.stringify(order) }
    })
    await leadership.send({ topic, messages })
  }
  return { topic, records }
}

/** Resolves with the checksum of what Node.js prints with these arguments. */
async function printed(words: readonly string[]): Promise<number> {
  const child = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'], timeout: timeoutMs })
  let checksum = 0
  child.stdout.on('data', (chunk: Buffer) => {
    checksum = crc32(chunk, checksum)
  })
  const [code, signal] = await once(child, 'close')
  if (code !== 0) throw new Error(`It ended with ${code ?? signal}`)
  return checksum
}

function subject(name: string, wordsOf: (bench: Bench, topic: string) => readonly string[]): Subject {
  return {
    name,
    usesLibrary: true,
    async open(bench) {
      const { topic, records } = await oncePerRun(bench, 'read-command', () => writeOrders(bench))
      const expected = await oncePerRun(bench, 'read-command output', () => printed(plainWords(bench, topic)))
      return {
        async round() {
          const startedAt = performance.now()
          check('The checksum of the output', await printed(wordsOf(bench, topic)), expected)
          return [(records / (performance.now() - startedAt)) * 1_000]
        },
        close: async () => {},
      }
    },
  }
}

function plainWords({ library, brokers }: Bench, topic: string): readonly string[] {
  return [fileURLToPath(new URL('plain-read.js', import.meta.url)), library, brokers.join(), topic]
}

function commandWords({ library, brokers }: Bench, topic: string): readonly string[] {
  return [join(library, 'dist', 'cli', 'main.js'), 'read', topic, '-b', brokers.join()]
}

export const readCommand: Measure = {
  name: 'read-command',
  title: 'Print 300,000 records of 200 bytes as JSON into a pipe',
  unit: 'records/s',
  better: 'higher',
  rounds: 5,
  subjects: [subject('a plain program on client.read', plainWords), subject('mandate read', commandWords)],
}
