/** Which programs send a notice at their exit, and which send none. */
import { spawnSync } from 'node:child_process'
import { expect, onTestFinished, test } from 'vitest'
import { defaultTopic } from '../../src/options/settings.js'
import { registeredMembers, roleInLog } from '../support/coordination-topic.js'
import { eventually } from '../support/eventually.js'
import { startFrameProxy } from '../support/frame-proxy.js'
import { off, outcome, stage } from './exits.js'
import { said } from './on-runtime.js'

const untilQueued = (bootstrap: readonly string[], member: string): Promise<void> =>
  eventually(async () => expect(registeredMembers(await roleInLog(bootstrap, defaultTopic, 'role'))).toContain(member))

test.each([
  ['turn', 'exit in lead', 7, ['exited role']],
  ['turn', 'exit in schedule', 7, ['exited role']],
  ['acquire', 'exit in runOncePer', 7, ['exited role']],
  ['in a worker, acquire', 'exit 7', 0, ['exited role']],
  ['acquire, second copy, cleanup at exit, turn', 'exit 7', 7, ['exited role', 'exited second']],
  ['acquire, second copy', 'SIGHUP', 'SIGHUP', ['exited role', 'exited second']],
  ['acquire, on SIGHUP, off SIGHUP, hang up', 'exit 7', 'SIGHUP', ['exited role']],
  ['acquire, begin to resign', 'exit 7', 7, ['exited role']],
  ['acquire, begin to close', 'exit 7', 7, ['exited role']],
  ['acquire, resign, acquire', 'exit 7', 7, ['exited role', 'left role']],
  ['acquire, exit at the abort', 'resign', 7, ['exited role']],
  ['acquire, exit at the abort', 'close', 7, ['exited role']],
  ['acquire, resign', 'exit 7', 7, ['left role']],
  ['acquire, close', 'exit 7', 7, ['left role']],
  ['hang in lead, cut off', 'turn', 0, ['exited role']],
  ['hang in lead, cut off', 'SIGHUP', 'SIGHUP', ['exited role']],
  ['hang in lead, cut off, outlast a ping', 'turn', 0, ['exited role']],
  ['hang briefly in lead, cut off, outlast the brief lease', 'exit 7', 7, []],
  ['hang briefly in lead, cut off, block beyond the brief lease', 'exit 7', 7, []],
  ['graceful, acquire', 'SIGHUP', 'SIGHUP', ['exited role']],
  ['acquire', 'SIGTERM', 'SIGTERM', []],
  ['acquire, emit SIGHUP', 'exit 7', 7, ['exited role']],
  ['fleet', 'exit 7', 7, []],
  ['lease store', 'exit 7', 7, []],
])('%s, then %s: ends with %s, and leaves %j', async (steps, ending, end, tombstones) => {
  const ended = await outcome(steps, ending)
  expect([ended.code ?? ended.signal, ended.tombstones.sort(), ended.stderr]).toEqual([end, tombstones, ''])
})

test.each([
  ['graceful', 'SIGTERM'],
  ['graceful at SIGHUP', 'SIGHUP'],
] as const)('%s resigns at %s, and the process ends by itself', async (step, signal) => {
  const { start, tombstones } = await stage()
  const child = start(`${step}, acquire, count`)
  await child.next('count')
  expect([(await child.kill(signal)).code, child.stderr, await tombstones()]).toEqual([0, '', ['left role']])
})

test('close keeps one connection for a leader that it has cut off, until the lease expires', async () => {
  const { broker, start } = await stage()
  const proxy = await startFrameProxy(broker.bootstrap)
  onTestFinished(() => proxy.close())
  const child = start('hang briefly in lead, cut off, wait', { KAFKA_BROKERS: proxy.bootstrap.join() })
  await child.next('waiting')
  await eventually(() => expect(proxy.openConnections).toBe(1))
  await eventually(() => expect(proxy.openConnections).toBe(0))
})

test('a ping that still waits at such a close does not keep the process alive', async () => {
  const { broker, start } = await stage()
  const proxy = await startFrameProxy(broker.bootstrap)
  onTestFinished(() => proxy.close())
  const child = start('hang in lead, wait, cut off, end of the turn, handles', {
    KAFKA_BROKERS: proxy.bootstrap.join(),
  })
  await child.next('waiting')
  await proxy.rule({ api: 'ApiVersions' }, { do: 'holdAnswer' }).hit()
  child.send({})
  expect(await child.next('handles')).toMatchObject({ timers: 0 })
  expect((await child.ended).code).toBe(0)
})

