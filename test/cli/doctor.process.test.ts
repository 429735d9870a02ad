/** The exit codes of `mandate doctor`, on a cluster in memory with good settings or with one bad one. */
import { execFileSync } from 'node:child_process'
import { afterEach, expect, test } from 'vitest'
import { MemoryCluster, startDevBroker } from '../../src/testing/index.js'
import { startReservedBroker } from '../support/reserved-broker.js'
import { respond, type Script, ScriptedServing } from '../testing/dev-broker/scripted-serving.js'
import { endRunningAfterEach, mandate } from './mandate.js'

const topic = '__coordination_state'
const undo: (() => Promise<void>)[] = []
endRunningAfterEach()
afterEach(async () => {
  for (const step of undo.splice(0)) await step()
})

interface Amiss {
  readonly fewestInSync?: string
  readonly segmentBytes?: string
  readonly cleanupPolicy?: string
}

/** The addresses of three brokers with an authorizer, good settings and the given bad ones. */
async function clusterWith({
  fewestInSync = '2',
  cleanupPolicy = 'compact',
  segmentBytes = '16777216',
}: Amiss): Promise<string> {
  const cluster = new MemoryCluster({ brokers: 3 })
  const configs = {
    'cleanup.policy': cleanupPolicy,
    'message.timestamp.type': 'LogAppendTime',
    'min.insync.replicas': '2',
    'max.compaction.lag.ms': '3600000',
    'segment.ms': '600000',
    'segment.bytes': segmentBytes,
    'compression.type': 'uncompressed',
  }
  cluster.createTopic(topic, { partitions: 2, configs })
  const script: Script = async ({ nodeId, request, ...context }) => {
    if (request.api === 'DescribeAcls') {
      const mayWrite = { principal: 'User:members', operation: 4, isAllowed: true }
      return respond({ errorCode: 0, errorMessage: null, bindings: [mayWrite] })
    }
    const outcome = await cluster.serve(nodeId, request, context)
    if (request.api !== 'DescribeConfigs' || request.topic === topic || outcome.kind !== 'response') return outcome
    return respond({ ...outcome.response, configs: new Map([['min.insync.replicas', fewestInSync]]) })
  }
  const broker = await startDevBroker({ cluster: new ScriptedServing(script, 3) })
  undo.push(() => broker.close())
  return broker.bootstrap.join(',')
}

test.each([
  ['0, where there is nothing to fix', {}, 0, ['info']],
  ['10 for a warning', { fewestInSync: '1' }, 10, ['warning', 'info']],
  ['11 for an error', { fewestInSync: '1', cleanupPolicy: 'delete' }, 11, ['error', 'warning', 'info']],
] as const)('ends with %s', async (_, amiss, code, severities) => {
  const found = await mandate(['doctor', '-b', await clusterWith(amiss)])
  const { findings }: { findings: readonly { severity: string }[] } = JSON.parse(found.stdout)
  expect([...new Set(findings.map(({ severity }) => severity))], found.stdout).toEqual(severities)
  expect(found.code).toBe(code)
})

test('prints the command for a topic that is compacted late, and the size of the topic, and ends with 0', async () => {
  const brokers = await clusterWith({})
  const { code, stdout } = await mandate(['doctor', '-b', brokers, '-o', 'table'])
  expect(stdout).toMatch(/^ +kafka-configs.sh --bootstrap-server \S+ .* --add-config min.cleanable.dirty.ratio=0.02$/m)
  expect(stdout).toMatch(/^TOPIC +SIZE +MARKERS +LARGEST PARTITION +ITS MARKERS\n__coordination_state( +0 B){4}$/m)
  expect(code).toBe(0)
})

test('prints a command that changes the other settings if the cluster refuses one', async () => {
  const { stdout } = await mandate(['doctor', '-b', await clusterWith({ segmentBytes: '104857600' })])
  const { findings }: { findings: readonly { command?: string }[] } = JSON.parse(stdout)
  const confluent = 'kafka-configs.sh() { shift 8; case "$1" in *segment.bytes*) return 1;; *) echo "$1";; esac; }'
  const script = `${confluent}; ${findings.find(({ command }) => command !== undefined)?.command}`
  expect(execFileSync('bash', ['-c', script], { encoding: 'utf8' })).toBe('min.cleanable.dirty.ratio=0.02\n')
})

test('accepts the retention that `init` was given, which may not be below an hour', async () => {
  const cluster = new MemoryCluster({ brokers: 3 })
  const broker = await startReservedBroker({ cluster })
  undo.push(() => broker.close())
  const brokers = ['-b', broker.bootstrap.join(',')]
  expect((await mandate(['init', ...brokers, '--delete-retention-ms', '60000'])).stderr).toContain('from 3600000')
  expect((await mandate(['init', ...brokers, '--delete-retention-ms', '7200000'])).code).toBe(0)
  cluster.stopBroker(3)
  const { stdout } = await mandate(['doctor', '-b', broker.bootstrap[0] ?? ''])
  expect(stdout).toContain('may be out of sync for 2 h')
  expect(stdout).not.toContain('topic-setting')
})
