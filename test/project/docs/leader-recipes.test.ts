/** The short examples in the guides to roles, jobs and shards, run as they are printed, in virtual time. */
import { once } from 'node:events'
import { beforeEach, describe, expect, type Mock, test, vi } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { Fleet } from '../../../src/fleet/index.js'
import type { CoordinationClient, Leadership } from '../../../src/index.js'
import { LeaseStore } from '../../../src/leases/index.js'
import { numbers, recordOf, write } from '../../support/input-topic.js'
import { clock, cluster, failure, pause, until, useCluster, values, watchedClient } from '../../support/memory.js'
import { sectionOf, textOf } from './pages.js'
import { recipeOf } from './recipe-trial.js'
import { run } from './run-in-memory.js'
import { snippetsOf } from './snippets.js'

useCluster({ topics: ['archive', 'audit', 'commands', 'editions', 'measurements', 'refunds', 'reports'] })

let client: CoordinationClient
let printed: string[]
beforeEach(() => {
  client = watchedClient({ memberId: 'a' }).client
  printed = []
})

function example(guide: string, heading: string, given = {}, around = (code: string) => code): Promise<unknown> {
  const console = { log: (...words: unknown[]) => printed.push(words.join(' ')) }
  const delay = (ms: number, _value: undefined, { signal }: { signal: AbortSignal }) => sleep(clock, ms, signal)
  return run(around(recipeOf(guide, `## ${heading}`)), client, { console, delay, once, ...given })
}

const archivedTimes = (): bigint[] =>
  cluster.batches('archive', 0).flatMap(({ records }) => records.map(({ timestamp }) => timestamp))

const stop = (running: Promise<unknown>): Promise<unknown> => clock.settle(Promise.all([running, client.close()]))

describe('a leader', () => {
  let leadership: Leadership
  beforeEach(async () => {
    leadership = await clock.settle(client.acquire('controller'))
  })

  test('goes on after a refused record, but not after its term', async () => {
    const send = (report: string) => example('writing.md', 'Handle a failed write', { leadership, report })
    await clock.settle(send('x'.repeat(2_000_000)))
    await until(() => values('audit').length === 1)
    expect(values('reports')).toEqual([])
    await clock.settle(leadership.resign())
    expect(await failure(send('x'))).toMatchObject({ code: 'RESIGNED' })
  })

  test('writes all readings in order with a bounded number in flight', async () => {
    async function* read(): AsyncGenerator<string> {
      for (const value of numbers(1_200)) {
        if (value === '500') expect(values('measurements')).not.toEqual([])
        yield value
      }
    }
    await clock.settle(example('writing.md', 'Avoid overload', { leadership, readings: read() }))
    await clock.advance(50)
    expect(values('measurements')).toEqual(numbers(1_200))
  })

  test('sends no mail once it is deposed', async () => {
    const fetch = vi.fn(async () => new Response())
    const mail = () => example('effects.md', 'A target that cannot check the term', { leadership, fetch })
    await clock.settle(mail())
    await clock.settle(watchedClient().client.depose('controller'))
    expect(await failure(mail())).toMatchObject({ code: 'FENCED' })
    expect(fetch).toHaveBeenCalledOnce()
  })

  test('knows whether it leads', async () => {
    const leads = () => example('roles.md', 'Ask whether this process leads', {}, (code) => `${code}return isLeader`)
    const next = watchedClient({ memberId: 'b' }).client.acquire('controller')
    await clock.advance(1_000)
    expect(await leads()).toBe(true)
    await clock.settle(Promise.all([leadership.resign(), next]))
    expect(await leads()).toBe(false)
  })

  test.each([
    ['README.md', '## Ask who leads', () => ['a', 'no known leader']],
    [
      'docs/guides/roles.md',
      '## Find out who leads',
      () => [`a leads in term ${leadership.term}`, 'no known leader: held, token superseded'],
    ],
  ])('is named by the sample of %s until the broker fences it', async (page, heading, expected) => {
    const code = snippetsOf(page, sectionOf(page, heading))[0]?.code.replace('greeter', 'controller') ?? ''
    const ask = () => clock.settle(run(code, client, { console: { log: (line: string) => printed.push(line) } }))
    await ask()
    await clock.advance(15_000)
    await clock.settle(cluster.mint('controller'))
    await ask()
    expect(printed).toEqual(expected())
  })

  test('publishes an address, which is not given out once the broker has fenced it', async () => {
    const ask = (given: Pick<Leadership, 'note'>) =>
      clock.settle(example('roles.md', 'Send requests to the leader', { leadership: given }))
    await ask(await clock.settle(watchedClient().client.acquire('orders')))
    await clock.advance(15_000)
    await clock.settle(cluster.mint('orders'))
    expect(await clock.settle(client.describe('orders'))).toMatchObject({ state: 'held' })
    await ask({ note: vi.fn() })
    expect(printed).toEqual(['the leader is at http://10.0.0.7:3000'])
  })

  test('removes its label when it stops', async () => {
    const label = { takeOver: vi.fn(), removeIfOurs: vi.fn() }
    const running = example('effects.md', "Undo a former leader's setup", { label })
    await until(() => label.takeOver.mock.calls.length === 1)
    expect(label.removeIfOurs).not.toHaveBeenCalled()
    await stop(running)
    expect(label.removeIfOurs).toHaveBeenCalledOnce()
  })
})

