/** What is typed reaches the subcommand: its operands, and its flags as typed values. */
import { readdirSync } from 'node:fs'
import { describe, expect, test, vi } from 'vitest'
import type { FlagTable } from '../../src/cli/flags.js'
import { wholeNumber } from '../../src/cli/flags.js'
import { callSubcommand } from '../../src/cli/program.js'
import { projectPath } from '../support/project-root.js'

type Subcommands = Record<string, (...given: readonly unknown[]) => unknown>

const folder = projectPath('src/cli/subcommands')
const modules: readonly Subcommands[] = await Promise.all(
  readdirSync(folder).map((file) => import(`${folder}/${file}`)),
)

/** Calls the subcommand that was typed, and returns what it was called with. Every subcommand ends with 42. */
async function typed(words: readonly string[]): Promise<{ readonly code: unknown; readonly call: readonly unknown[] }> {
  let call: readonly unknown[] = []
  const spies = modules.flatMap((module) =>
    Object.keys(module).map((name) =>
      vi.spyOn(module, name).mockImplementation((...given) => {
        call = [name, ...given]
        return 42
      }),
    ),
  )
  try {
    const code = await callSubcommand(words, '0.0.0')
    return { code, call }
  } finally {
    for (const spy of spies) spy.mockRestore()
  }
}

const cluster = { logLevel: 'warn' }

describe('run', () => {
  test('gets the role, the command and every flag', async () => {
    const { code, call } = await typed([
      ...['run', 'orders', '-b', 'a:1', '--config', 'kafka.properties', '--client-id', 'me', '--topic', 'roles'],
      ...['--log-level', 'debug', '--member-id', 'pod-1', '--lease-ms', '15000', '--grace-ms', '4000'],
      ...['--wait-ms', '0', '--restart', '--', 'node', '--restart', '--', 'worker.js'],
    ])
    expect(code).toBe(42)
    expect(call).toEqual([
      'run',
      'orders',
      ['node', '--restart', '--', 'worker.js'],
      {
        brokers: 'a:1',
        config: 'kafka.properties',
        clientId: 'me',
        topic: 'roles',
        logLevel: 'debug',
        memberId: 'pod-1',
        leaseMs: 15_000,
        graceMs: 4_000,
        waitMs: 0,
        restart: true,
      },
    ])
  })

  test('gets no flag that was not typed', async () => {
    const { call } = await typed(['run', 'orders', '--', 'true'])
    expect(call).toEqual(['run', 'orders', ['true'], cluster])
  })

  test.each([['--grace-ms', '5s'], ['--lease-ms', '-1'], ['--wait-ms', ''], ['--grace', '5'], ['more']])(
    'is not called with %j %j',
    async (...words) => {
      expect(await typed(['run', 'orders', ...words, '--', 'true'])).toEqual({ code: 2, call: [] })
    },
  )
})

test.each([
  [
    ['describe', 'a', 'b'],
    ['describe', ['a', 'b'], { ...cluster, timeoutMs: 15_000 }],
  ],
  [
    ['roles', '-o', 'json'],
    ['describe', [], { ...cluster, output: 'json', timeoutMs: 15_000 }],
  ],
  [['watch'], ['watch', [], cluster]],
  [
    ['check-token', 'a', '4:2'],
    ['checkToken', 'a', '4:2', { ...cluster, timeoutMs: 15_000 }],
  ],
  [
    ['depose', 'a', '--yes'],
    ['depose', 'a', { ...cluster, yes: true, timeoutMs: 15_000 }],
  ],
  [
    ['init', '--partitions', '4', '--replication-factor', '1', '--min-offset', '99999999999', '--fleet'],
    [
      'init',
      { ...cluster, partitions: 4, replicationFactor: 1, minOffset: '99999999999', fleet: true, timeoutMs: 900_000 },
    ],
  ],
  [
    ['init', '--delete-retention-ms', '86400000'],
    ['init', { ...cluster, deleteRetentionMs: 86_400_000, timeoutMs: 900_000 }],
  ],
  [
    ['init', '--durable', 'a', '--durable', 'b', '--state-partitions', '4'],
    ['init', { ...cluster, durable: ['a', 'b'], statePartitions: 4, timeoutMs: 900_000 }],
  ],
  [
    ['doctor', '--timeout-ms', '7'],
    ['doctor', { ...cluster, timeoutMs: 7, typedTimeoutMs: 7 }],
  ],
  [['console'], ['openConsole', { ...cluster, host: '127.0.0.1', port: 7467 }]],
  [
    ['dev-broker', '--brokers', '3'],
    ['openDevBroker', { port: 9092, brokers: 3, transactionVersion: 2 }],
  ],
  [['vectors'], ['printVectors', {}]],
  [
    ['vectors', '--fleet'],
    ['printVectors', { fleet: true }],
  ],
  [
    ['vectors', 'verify', '-'],
    ['verifyVectors', '-', {}],
  ],
  [
    ['vectors', 'verify', '--partial', '-'],
    ['verifyVectors', '-', { partial: true }],
  ],
  [
    ['vectors', 'verify', '--strict', '-'],
    ['verifyVectors', '-', { strict: true }],
  ],
])('%j calls its verb', async (words, call) => {
  expect(await typed(words)).toEqual({ code: 42, call })
})

test('a flag table that misses, misspells or mistypes a field does not compile', () => {
  interface Flags {
    readonly graceMs?: number
  }
  const good: FlagTable<Flags> = { graceMs: wholeNumber('<ms>', '') }
  // @ts-expect-error A field without a flag.
  const missing: FlagTable<Flags> = {}
  // @ts-expect-error A flag without a field.
  const misspelled: FlagTable<Flags> = { ...good, graceMS: wholeNumber('<ms>', '') }
  // @ts-expect-error A text where the subcommand reads a number.
  const mistyped: FlagTable<Flags> = { graceMs: { placeholder: '<ms>', help: '', parse: String } }
  // @ts-expect-error A flag that may be absent where the subcommand reads it always.
  const optional: FlagTable<Required<Flags>> = good
  expect([missing, misspelled, mistyped, optional].map((table) => Object.keys(table))).toEqual([
    [],
    ['graceMs', 'graceMS'],
    ['graceMs'],
    ['graceMs'],
  ])
})
