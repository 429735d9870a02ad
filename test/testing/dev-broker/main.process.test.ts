/** `mandate dev-broker`, which is also `npm run dev-broker`, as a program: what it prints, what it refuses, and how it ends. */
import { Kafka, logLevel } from 'kafkajs'
import { describe, expect, onTestFinished, test } from 'vitest'
import { Program } from '../../support/program.js'
import { WireConnection } from '../../support/wire.js'

const program = 'dist/cli/main.js'
const subcommand = 'dev-broker'

describe('mandate dev-broker', () => {
  test.each(['SIGINT', 'SIGTERM'] as const)('prints where it is, warns, and ends on %s', async (signal) => {
    const broker = new Program(program, undefined, [subcommand, '--port', '0', '--brokers', '2'])
    try {
      const [, list = ''] = await broker.line(/^KAFKA_BROKERS=(127\.0\.0\.1:\d+,127\.0\.0\.1:\d+)$/)
      const connections = await Promise.all(list.split(',').map((address) => WireConnection.open(address)))
      broker.signal(signal)
      expect(await broker.ended, broker.output).toBe(0)
      await Promise.all(connections.map(({ closed }) => closed))
      expect(broker.lines).toHaveLength(1)
      expect(broker.stderr).toContain('for development only, it KEEPS NOTHING when it ends')
    } finally {
      await broker.end()
    }
  })

  test('has the topics of --topic when it prints where it is', async () => {
    const flags = ['--port', '0', '--topic', 'hellos', '--topic', 'orders:12']
    const broker = new Program(program, undefined, [subcommand, ...flags])
    onTestFinished(() => broker.end())
    const [, address = ''] = await broker.line(/^KAFKA_BROKERS=(.+)$/)
    const admin = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING }).admin()
    await admin.connect()
    onTestFinished(() => admin.disconnect())
    const { topics } = await admin.fetchTopicMetadata()
    const counts = Object.fromEntries(topics.map(({ name, partitions }) => [name, partitions.length]))
    expect(counts).toMatchObject({ hellos: 1, orders: 12 })
  })

  test.each([
    [['--topic', 'a,b'], 2, '--topic is "a,b": give NAME or NAME:PARTITIONS'],
    [['--topic', 'a:0'], 2, '--topic is "a:0": give NAME or NAME:PARTITIONS'],
    [['--port', '0', '--topic', 'a', '--topic', 'a:2'], 2, "Topic 'a' already exists"],
    [['--port', '0', '--topic', 'a:999999999'], 2, 'at most 100000 partitions'],
    [['--brokers', 'many'], 2, 'Expected a whole number, got "many"'],
    [['--transaction-version', '1'], 2, '--transaction-version is 1, expected 0 or 2'],
    [['--host', '0.0.0.0'], 2, "unknown option '--host'"],
    [['--brokers', '10'], 2, 'brokers is 10, wanted a whole number from 1 to 9'],
    [['--port', '65536'], 2, 'port is 65536'],
  ])('%j is refused with a reason', async (args, code, reason) => {
    const broker = new Program(program, undefined, [subcommand, ...args])
    expect(await broker.ended).toBe(code)
    expect(broker.stderr).toContain(reason)
    expect(broker.lines).toEqual([])
  })

  test('says that its port is in use', async () => {
    const first = new Program(program, undefined, [subcommand, '--port', '0'])
    try {
      const [, port = ''] = await first.line(/^KAFKA_BROKERS=127\.0\.0\.1:(\d+)$/)
      const second = new Program(program, undefined, [subcommand, '--port', port])
      expect(await second.ended).toBe(2)
      expect(second.stderr).toContain(
        `Cannot listen on 127.0.0.1:${port}: the port is in use; choose another one, or 0 for a free one`,
      )
    } finally {
      await first.end()
    }
  })
})
