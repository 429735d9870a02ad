/** The subcommands about roles and topics, on a cluster in memory. */
import { pino } from 'pino'
import { beforeEach, expect, test, vi } from 'vitest'
import * as output from '../../src/cli/output/standard-output.js'
import * as session from '../../src/cli/session.js'
import { describe } from '../../src/cli/subcommands/describe.js'
import { forget } from '../../src/cli/subcommands/forget.js'
import { init } from '../../src/cli/subcommands/init.js'
import { type ReadFlags, read } from '../../src/cli/subcommands/read.js'
import { watch } from '../../src/cli/subcommands/watch.js'
import { clock, cluster, newClient } from '../support/memory.js'
import { killProcess, startProcess } from '../support/memory-processes.js'
import { printed, useMachine } from './machine.js'

const flags = { logLevel: 'warn', timeoutMs: 30_000, output: 'ndjson' }
let lines: string[]
let loseOutput: () => void
const column = (name: string): unknown[] => lines.map((line) => (JSON.parse(line) as Record<string, unknown>)[name])
const lead = (role: string) => clock.settle(newClient().acquire(role))

useMachine()
beforeEach(() => {
  lines = []
  vi.spyOn(output, 'writeOutput').mockImplementation((text) => void lines.push(...text.split(/(?<=\n)/)))
  vi.spyOn(output, 'outputWritten').mockResolvedValue(undefined)
  vi.spyOn(output, 'whenOutputLost').mockImplementation((lost) => {
    loseOutput = lost
  })
  vi.spyOn(session, 'withSession').mockImplementation((_, { client }, use) =>
    use({
      client: newClient(client),
      logger: pino({}, { write: () => undefined }),
      brokers: [],
      openClient: newClient,
    }),
  )
  cluster.createTopic('orders', { partitions: 2 })
})

async function writeOrders(): Promise<void> {
  const messages = [0, 0, 1, 1].map((partition, index) => ({ partition, value: 'x', timestamp: `${1e12 + index}` }))
  await clock.settle((await lead('writer')).send({ topic: 'orders', messages }))
  await clock.advance(2_000)
}

test.each<[Partial<ReadFlags>, number]>([
  [{}, 4],
  [{ limit: 3 }, 3],
  [{ partition: 0 }, 2],
  [{ partition: 1, from: 1e12 + 3 }, 1],
])('read with %j prints %i of four records in two partitions', async (more, count) => {
  await writeOrders()
  expect(await clock.settle(read('orders', { ...flags, from: 'earliest', ...more }))).toBe(0)
  expect(lines).toHaveLength(count)
})

test('read --follow prints later records until its reader is gone', async () => {
  const reading = read('orders', { ...flags, from: 'latest', follow: true })
  await clock.advance(1_000)
  await writeOrders()
  loseOutput()
  expect(await clock.settle(reading)).toBe(0)
  expect(column('partition').map(String).sort()).toEqual(['0', '0', '1', '1'])
})

test.each([
  ['--limit is 0', () => read('orders', { ...flags, from: 'earliest', limit: 0 })],
  ['without --follow', () => read('orders', { ...flags, from: 'latest' })],
  ['--state-partitions needs --durable', () => init({ ...flags, statePartitions: 2 })],
  ['--placement needs --durable', () => init({ ...flags, placement: 'partition' })],
  ['--min-offset is "-1"', () => init({ ...flags, minOffset: '-1' })],
])('a wrong flag is refused: %s', async (words, call) => {
  await expect(clock.settle(call())).rejects.toThrow(words)
})

test.each([
  { roles: ['a', 'c'], seen: ['a', 'c'] },
  { roles: [], seen: ['a', 'b', 'c'] },
])('watch of $roles prints $seen', async ({ roles, seen }) => {
  for (const role of 'abc') await lead(role)
  const watching = watch(roles, flags)
  await clock.advance(3_000)
  loseOutput()
  expect(await clock.settle(watching)).toBe(0)
  expect(new Set(column('role'))).toEqual(new Set(seen))
})

test.each([
  [1, 3],
  [60_000, 0],
])('describe --wait-ms %i ends with %i, since only a renewal proves a lease', async (waitMs, code) => {
  for (const role of 'ab') await lead(role)
  await clock.advance(500)
  expect(await clock.settle(describe(['b', 'a'], { ...flags, waitMs }))).toBe(code)
  expect(column('role')).toEqual(['b', 'a'])
})

test('init makes and names each topic that is asked for', async () => {
  const more = { partitions: 3, notes: true, durable: ['a', 'b'], statePartitions: 2, placement: 'partition' } as const
  await clock.settle(init({ ...flags, ...more, output: 'table' }))
  expect(lines[0]).toMatch(/with 3 partitions.*the notes topic/)
  for (const name of 'ab') expect(lines[0]).toContain(`'${name}', with its state in 2 partitions, owned by partition`)
  expect(lines.join('')).not.toContain('cannot use')
})

test('forget removes a note only when the role is free, and says what it did', async () => {
  const leadership = await lead('a')
  await clock.settle(leadership.note('41'))
  await expect(clock.settle(forget('a', flags))).rejects.toThrow("stop the role's members first")
  await clock.settle(leadership.resign())
  for (const words of ['Removed the note', 'There was nothing to remove']) {
    expect(await clock.settle(forget('a', flags))).toBe(0)
    expect(printed.at(-1)).toContain(words)
  }
})

test('forget leaves the note to a live standby with a long lease that waits behind dead ones', async () => {
  const lease = { leaseMs: 120_000 }
  const leader = startProcess('leader', lease)
  await clock.settle((await clock.settle(leader.client.acquire('a'))).note('41'))
  for (const memberId of ['dead-1', 'dead-2', 'live']) {
    const standby = startProcess(memberId, lease)
    standby.client.acquire('a').catch(() => undefined)
    await clock.advance(100)
    if (memberId !== 'live') killProcess(standby)
  }
  killProcess(leader)
  await clock.settle(newClient().depose('a'))
  await expect(clock.settle(forget('a', flags))).rejects.toThrow('live holds it')
  expect((await clock.settle(newClient().describe('a', { notes: true }))).note?.text).toBe('41')
})

test('forget refuses an entity of a fleet, but no other name with a slash', async () => {
  await clock.settle(init({ ...flags, durable: ['carts'], statePartitions: 1 }))
  await expect(clock.settle(forget('carts/a/b', flags))).rejects.toThrow('mandate fleet forget carts ENTITY')
  expect(await clock.settle(forget('other/a', flags))).toBe(0)
})