test('a worker thread that throws sends a notice', async () => {
  expect(await outcome('in a worker, acquire', 'throw in a timer')).toMatchObject({
    code: 1,
    tombstones: ['exited role'],
  })
})

test.each(['exit 7', 'SIGUSR2'])('twelve clients send their notices at %s, without a warning', async (ending) => {
  const { tombstones, stderr } = await outcome('many clients', ending)
  expect([tombstones.filter((one) => one.startsWith('exited')).length, stderr]).toEqual([12, ''])
})

test('twelve roles take one Produce for each broker, and the process waits for no response', async () => {
  const { broker, start, tombstones } = await stage(3)
  const proxy = await startFrameProxy(broker.bootstrap)
  onTestFinished(() => proxy.close())
  const child = start('many roles, wait, exit 0', { KAFKA_BROKERS: proxy.bootstrap.join() })
  await child.next('waiting')
  const { treated } = proxy.rule({ api: 'Produce', times: 12 }, { do: 'dropAnswer' })
  child.send({})
  await child.ended
  await eventually(async () => expect(await tombstones()).toHaveLength(12))
  expect(treated.map((request) => request.broker).sort()).toEqual([...broker.bootstrap].sort())
})

test('a process that cannot reach Kafka ends as without the option', async () => {
  async function end(variables: object) {
    const { broker, start } = await stage()
    const child = start('acquire, wait, throw in a timer', variables, [process.execPath, '--no-warnings'])
    await child.next('waiting')
    await broker.close()
    child.send({})
    return [await child.ended, child.stderr]
  }
  expect(await end({})).toEqual(await end(off))
})

test.each(['InitProducerId', 'Produce', 'EndTxn'] as const)(
  'the standby leads if the leader dies at the %s of its resignation',
  async (api) => {
    const { broker, start, client } = await stage()
    const proxy = await startFrameProxy(broker.bootstrap)
    onTestFinished(() => proxy.close())
    const child = start('acquire, wait, begin to resign, wait, throw', { KAFKA_BROKERS: proxy.bootstrap.join() })
    await child.next('waiting')
    const takeover = client('standby').acquire('role', { signal: AbortSignal.timeout(30_000) })
    await untilQueued(broker.bootstrap, 'standby')
    const lost = proxy.rule({ api }, { do: api === 'EndTxn' ? 'drop' : 'dropAnswer' })
    child.send({})
    await Promise.all([lost.hit(), child.next('waiting')])
    child.send({})
    expect((await takeover).signal.aborted).toBe(false)
  },
)

test('a standby only leaves the queue', async () => {
  const { broker, start, client, tombstones } = await stage()
  await client('leader').acquire('role')
  const child = start('stand by, second role, wait, throw')
  await Promise.all([child.next('waiting'), untilQueued(broker.bootstrap, 'exiter')])
  child.send({})
  await child.ended
  expect((await tombstones()).sort()).toEqual(['exited second', 'left role'])
})

test("a superseded process leaves its successor's registration alone", async () => {
  const { start, client, tombstones } = await stage()
  const child = start('acquire, count, term ends, throw')
  await child.next('count')
  await client('exiter').acquire('role')
  await child.ended
  expect(await tombstones()).toEqual([])
})

test('the brake ends after the first lease', async () => {
  const { start, tombstones } = await stage()
  await start('acquire, throw').ended
  await start('acquire briefly, outlast the brief lease, throw').ended
  expect(await tombstones()).toEqual(['exited role', 'exited role'])
})

test('a process that outlives the exit event loses its term after the event', async () => {
  const child = (await stage()).start('acquire, emit exit, turn, turn, count, exit 0')
  expect([(await child.ended).code, said(child)]).toEqual([0, ['emitted', 'aborted', 'count']])
})

const asProcess1 = ['--user', '--map-root-user', '--pid', '--kill-child']

test.runIf(spawnSync('unshare', [...asProcess1, 'true']).status === 0)('process 1 listens for no signal', async () => {
  const { start, tombstones } = await stage()
  const child = start('acquire, count, exit 7', {}, ['unshare', ...asProcess1, process.execPath])
  expect(String((await child.next('count')).listeners)).not.toMatch(/SIGHUP|SIGUSR2/)
  expect([(await child.ended).code, await tombstones()]).toEqual([7, ['exited role']])
})
