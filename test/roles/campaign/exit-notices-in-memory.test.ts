/** What standbys and observers make of an exit notice on a `MemoryCluster`, and what a standby logs. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { closableRuntime } from '../../../src/base/closable-runtime.js'
import { openKafka } from '../../../src/cli/kafka.js'
import { type CoordinationClient, gracefulShutdown } from '../../../src/index.js'
import { silentLogger } from '../../support/logger.js'
import {
  clock,
  cluster,
  durationOf,
  newClient,
  until,
  useCluster,
  watchedClient,
  withDelays,
} from '../../support/memory.js'

useCluster({ ...withDelays, brokers: 3 })

function mortal(memberId: string) {
  const acts = new Set<() => void>()
  const atExit = (act: () => void) => {
    acts.add(act)
    return () => void acts.delete(act)
  }
  const runtime = { ...closableRuntime(clock, new AbortController().signal), atExit }
  const client = newClient({ kafka: cluster, runtime, memberId, exitNotice: true, logger: silentLogger })
  const exit = () => {
    for (const act of acts) act()
  }
  return { client, exit, listens: () => acts.size > 0 }
}

test('describe, roles and watch show the lease as expired at once, and tryAcquire takes the role', async () => {
  const { client, exit } = mortal('a')
  await clock.settle(client.acquire('role'))
  await clock.advance(1_000)
  const observer = newClient()
  const watch = observer.watch('role')[Symbol.asyncIterator]()
  expect((await clock.settle(watch.next())).value).toMatchObject({ state: 'held' })
  const next = watch.next()
  exit()
  expect(await durationOf(next)).toBeLessThan(100)
  const expired = { state: 'expired', holder: 'a', lease: { expiresInMs: 0 } }
  expect((await next).value).toMatchObject(expired)
  for (const reader of [observer, newClient()])
    expect(await clock.settle(reader.describe('role'))).toMatchObject(expired)
  expect(await clock.settle(newClient().roles())).toMatchObject([expired])
  const taken = newClient().tryAcquire('role')
  expect(await durationOf(taken)).toBeLessThan(100)
  expect(await taken).toBeDefined()
})

test.each([
  [29_000, 'held'],
  [30_000, 'expired'],
])('a successor that exits after %i ms leaves its lease %s', async (ms, state) => {
  const [a, b] = [mortal('a'), mortal('b')]
  await clock.settle(a.client.acquire('role'))
  const won = b.client.acquire('role')
  await clock.advance(1_000)
  a.exit()
  expect(await durationOf(won)).toBeLessThan(100)
  await clock.advance(ms)
  b.exit()
  await clock.advance(100)
  expect(await clock.settle(newClient().describe('role'))).toMatchObject({ holder: 'b', state })
})

test('each standby says once why it waits for the lease of a successor that has exited', async () => {
  const [a, b] = [mortal('a'), mortal('b')]
  const [early, late, trying] = [watchedClient(), watchedClient(), watchedClient()]
  await clock.settle(a.client.acquire('role'))
  const won = b.client.acquire('role')
  await clock.advance(1_000)
  void early.client.acquire('role')
  await clock.advance(1_000)
  a.exit()
  await clock.settle(won)
  await clock.advance(2_000)
  expect(early.warnings).toEqual([])
  b.exit()
  await clock.advance(1_000)
  void late.client.acquire('role')
  await clock.settle(trying.client.tryAcquire('role'))
  await clock.advance(90_000)
  const line = expect.stringMatching(/^'b' has left role 'role' .* wait 2\d{4} ms .* takeover from a crash/)
  expect([early.warnings, late.warnings, trying.warnings]).toEqual([[line], [line], []])
})

test('a standby without a logger gives that reason as a process warning', async () => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  onTestFinished(() => emitWarning.mockRestore())
  const [a, b] = [mortal('a'), mortal('b')]
  await clock.settle(a.client.acquire('role'))
  const won = b.client.acquire('role')
  await clock.advance(1_000)
  a.exit()
  await clock.settle(won)
  void newClient().acquire('role')
  await clock.advance(1_000)
  b.exit()
  await clock.advance(1_000)
  expect(emitWarning.mock.calls).toEqual([[expect.stringMatching(/^'b' has left role/), { type: 'MandateWarning' }]])
})

test('a standby gives no such reason after a resignation or a deposal', async () => {
  const [a, b, standby] = [mortal('a'), mortal('b'), watchedClient()]
  const first = await clock.settle(a.client.acquire('role'))
  const second = b.client.acquire('role')
  await clock.advance(1_000)
  const third = standby.client.acquire('role')
  await clock.advance(1_000)
  await clock.settle(Promise.all([first.resign(), second]))
  await clock.settle(Promise.all([newClient().depose('role'), third]))
  expect(standby.warnings).toEqual([])
})

const hang = (): Promise<never> => new Promise(() => undefined)

describe.each<[string, (client: CoordinationClient) => Promise<unknown>]>([
  ['close', (client) => client.close({ timeoutMs: 1_000 })],
  ['gracefulShutdown', (client) => gracefulShutdown({ client, signals: [] })()],
])('after %s has cut a leader off', (_, stop) => {
  async function cutOff() {
    const leader = mortal('a')
    void leader.client.lead('role', hang)
    void leader.client.schedule('job', '* * * * * *', hang)
    await clock.advance(3_000)
    const standby = newClient({ memberId: 'b' })
    const won = Promise.all([standby.acquire('role'), standby.acquire('job')])
    await clock.settle(stop(leader.client))
    return { ...leader, standby, won }
  }

  test('the exit hands over, and nothing before it does', async () => {
    const { exit, standby, won } = await cutOff()
    await clock.advance(12_000)
    expect([standby.isLeading('role'), standby.isLeading('job')]).toEqual([false, false])
    exit()
    expect(await durationOf(won)).toBeLessThan(100)
  })

  test('an exit after the lease leaves a newer process with that id in its place', async () => {
    const { exit, listens, standby } = await cutOff()
    await clock.advance(31_000)
    expect(listens()).toBe(false)
    void newClient({ memberId: 'a' }).acquire('role')
    await clock.advance(1_000)
    const { roster } = await clock.settle(standby.describe('role'))
    exit()
    await clock.advance(1_000)
    expect(await clock.settle(standby.describe('role'))).toMatchObject({ holder: 'b', roster })
    expect(roster).toMatchObject([{ memberId: 'a' }])
  })
})

test('close keeps no notice for a hung leader that was deposed', async () => {
  const { client, listens } = mortal('a')
  void client.lead('role', hang)
  await clock.advance(1_000)
  await clock.settle(newClient().depose('role'))
  await clock.settle(client.close({ timeoutMs: 1_000 }))
  expect(listens()).toBe(false)
})

test('a socket whose ping got no response is replaced, and carries the notice', async () => {
  const { client, exit } = mortal('a')
  await clock.settle(client.acquire('role'))
  cluster.rule({ api: 'ApiVersions' }, { do: 'delay', ms: 600_000 })
  await clock.advance(11_000)
  exit()
  await clock.advance(100)
  expect(await clock.settle(newClient().describe('role'))).toMatchObject({ state: 'expired' })
})

test('a standby logs once whom it waits for; tryAcquire and the commands do not', async () => {
  const lines: unknown[] = []
  const logger = { ...silentLogger, info: (...line: unknown[]) => void lines.push(line) }
  await clock.settle(newClient({ memberId: 'a', leaseMs: 9_000 }).acquire('role'))
  await clock.settle(newClient({ logger }).tryAcquire('role'))
  void newClient({ logger: openKafka({}, logger).options.logger }).acquire('role')
  void newClient({ memberId: 'b', logger }).acquire('role')
  await until(() => lines.length > 0, 100)
  await clock.advance(70_000)
  expect(lines).toEqual([
    [
      { component: 'mandate', event: 'standby', role: 'role', member: 'b', holder: 'a', leaseMs: 9_000 },
      "Waiting as a standby for role 'role': 'a' holds a lease of 9000 ms",
    ],
  ])
})
