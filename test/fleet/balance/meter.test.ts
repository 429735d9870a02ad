/** The axes of load, and each entity's part. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { usableCores } from '../../../src/base/cores.js'
import { systemRuntime } from '../../../src/base/runtime.js'
import { entityLoads } from '../../../src/fleet/balance/entity-loads.js'
import { type Capacity, type Measurement, Meter, nothing } from '../../../src/fleet/balance/meter.js'
import { Traffic } from '../../../src/fleet/member/traffic.js'
import type { EntityName } from '../../../src/format/fleet/names.js'

const unlimited: Capacity = { load: () => 0, maxBytesPerSecond: Infinity, maxHandles: Infinity }

function metered(limits: Partial<Capacity> = {}) {
  let now = 0
  const usage = { busyMs: 0, cpuMs: 0, cores: 1 }
  const member = { traffic: new Traffic(), sendProgress: { begun: 0, settled: 0 } }
  const runtime = { monotonicNow: () => now, usage: () => ({ ...usage }) }
  const meter = new Meter({
    runtime,
    member,
    capacity: { ...unlimited, ...limits },
    failed: () => expect.unreachable(),
  })
  const after = (ms: number, used: Partial<typeof usage> = {}): Measurement => {
    now += ms
    Object.assign(usage, used)
    return meter.measure()
  }
  return { member, after }
}

test.each([
  ['a busy loop', { busyMs: 900, cpuMs: 1_000, cores: 4 }, { event_loop: 0.9, cpu: 0.25 }],
  ['a throttled container', { busyMs: 1_000, cpuMs: 500, cores: 0.5 }, { event_loop: 1, cpu: 1 }],
  ['a process that gets a third of a core', { busyMs: 1_000, cpuMs: 330, cores: 2 }, { event_loop: 1, cpu: 0.165 }],
  ['a process that gets a twentieth', { busyMs: 1_000, cpuMs: 50, cores: 1 }, { event_loop: 1, cpu: 0.05 }],
  ['a process that was stopped', { busyMs: 1_000, cpuMs: 10, cores: 1 }, { event_loop: 0.01, cpu: 0.01 }],
])('the axes of %s', (_, usage, axes) => {
  expect(metered().after(1_000, usage).axes).toMatchObject(axes)
})

test('the runtime of the machine reports the time that a loop has computed', () => {
  const { member } = metered()
  const meter = new Meter({ runtime: systemRuntime, member, capacity: unlimited, failed: () => expect.unreachable() })
  for (const before = process.cpuUsage(); process.cpuUsage(before).user < 10_000; );
  expect(meter.measure().axes.event_loop).toBeGreaterThan(0)
})

test('the oldest waiting send counts, also while others settle', () => {
  const { member, after } = metered()
  const ages = [0, 5, 9, 10, 50].map((settled, index) => {
    member.sendProgress = { begun: 10 * (index + 1), settled }
    return after(30_000).axes.sends
  })
  expect(ages).toEqual([0, 0.25, 0.5, 0.5, 0])
})

test('entities share the load by their work, and an idle one has no tally', () => {
  const { member, after } = metered()
  member.traffic.count('writer', 2, 3_072)
  member.traffic.count('/shards/0', 2, 0)
  const entities = ['idle', 'held', 'writer'].map((name) => ({
    entity: name as EntityName,
    row: { since: 0n },
    isInUse: name === 'held',
    handles: name === 'held' ? 1 : 0,
  }))
  expect(entityLoads(after(1_000, { cpuMs: 1_000 }), entities)).toMatchObject([
    { entity: 'writer', load: 0.6, bytes: 3_072 },
    { entity: 'held', load: 0.1, bytes: 0 },
    { entity: 'idle', load: 0, bytes: 0 },
  ])
  expect(after(1_000).tallies.size).toBe(0)
})

test('a loop that an entity blocks without computing is busy', () => {
  const { member, after } = metered()
  member.traffic.take = () => new Map([['blocking', { ...nothing, loopMs: 900 }]])
  expect(after(1_000, { busyMs: 1_000, cpuMs: 10 }).axes.event_loop).toBe(0.9)
})

test('the bytes of a connection count once, for the entity of its latest request', () => {
  const { member, after } = metered({ maxBytesPerSecond: 1_000 })
  const connection = { bytesRead: 100, bytesWritten: 0, destroyed: false }
  member.traffic.track('first', connection)
  connection.bytesWritten = 200
  member.traffic.track('second', connection)
  connection.bytesWritten = 700
  const measured = after(1_000)
  expect(measured).toMatchObject({ scarcest: 'bytes', axes: { custom: 0.8 } })
  expect([...measured.tallies.values()].map(({ httpBytes }) => httpBytes)).toEqual([300, 500])
  Object.assign(connection, { bytesWritten: 800, destroyed: true })
  expect([after(1_000), after(1_000)].map(({ axes }) => axes.custom)).toEqual([0.1, 0])
})

const v1 = (group: string, quota: number) => ({
  [`cpu${group}/cpu.cfs_quota_us`]: `${quota}\n`,
  [`cpu${group}/cpu.cfs_period_us`]: '100000\n',
})

test.each<[string, Record<string, string>, number]>([
  ['0::/', { 'cpu.max': '50000 100000\n' }, 0.5],
  ['0::/', { 'cpu.max': 'max 100000\n' }, availableParallelism()],
  ['0::/system.slice/app.service', { 'system.slice/app.service/cpu.max': '50000 100000\n' }, 0.5],
  ['0::/pod/app', { 'pod/cpu.max': '25000 100000\n', 'pod/app/cpu.max': '50000 100000\n' }, 0.25],
  ['4:cpu,cpuacct:/docker/f00', v1('', 25_000), 0.25],
  ['5:cpuset:/\n4:cpu,cpuacct:/app\n0::/', { ...v1('', -1), ...v1('/app', 25_000) }, 0.25],
  ['', {}, availableParallelism()],
])('the cores of the cgroup %j with %j', (memberships, files, cores) => {
  const root = mkdtempSync(join(tmpdir(), 'cgroup-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const write = (file: string, text: string): void => {
    mkdirSync(dirname(join(root, file)), { recursive: true })
    writeFileSync(join(root, file), text)
  }
  write('proc/self/cgroup', `${memberships}\n`)
  for (const [file, text] of Object.entries(files)) write(`sys/fs/cgroup/${file}`, text)
  expect(usableCores(root)).toBe(cores)
})
