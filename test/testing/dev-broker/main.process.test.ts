/** `mandate dev-broker`, which is also `npm run dev-broker`, as a program: what it prints, what it refuses, and how it ends. */
import { describe, expect, test } from 'vitest'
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

  test.each([
    [['--brokers', 'many'], 2, 'Wanted a whole number and not "many"'],
    [['--transaction-version', '1'], 2, '--transaction-version is 1: give 0 or 2'],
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
        `names 127.0.0.1:${port}, which is in use: choose another one, or 0 for a free one`,
      )
    } finally {
      await first.end()
    }
  })
})