test("the production guide's leader keeps its term, and gives it up when a step hangs", async () => {
  const signals: AbortSignal[] = []
  const step = (signal: AbortSignal) => (signals.push(signal) === 100 ? new Promise(() => {}) : undefined)
  const leaderOf = (code: string) =>
    code.slice(code.indexOf('async function')).replace(/\/\/ Do one step.*/, 'await step(signal)')
  const running = example('production.md', 'The program', { step }, leaderOf)
  await until(() => signals.length === 101, 170_000)
  expect(new Set(signals.slice(0, 100)).size).toBe(1)
  expect(signals[0]?.reason).toMatchObject({ name: 'TimeoutError' })
  await stop(running)
})

describe('a leader that backs off for longer than its progress timeout', () => {
  /** Returns the signal and the second of each call. The first call fails, and the third hangs. */
  async function callsOf(code: string): Promise<{ signal: AbortSignal; second: number }[]> {
    const calls: { signal: AbortSignal; second: number }[] = []
    const began = clock.monotonicNow()
    const callApi = async (signal: AbortSignal): Promise<void> => {
      calls.push({ signal, second: Math.floor((clock.monotonicNow() - began) / 1_000) })
      if (calls.length === 1) throw new Error('Status 429')
      if (calls.length === 3) await new Promise(() => {})
    }
    const delay = (ms: number, _value: undefined, { signal }: { signal: AbortSignal }) => sleep(clock, ms, signal)
    const running = run(code, client, { callApi, delay, console: { error: vi.fn() } })
    await until(() => calls.length === 4, 400_000)
    await stop(running)
    return calls
  }
  const recipe = recipeOf('production.md', '### Wait longer than the timeout')

  test('keeps its term, and gives it up when a call hangs', async () => {
    const calls = await callsOf(recipe)
    expect(calls.slice(0, 3).map(({ second }) => second)).toEqual([0, 300, 310])
    expect(calls.map(({ signal }) => signal === calls[0]?.signal)).toEqual([true, true, true, false])
  })

  test('loses its term without the calls of progress', async () => {
    const [first, second] = await callsOf(recipe.replace('leadership.progress()', ''))
    expect(first?.signal.reason).toMatchObject({ name: 'TimeoutError' })
    expect(second?.second).toBeLessThan(70)
  })
})

