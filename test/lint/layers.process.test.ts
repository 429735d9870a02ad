/**
 * Each rule of biome.json that holds a layer, shown to refuse what it is for and to pass what is meant. All cases are linted
 * in one run, in a folder of their own that has this project's configuration.
 */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { projectPath } from '../support/project-root.js'

const clock = [
  'export const a: number = Date.now()',
  'export const b: object = new Date()',
  'export const c: number = performance.now()',
  'export const d: unknown = setTimeout(() => {}, 1)',
  'export const e: unknown = setInterval(() => {}, 1)',
  'export const f: unknown = setImmediate(() => {})',
  'export const g: string = crypto.randomUUID()',
  'export const h: number = Math.random()',
  'export const i: bigint = process.hrtime.bigint()',
  'export const j: AbortSignal = AbortSignal.timeout(1)',
  'export const k: unknown = globalThis.setTimeout',
] as const

const use = (...specifiers: readonly string[]): readonly string[] =>
  specifiers.map((specifier, index) => `export { name as name${index} } from '${specifier}'`)

const timeOfNode = ['node:timers', 'node:timers/promises', 'node:crypto', 'node:perf_hooks', 'crypto']

/** Of each file: lines that must be refused, one by one, and lines that must pass. */
const cases: Readonly<Record<string, { readonly refused: readonly string[]; readonly passed: readonly string[] }>> = {
  'src/format/any.ts': {
    refused: [
      ...clock,
      ...use('../election/a.js', '../cluster/a.js', '../kafka/a.js', '../client/a.js', '../runtime.js', '../index.js'),
      ...use('./../client/a.js', 'node:fs', 'node:buffer', 'murmurhash', 'kafkajs', 'crc-32', ...timeOfNode),
      "export const l: unknown = import('../client/a.js')",
      'export const m: unknown = Buffer.alloc(1)',
    ],
    passed: [...use('./other.js', '../errors.js'), 'export const n: number = Math.max(1, 2)'],
  },
  'src/format/fleet/any.ts': {
    refused: [...clock, ...use('../../client/a.js', '../../election/a.js', 'node:fs', 'murmurhash')],
    passed: use('./other.js', '../bytes.js', '../../errors.js'),
  },
  'src/format/partition.ts': {
    refused: use('../election/a.js', 'node:fs', 'kafkajs'),
    passed: use('murmurhash', './other.js', '../errors.js'),
  },
  'src/election/any.ts': {
    refused: [
      ...clock,
      ...use('../cluster/a.js', '../kafka/a.js', '../client/a.js', '../runtime.js', '../format/../client/a.js'),
      ...use('node:fs', 'murmurhash', 'kafkajs', ...timeOfNode),
      'export const m: unknown = Buffer.alloc(1)',
      'export const n: unknown = process.env',
    ],
    passed: use('./other.js', '../format/key.js', '../errors.js'),
  },
  'src/cluster/any.ts': {
    refused: [
      ...clock,
      ...use('../election/a.js', '../kafka/a.js', '../client/a.js', '../testing/a.js', '../index.js'),
      ...use('node:net', 'murmurhash', 'kafkajs', 'crc-32', ...timeOfNode),
    ],
    passed: use('./connection.js', '../format/key.js', '../errors.js', '../linked-signal.js', '../runtime.js'),
  },
  'src/kafka/any.ts': {
    refused: [
      ...clock,
      ...use('../cluster/follower.js', '../client/a.js', '../election/a.js', '../format/a.js', '../testing/a.js'),
      ...use('murmurhash', ...timeOfNode),
      "import { Kafka } from 'kafkajs'",
      "import 'kafkajs'",
      "import { type Admin } from 'kafkajs'",
      "export const l: unknown = import('kafkajs')",
      "export { Kafka as Other } from 'kafkajs'",
    ],
    passed: [
      ...use(
        './other.js',
        './bytes/reader.js',
        './protocol/fetch.js',
        '../cluster/connection.js',
        '../errors.js',
        '../runtime.js',
      ),
      ...use('crc-32/crc32c.js', 'node:net', 'node:zlib'),
      "import type { Kafka as KafkaType } from 'kafkajs'",
      "export type { Kafka as Exported } from 'kafkajs'",
      'export const kafka: KafkaType | Kafka | undefined = undefined',
    ],
  },
  'src/kafka/protocol/any.ts': {
    refused: [
      ...clock,
      ...use('../../cluster/follower.js', '../../client/a.js', '../../format/a.js', 'murmurhash', ...timeOfNode),
    ],
    passed: use('./fetch.js', '../bytes/record-batch.js', '../../cluster/connection.js', '../../version.js'),
  },
  'src/kafka/bytes/any.ts': {
    refused: [
      ...clock,
      ...use('../protocol/fetch.js', '../channel.js', '../../runtime.js', 'node:net', 'kafkajs', ...timeOfNode),
    ],
    passed: use('./reader.js', '../../cluster/connection.js', '../../errors.js', 'crc-32/crc32c.js', 'node:zlib'),
  },
  'src/client/client.ts': {
    refused: [
      ...clock,
      ...use('../kafka/link.js', '../testing/a.js', '../cli/a.js', '../index.js', 'kafkajs', 'pino', ...timeOfNode),
      ...use('./campaign/challenge.js', './term/resignation.js', './write/lane.js', './verify/cluster-findings.js'),
    ],
    passed: [
      ...use('./options.js', './campaign/campaigns.js', './campaign/leads.js', './term/leadership.js'),
      ...use('./observe/describe.js', './observe/watch.js', './operate/depose.js', './verify/verify.js'),
      ...use('../cluster/connection.js', '../election/a.js', '../format/key.js', '../errors.js', '../runtime.js'),
    ],
  },
  'src/client/any.ts': {
    refused: [
      ...clock,
      ...use('./client.js', './campaign/lead.js', './term/leadership.js', './write/records.js', './observe/watch.js'),
      ...use('./operate/depose.js', './verify/finding.js', '../kafka/link.js', '../testing/a.js', '../cli/a.js'),
      ...use('../index.js', 'commander', 'pino', 'kafkajs', 'murmurhash', 'crc-32', ...timeOfNode),
    ],
    passed: use('./connect.js', '../cluster/follower.js', '../election/a.js', '../format/key.js', '../runtime.js'),
  },
  'src/client/internals.ts': {
    refused: [...clock, ...use('./term/leadership.js', '../kafka/link.js', '../fleet/a.js', 'kafkajs', ...timeOfNode)],
    passed: use('./client.js', './services.js', './campaign/campaigns.js', '../errors.js'),
  },
  'src/client/campaign/any.ts': {
    refused: [
      ...clock,
      ...use('../client.js', '../term/resignation.js', '../write/lane.js', '../observe/describe.js', '../verify/a.js'),
      ...use('../operate/depose.js', '../../kafka/link.js', '../../index.js', 'kafkajs', ...timeOfNode),
    ],
    passed: [
      ...use('./other.js', '../services.js', '../term/leadership.js', '../term/won-term.js'),
      ...use('../../cluster/mint.js', '../../election/look.js', '../../format/key.js', '../../runtime.js'),
    ],
  },
  'src/client/term/any.ts': {
    refused: [
      ...clock,
      ...use('../client.js', '../campaign/campaign.js', '../observe/describe.js', '../verify/a.js', '../operate/a.js'),
      ...use('../../kafka/link.js', '../../index.js', 'kafkajs', ...timeOfNode),
    ],
    passed: use('./other.js', '../services.js', '../write/lane.js', '../../cluster/mint.js', '../../errors.js'),
  },
  'src/client/operate/any.ts': {
    refused: [
      ...clock,
      ...use('../client.js', '../campaign/campaign.js', '../term/leadership.js', '../write/lane.js', '../verify/a.js'),
      ...use('../observe/watch.js', '../../kafka/link.js', 'kafkajs', ...timeOfNode),
    ],
    passed: use('./other.js', '../services.js', '../observe/describe.js', '../../cluster/mint.js', '../../errors.js'),
  },
  ...Object.fromEntries(
    ['write', 'observe', 'verify'].map((room) => [
      `src/client/${room}/any.ts`,
      {
        refused: [
          ...clock,
          ...use('../client.js', '../campaign/a.js', '../term/a.js', '../operate/a.js'),
          ...use(
            ...['write', 'observe', 'verify'].filter((other) => other !== room).map((other) => `../${other}/a.js`),
          ),
          ...use('../../kafka/link.js', '../../testing/a.js', '../../index.js', 'kafkajs', ...timeOfNode),
        ],
        passed: use('./other.js', '../services.js', '../../cluster/mint.js', '../../format/key.js', '../../runtime.js'),
      },
    ]),
  ),
  'src/client/context/connect.ts': {
    refused: [...clock, ...use('../testing/a.js', '../cli/a.js', 'kafkajs', 'murmurhash', ...timeOfNode)],
    passed: use('../kafka/dialer.js', '../cluster/connection.js'),
  },
  'src/fleet/log/any.ts': {
    refused: [
      ...clock,
      ...use('../claims/a.js', '../index.js', '../../client/client.js', '../../client/term/leadership.js'),
      ...use('../../kafka/link.js', '../../testing/a.js', 'kafkajs', ...timeOfNode),
    ],
    passed: [
      ...use('./other.js', '../../client/services.js', '../../cluster/follower.js', '../../format/fleet/key.js'),
      ...use('../../format/names.js', '../../errors.js', '../../runtime.js'),
    ],
  },
  'src/fleet/placement/any.ts': {
    refused: [...clock, ...use('../log/fleet-log.js', '../../runtime.js', 'node:http')],
    passed: use('./other.js', '../log/fleet-view.js', '../../format/names.js'),
  },
  'src/fleet/balance/any.ts': {
    refused: [...clock, ...use('../routing/a.js', '../../cluster/a.js', 'node:os')],
    passed: use('./other.js', '../placement/a.js', '../member/a.js', '../../runtime.js'),
  },
  'src/fleet/observe/any.ts': {
    refused: [...clock, ...use('../member/a.js', '../routing/a.js', '../../client/write/a.js')],
    passed: use('./other.js', '../log/a.js', '../../client/observe/a.js'),
  },
  'src/fleet/routing/any.ts': {
    refused: [...clock, ...use('../member/a.js', '../entities/a.js', ...timeOfNode)],
    passed: use('./other.js', '../observe/peers.js', '../placement/placement.js', 'node:http'),
  },
  'src/fleet/reading/any.ts': {
    refused: [...clock, ...use('../shards/shard.js', '../member/member.js', '../../kafka/link.js', 'kafkajs')],
    passed: use('./other.js', '../../client/services.js', '../../cluster/connection.js'),
  },
  'src/fleet/shards/any.ts': {
    refused: [...clock, ...use('../reading/feed.js', '../fleet.js', '../../cluster/connection.js', 'kafkajs')],
    passed: use('./other.js', '../reading/shard-reader.js', '../entities/served-entities.js'),
  },
  'src/fleet/claims/any.ts': {
    refused: [
      ...clock,
      ...use('../log/a.js', '../../format/fleet/key.js', '../../client/services.js', 'kafkajs', ...timeOfNode),
    ],
    passed: use('./other.js', '../../cluster/transaction.js', '../../errors.js', '../../runtime.js'),
  },
  'src/leases/any.ts': {
    refused: [...clock, ...use('./table/writer.js', '../cluster/transaction.js', '../fleet/fleet.js', 'kafkajs')],
    passed: use('./other.js', './table/table.js', '../client/internals.js'),
  },
  'src/leases/table/any.ts': {
    refused: [...clock, ...use('../store.js', '../../fleet/member/member.js', 'kafkajs', ...timeOfNode)],
    passed: use('./other.js', '../../fleet/claims/claims.js', '../../cluster/transaction.js'),
  },
  'src/cli/any.ts': {
    refused: [
      ...clock,
      ...use('../cluster/a.js', '../kafka/a.js', '../testing/a.js', 'murmurhash', 'crc-32', ...timeOfNode),
    ],
    passed: [
      ...use(
        './other.js',
        './verbs/a.js',
        '../client/a.js',
        '../client/term/a.js',
        '../election/a.js',
        '../format/a.js',
        '../errors.js',
      ),
      ...use('../index.js', '../linked-signal.js', '../runtime.js', 'commander', 'kafkajs', 'pino', 'node:fs'),
    ],
  },
  'src/cli/verbs/any.ts': {
    refused: [
      ...clock,
      ...use('../../cluster/a.js', '../../kafka/a.js', 'commander', 'kafkajs', 'pino', ...timeOfNode),
      ...use('../../testing/memory/a.js', '../../testing/dev-broker/a.js'),
    ],
    passed: [
      ...use('./other.js', '../output.js', '../console/a.js', '../../client/a.js', '../../election/a.js'),
      ...use('../../index.js', '../../runtime.js', '../../testing/index.js', 'node:fs'),
    ],
  },
  'src/cli/console/page/any.js': {
    refused: use('../server.js', '../../output.js', '../../../client/a.js', 'node:fs', 'kafkajs', 'timers'),
    passed: [...use('./other.js'), 'export const a = Date.now()', 'export const b = setInterval(() => {}, 1)'],
  },
  'src/testing/any.ts': {
    refused: [...clock, ...use('../cli/a.js', 'kafkajs', 'murmurhash', 'crc-32', ...timeOfNode)],
    passed: use('./dev-broker/dev-broker.js', './memory/cluster.js', '../runtime.js'),
  },
  'src/testing/memory/any.ts': {
    refused: [
      ...clock,
      ...use(
        '../dev-broker/a.js',
        '../../kafka/a.js',
        '../../cluster/follower.js',
        '../../client/a.js',
        '../../index.js',
      ),
      ...use('../../election/a.js', 'kafkajs', 'node:net', ...timeOfNode),
    ],
    passed: [
      ...use('./other.js', '../../cluster/connection.js', '../../format/key.js', '../../errors.js', '../../runtime.js'),
      ...use('../../linked-signal.js'),
    ],
  },
  'src/testing/dev-broker/any.ts': {
    refused: [
      ...clock,
      ...use('../../kafka/link.js', '../../kafka/connection.js', '../../cluster/follower.js', '../../client/a.js'),
      ...use('../../index.js', '../../format/a.js', 'kafkajs', 'crc-32', ...timeOfNode),
    ],
    passed: [
      ...use(
        './other.js',
        './codecs/fetch.js',
        '../memory/served.js',
        '../../cluster/connection.js',
        '../../errors.js',
      ),
      ...use('../../kafka/bytes/reader.js', '../../kafka/protocol/fetch.js', 'node:net'),
    ],
  },
  'src/testing/dev-broker/codecs/any.ts': {
    refused: [...clock, ...use('../../../kafka/bytes/reader.js', '../../../runtime.js', 'node:net', 'kafkajs')],
    passed: use('./other.js', '../fields.js', '../../memory/served.js', '../../../cluster/connection.js'),
  },
  'src/index.ts': {
    refused: [
      ...clock,
      ...use('./cli/a.js', 'commander', 'pino', 'kafkajs', 'murmurhash', 'crc-32', ...timeOfNode),
      "export * from './client/a.js'",
      "export * as all from './client/a.js'",
      "export type * from './client/a.js'",
      'export default 1',
    ],
    passed: use('./client/a.js', './format/key.js', './errors.js'),
  },
  'src/base/runtime.ts': { refused: [], passed: [...clock, ...use(...timeOfNode)] },
  'test/any.ts': {
    refused: ["export * from './other.js'"],
    passed: [...clock, ...use('kafkajs', '../src/kafka/a.js')],
  },
}

interface Diagnostic {
  readonly location: { readonly path: string; readonly start: { readonly line: number } }
}

describe('the layer rules', () => {
  const folder = mkdtempSync(join(tmpdir(), 'mandate-lint-'))
  const refusedLines = new Map<string, Set<number>>()

  beforeAll(() => {
    cpSync(projectPath('biome.json'), join(folder, 'biome.json'))
    cpSync(projectPath('test', 'lint'), join(folder, 'test', 'lint'), { recursive: true })
    for (const [path, { refused, passed }] of Object.entries(cases)) {
      mkdirSync(dirname(join(folder, path)), { recursive: true })
      writeFileSync(join(folder, path), [...refused, ...passed].join('\n'))
      refusedLines.set(path, new Set())
    }
    const biome = projectPath('node_modules', '.bin', 'biome')
    let report = ''
    try {
      const paths = Object.keys(cases)
      execFileSync(
        biome,
        [
          'lint',
          '--vcs-enabled=false',
          '--max-diagnostics=none',
          '--reporter=json',
          '--diagnostic-level=error',
          ...paths,
        ],
        { cwd: folder, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] },
      )
    } catch (error) {
      if (!(error instanceof Error && 'stdout' in error)) throw error
      report = String(error.stdout)
    }
    const { diagnostics }: { diagnostics: readonly Diagnostic[] } = JSON.parse(report)
    for (const { location } of diagnostics) refusedLines.get(location.path)?.add(location.start.line)
  })

  afterAll(() => rmSync(folder, { recursive: true, force: true }))

  test.each(Object.entries(cases))('%s', (path, { refused, passed }) => {
    const lines = [...refused, ...passed]
    const found = lines.filter((_, index) => refusedLines.get(path)?.has(index + 1))
    expect(found).toEqual(refused)
  })
})