describe('a preferred zone', () => {
  const [preferred, other] = ['eu-west-1a', 'eu-west-1b']
  let leaders: string[]
  beforeEach(() => {
    leaders = []
  })

  function start(memberId: string, ZONE: string): { crash(): void; stop(): Promise<void> } {
    const link = cluster.link()
    const { client } = watchedClient({ memberId, kafka: link })
    const control = async (leadership: Leadership): Promise<void> => {
      leaders.push(memberId)
      for (; ; await sleep(clock, 1_000, leadership.signal)) leadership.progress()
    }
    const setTimeout = (act: () => void, ms: number) => ({ unref: () => clock.setTimer(ms, act) })
    const clearTimeout = (timer?: { cancel(): void }) => timer?.cancel()
    const given = {
      control,
      once,
      setTimeout,
      clearTimeout,
      process: { env: { ZONE } },
    }
    // A rejection fails the run of the tests. In a program, it would print a warning at each shutdown.
    void run(recipeOf('fail-over.md', '## Prefer a zone'), client, given)
    return { crash: () => link.cut(), stop: () => clock.settle(client.close()) }
  }

  test('gets the role back after the hold-down, and loses it only when its last replica has died', async () => {
    start('backup', other)
    await clock.advance(10_000)
    const first = start('first', preferred)
    await clock.advance(55_000)
    expect(leaders).toEqual(['backup'])
    await clock.advance(10_000)
    const second = start('second', preferred)
    start('late backup', other)
    await clock.advance(5_000)
    first.crash()
    await clock.advance(120_000)
    expect(leaders).toEqual(['backup', 'first', 'second'])
    second.crash()
    await clock.advance(45_000)
    expect(leaders.slice(3)).toEqual([expect.stringContaining('backup')])
  })

  test('keeps the role through a rolling deploy', async () => {
    const old = [start('old 1', preferred)]
    await clock.advance(1_000)
    old.push(start('old 2', preferred))
    start('backup', other)
    for (const [index, replica] of old.entries()) {
      await clock.advance(10_000)
      await replica.stop()
      await clock.advance(1_000)
      start(`new ${index + 1}`, preferred)
    }
    await clock.advance(10_000)
    expect(leaders).toEqual(['old 1', 'old 2', 'new 1'])
  })

  test('does not get the role while its replicas die at their start', async () => {
    start('backup', other)
    await clock.advance(10_000)
    for (let count = 0; count < 8; count++) {
      const { crash } = start(`replica ${count}`, preferred)
      await clock.advance(20_000)
      crash()
    }
    expect(leaders).toEqual(['backup'])
  })
})

describe('a job', () => {
  test('fails the run whose request hangs', async () => {
    clock.stepWall(Date.parse('2027-03-26T02:59:50Z') - clock.wallNow())
    const running = example('jobs.md', 'Notice a run that hangs', { fetch: () => new Promise(() => {}) })
    await clock.advance(75_000)
    expect(await clock.settle(client.runs('refresh'))).toMatchObject([{ outcome: 'due' }, { outcome: 'failed' }])
    await stop(running)
  })

  test.each([
    ['as printed', (code: string) => code, 1],
    ['without its check', (code: string) => code.replace(/^ {2}if .*\n/m, ''), 2],
  ])("of README, %s, is repeated by a deploy after the run's write", async (_, edit, reports) => {
    clock.stepWall(Date.parse('2027-03-26T02:59:50Z') - clock.wallNow())
    const [job] = snippetsOf('README.md', sectionOf('README.md', '## Jobs, shards and entities'))
    const code = edit(job?.code ?? '')
    const stopping = code.replace(/\}\)\n$/, "await once(leadership.signal, 'abort')\n})")
    const old = run(stopping, client, { once })
    await until(() => values('reports').length === 1, 20_000)
    await stop(old)
    client = watchedClient({ memberId: 'b' }).client
    const next = run(code, client)
    await clock.advance(10_000)
    expect(await clock.settle(client.runs('report'))).toContainEqual(
      expect.objectContaining({ outcome: 'done', attempt: 2 }),
    )
    expect(values('reports')).toHaveLength(reports)
    await stop(next)
  })

  test("of the guide's first example sends once, although its run is repeated", async () => {
    clock.stepWall(Date.parse('2027-03-26T01:59:50Z') - clock.wallNow())
    const [job] = snippetsOf('jobs.md', textOf('docs/guides/jobs.md'))
    const running = run(job?.code ?? '', client)
    await until(() => values('reports').length === 1, 20_000)
    await clock.settle(client.trigger('nightly-report', { due: Date.parse('2027-03-26T02:00:00Z') }))
    await clock.advance(10_000)
    expect(await clock.settle(client.runs('nightly-report'))).toContainEqual(
      expect.objectContaining({ outcome: 'done', attempt: 2 }),
    )
    expect(values('reports')).toEqual(['the report'])
    await stop(running)
  })

  test('is repeated by hand, paused and resumed', async () => {
    const attempts: number[] = []
    void client.schedule('nightly-report', '0 3 * * *', async (_, { attempt }) => {
      attempts.push(attempt)
      if (attempt === 1) throw new Error('The database is down')
    })
    clock.stepWall(Date.parse('2027-03-26T02:59:50Z') - clock.wallNow())
    await clock.advance(20_000)
    await clock.settle(example('jobs.md', 'Run a job by hand'))
    const later = (code: string) => code.replace('// Later:', 'clock.stepWall(86_400_000)')
    await clock.settle(example('jobs.md', 'Pause a job', { clock }, later))
    expect([printed, attempts]).toEqual([['begun'], [1, 2]])
    expect((await clock.settle(client.runs('nightly-report')))[1]).toMatchObject({ reason: 'paused' })
  })

  test('gives the copies in its archive the time of the run', async () => {
    const startedAt = clock.wallNow()
    cluster.createTopic('orders')
    cluster.append('orders', 0, { records: [{ ...recordOf('old'), timestamp: BigInt(startedAt - 30 * 86_400_000) }] })
    const running = example('jobs.md', 'Read in a job')
    await until(() => values('archive').length > 0, 60_000)
    await stop(running)
    expect(values('archive')).toEqual(['old'])
    expect(Math.min(...archivedTimes().map(Number))).toBeGreaterThanOrEqual(startedAt)
  })
})

describe('a shard', () => {
  const orders = numbers(25)
  const inShard = (code: string) => `await fleet.lead('orders', 12, async (shard) => {\n${code}})`
  let fleet: Fleet
  beforeEach(() => {
    cluster.createTopic('orders', { partitions: 12 })
    write(3, orders, 'orders')
    fleet = new Fleet({ client, name: 'billing' })
  })

  async function finish(groupId: string, running: Promise<unknown>): Promise<void> {
    const end = BigInt(orders.length)
    await until(() => cluster.committedOffsets(groupId).some(({ offset }) => offset === end), 60_000)
    await stop(running)
  }

  /** A loop's first batch has one message, so a repeat of it shows as a second '0'. */
  const handledBy = (handler: Mock): string[] =>
    handler.mock.calls.flatMap(([messages]) => messages.map(({ value }: { value: unknown }) => String(value)))

  test('repeats the batch that it could not save', async () => {
    const save = vi.fn().mockRejectedValueOnce(new Error('down'))
    await finish('saver', example('shards.md', 'Retry a failed batch', { fleet, save }))
    expect(handledBy(save)).toEqual(['0', ...orders])
  })

  test('handles ten messages at a time', async () => {
    const inFlight: number[] = []
    let count = 0
    async function notify(): Promise<void> {
      inFlight.push(++count)
      await pause(100)
      count--
    }
    await finish('notifier', example('shards.md', 'Order, batch size and rate', { fleet, notify }, inShard))
    expect([inFlight.length, Math.max(...inFlight)]).toEqual([25, 10])
  })
})

test('the holder of a single lease learns that it has expired', async () => {
  await clock.settle(example('leases.md', 'Hold a single lease', { store: new LeaseStore({ client }) }))
  expect(printed).toEqual([])
  await clock.advance(30_000)
  expect(printed).toEqual(['partition 7 is no longer ours'])
})

test("the roles guide's worker is active in one replica at a time", async () => {
  const active = new Set<CoordinationClient>()
  const standby = watchedClient().client
  const running = [client, standby].map((one) => {
    const worker = { open: async () => active.add(one), close: async () => active.delete(one) }
    return run(recipeOf('roles.md', '## Keep one active instance of a worker'), one, { worker })
  })
  await clock.advance(100_000)
  const [leader, ...others] = active
  expect(others).toEqual([])
  await clock.settle((leader as CoordinationClient).close())
  await clock.advance(1_000)
  expect([...active]).toEqual([leader === client ? standby : client])
  await clock.settle(Promise.all([...running, client.close(), standby.close()]))
  expect(active.size).toBe(0)
})
