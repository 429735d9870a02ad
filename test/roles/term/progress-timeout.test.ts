/** `progressTimeoutMs` of `lead`: what counts as progress, and what follows a timeout. */
import { describe, expect, test } from 'vitest'
import { deferred } from '../../../src/base/deferred.js'
import { sleep } from '../../../src/base/runtime.js'
import { gracefulShutdown, type Leadership, type LeadOptions } from '../../../src/index.js'
import { termOf } from '../../../src/roles/term/leadership.js'
import { fakeLeadership } from '../../../src/testing/index.js'
import { warningsTo, withCause } from '../../support/logger.js'
import { clock, cluster, failure, newClient, pause, record, until, withDelays, written } from '../../support/memory.js'
import { startProcess, useProcesses } from '../../support/memory-processes.js'

useProcesses({ ...withDelays, topics: ['orders', 'a', 'b'] })

const timeoutMs = 2_000
const never = (): Promise<never> => new Promise(() => {})
const isTimeout = { name: 'TimeoutError', message: expect.stringMatching(/'r'.* 2000 ms \(progressTimeoutMs\)/) }
const append = (topic: string) =>
  cluster.append(topic, 0, { records: [{ key: null, value: Buffer.from('x'), headers: [], timestamp: 0n }] })

/** Runs `work` in the first term, and only waits in later ones. */
async function leader(work: (leadership: Leadership) => Promise<unknown>, options: LeadOptions = {}) {
  const warnings: string[] = []
  const started = startProcess('leader', { logger: warningsTo(warnings, withCause) })
  const terms: Leadership[] = []
  const times: { began: number; abortedAfter?: number } = { began: 0 }
  const led = started.client.lead(
    'r',
    async (leadership) => {
      if (terms.push(leadership) > 1) return await working(leadership)
      times.began = clock.monotonicNow()
      leadership.signal.onabort = () => {
        times.abortedAfter = clock.monotonicNow() - times.began
      }
      return await work(leadership)
    },
    { progressTimeoutMs: timeoutMs, ...options },
  )
  led.catch(() => undefined)
  await until(() => terms.length === 1)
  return { ...started, warnings, terms, times, led, first: terms[0] as Leadership }
}

async function working(leadership: Leadership): Promise<void> {
  while (!leadership.signal.aborted) await pause(100).then(() => leadership.progress())
}

async function loop(leadership: Leadership, topic: string, handle: () => unknown = () => {}): Promise<void> {
  for await (const _ of leadership.read(topic, { from: 'earliest' })) await handle()
}

async function every(ms: number, { signal }: Leadership, act: () => unknown): Promise<void> {
  while (!signal.aborted) await pause(ms).then(act)
}

describe('the clock', () => {
  const feed = (leadership: Leadership, topic: string) => every(300, leadership, () => append(topic))
  const appendAfter = (ms: number, topic: string) => pause(ms).then(() => append(topic))
  const cases: [string, number | undefined, (leadership: Leadership) => Promise<unknown>][] = [
    ['a hang', 2_000, never],
    [
      'a hang after progress',
      3_500,
      (l) =>
        pause(1_500)
          .then(() => l.progress())
          .then(never),
    ],
    ['a heartbeat of writes', 2_000, (l) => every(100, l, () => Promise.all([l.send(record('x')), l.renew()]))],
    ['steady progress', undefined, working],
    ['an idle loop', undefined, (l) => loop(l, 'a')],
    ['a loop that is never iterated', 2_000, (l) => Promise.resolve(l.read('a')).then(never)],
    ['a slow loop', undefined, (l) => Promise.all([feed(l, 'a'), loop(l, 'a', () => pause(1_900))])],
    [
      'two slow loops that always handle a batch between them',
      undefined,
      (l) =>
        Promise.all([feed(l, 'a'), feed(l, 'b'), loop(l, 'a', () => pause(1_300)), loop(l, 'b', () => pause(1_900))]),
    ],
    ['a hung loop', 7_000, (l) => Promise.all([appendAfter(5_000, 'a'), loop(l, 'a', never)])],
    [
      'a hung loop beside an idle one',
      7_000,
      (l) => Promise.all([appendAfter(5_000, 'a'), loop(l, 'a', never), loop(l, 'b')]),
    ],
    [
      'a hung loop beside a busy one',
      7_000,
      (l) => Promise.all([appendAfter(5_000, 'a'), loop(l, 'a', never), feed(l, 'b'), loop(l, 'b', () => pause(50))]),
    ],
    [
      'a long batch with progress',
      undefined,
      (l) => Promise.all([appendAfter(0, 'a'), loop(l, 'a', () => working(l))]),
    ],
    [
      'a hang after a loop was left',
      8_500,
      async (l) => {
        void appendAfter(5_000, 'a')
        for await (const _ of l.read('a', { from: 'earliest' })) {
          await pause(1_500)
          break
        }
        await never()
      },
    ],
    [
      'a loop that reaches its end again and again',
      undefined,
      (l) =>
        every(1_500, l, async () => {
          for await (const _ of l.read('a', { from: 'earliest', until: 'end' }));
        }),
    ],
    [
      'a table that loads for long, between two waits',
      6_000,
      async (l) => {
        await pause(1_200)
        cluster.rule({ api: 'ListOffsets', times: 1 }, { do: 'delay', ms: 4_000 })
        await l.table('a')
        await never()
      },
    ],
  ]
  test.each(cases)('%s times out after %s ms', async (_, ms, work) => {
    const { times, first } = await leader(work)
    await clock.advance(60_000)
    if (ms === undefined) return expect(first.signal.aborted).toBe(false)
    expect(first.signal.reason).toMatchObject(isTimeout)
    expect(times.abortedAfter).toBeGreaterThanOrEqual(ms)
    expect(times.abortedAfter).toBeLessThan(ms + 150)
  })

  const aborted = (): AbortSignal => {
    const controller = new AbortController()
    cluster.rule({ api: 'ListOffsets', times: 1 }, { do: 'delay', ms: 1_000 })
    void pause(500).then(() => controller.abort())
    return controller.signal
  }
  const broken = (): unknown => JSON.parse('')
  test.each<[string, (leadership: Leadership) => Promise<unknown>]>([
    ['a table of a missing topic', (l) => l.table('missing')],
    ['a table that is aborted', (l) => l.table('a', { signal: aborted() })],
    ['a loop over a missing topic', (l) => loop(l, 'missing')],
    ['a loop that is aborted', (l) => l.read('b', { from: 'earliest', signal: aborted() }).next()],
    ['a loop whose handler throws', (l) => loop(l, 'a', broken)],
  ])('runs again after the failure of %s', async (_, fail) => {
    append('a')
    const caught = deferred<number>()
    const { first, times } = await leader(async (leadership) => {
      await fail(leadership).catch(() => caught.resolve(clock.monotonicNow()))
      await never()
    })
    const failedAfter = (await clock.settle(caught.promise)) - times.began
    await clock.advance(60_000)
    expect(first.signal.reason).toMatchObject(isTimeout)
    expect(times.abortedAfter).toBeLessThan(failedAfter + timeoutMs + 150)
  })

  test('lets waiting I/O run each time that the event loop has stood still', async () => {
    const { first, process } = await leader(async (leadership) => {
      while (!leadership.signal.aborted) {
        await pause(10)
        const sent = leadership.send(record('x'))
        process.compute(3_000)
        await sent
        leadership.progress()
      }
    })
    await clock.advance(20_000)
    expect(first.signal.aborted).toBe(false)
    expect((await written()).length).toBeGreaterThan(4)
  })

  test('finds a hang although the event loop is always late', async () => {
    const { first, process } = await leader(never)
    void (async () => {
      while (!first.signal.aborted) await sleep(process, 1).then(() => process.compute(700))
    })()
    await until(() => first.signal.aborted, 4_000)
    expect(first.signal.reason).toMatchObject(isTimeout)
  })

  test('is absent without the option, and in a fake', async () => {
    const { first } = await leader(never, { progressTimeoutMs: undefined })
    first.progress()
    await clock.advance(600_000)
    expect(first.signal.aborted).toBe(false)
    expect(fakeLeadership({ role: 'r' }).progress()).toBeUndefined()
  })

  test.each([0, -1, Number.NaN, '5000'])('refuses a timeout of %s', async (progressTimeoutMs) => {
    const options = { progressTimeoutMs } as Omit<LeadOptions, 'onError'>
    const refusal = { code: 'CONFIG', message: expect.stringContaining('progressTimeoutMs') }
    expect(await failure(newClient().lead('r', never, options))).toMatchObject(refusal)
    expect(await failure(newClient().schedule('r', '@daily', never, options))).toMatchObject(refusal)
  })
})

describe('at the timeout', () => {
  test('a standby takes over at once, and lead rejects with the reason of the signal', async () => {
    const { led, first, client } = await leader(never)
    const standby = startProcess('standby').client
    void standby.lead('r', working)
    await until(() => standby.isLeading('r'), timeoutMs + 200)
    expect(await failure(led)).toBe(first.signal.reason)
    expect(client.health().roles).toMatchObject([{ activity: 'stopped', isHealthy: false }])
  })

  test("with onError 'retry', the process warns once, and is a healthy standby", async () => {
    const { client, warnings } = await leader(never, { onError: 'retry' })
    void startProcess('standby').client.lead('r', working)
    await clock.advance(120_000)
    expect(client.health().roles).toMatchObject([{ activity: 'standing-by', isHealthy: true, holder: 'standby' }])
    expect(warnings).toEqual([expect.stringMatching(/'r' made no progress.*rejoins the election/)])
  })

  test('transactions are aborted, queued sends finish, and new writes are refused', async () => {
    const outcomes: Promise<unknown>[] = []
    const keep = (call: Promise<unknown>) =>
      outcomes.push(
        call.then(
          () => 'ok',
          (error) => (error.code === 'RESIGNED' ? error.code : error.name),
        ),
      )
    const { led } = await leader(async (leadership) => {
      keep(leadership.transact((transaction) => transaction.send(record('open')).then(never)))
      keep(leadership.send(record('queued')))
      keep(leadership.transact((transaction) => transaction.send(record('waiting')).then(never)))
      leadership.signal.addEventListener('abort', () => {
        keep(leadership.send(record('late')))
        keep(leadership.transact((transaction) => transaction.send(record('late'))))
        keep(leadership.note('late'))
        keep(leadership.renew())
      })
      await never()
    })
    const began = clock.monotonicNow()
    expect(await failure(led)).toMatchObject(isTimeout)
    expect(clock.monotonicNow() - began).toBeLessThan(timeoutMs + 200)
    expect(await Promise.all(outcomes)).toEqual(['TimeoutError', 'ok', 'TimeoutError', ...Array(4).fill('RESIGNED')])
    expect((await written()).map(({ value }) => String(value))).toEqual(['queued'])
  })

  test('after its own resignation, onError applies to the function', async () => {
    const { led } = await leader((leadership) => leadership.resign().then(never))
    expect(await failure(led)).toMatchObject(isTimeout)
  })

  test("after a lost role, lead competes again, also with onError 'reject'", async () => {
    const { terms, first, warnings } = await leader(never)
    await clock.settle(newClient().depose('r'))
    await until(() => terms.length === 2, timeoutMs + 1_000)
    expect(first.signal.reason).toMatchObject({ code: 'FENCED' })
    expect(warnings).toContainEqual(expect.stringContaining('no longer waits for it'))
  })

  test('during a shutdown, the leader resigns, lead resolves, and nothing counts as cut off', async () => {
    const { client, led } = await leader(never)
    const standby = startProcess('standby').client
    void standby.lead('r', working)
    const stopped = gracefulShutdown({ client, signals: [] })()
    await until(() => standby.isLeading('r'), timeoutMs + 200)
    expect(await clock.settle(Promise.all([led, stopped]))).toEqual([undefined, { cutRequests: 0, isClean: true }])
  })
})

describe('a function that was given up', () => {
  test('does not count for health in the pause after a lost role', async () => {
    const { client, first } = await leader(never, { progressTimeoutMs: 10_000, leaseMs: 3_000 })
    await clock.settle(newClient().depose('r'))
    await clock.advance(8_000)
    expect(client.health().roles).toMatchObject([{ problem: expect.stringContaining('its work still runs') }])
    await until(() => termOf(first).hang !== undefined)
    await clock.advance(1)
    expect(client.health().roles).toMatchObject([{ activity: 'between-terms', isHealthy: true }])
  })

  test('does not count at a later shutdown', async () => {
    const { client, terms } = await leader(never, { onError: 'retry' })
    await until(() => terms.length === 2)
    expect(await clock.settle(gracefulShutdown({ client, signals: [] })())).toMatchObject({ isClean: true })
  })

  test('cannot write when it wakes, and its error is only logged', async () => {
    const thaw = deferred<void>()
    const { terms, warnings } = await leader((l) => thaw.promise.then(() => l.send(record('late'))), {
      onError: 'retry',
    })
    await until(() => terms.length === 2)
    thaw.resolve()
    expect(await written()).toEqual([])
    expect(warnings.at(-1)).toMatch(/only logged.*was resigned/)
    expect(terms[1]?.signal.aborted).toBe(false)
  })

  test('does not keep the next term from timing out', async () => {
    const terms: Leadership[] = []
    const work = (leadership: Leadership) =>
      terms.push(leadership) === 2 ? every(100, leadership, () => terms[0]?.progress()) : never()
    void startProcess('a').client.lead('r', work, { progressTimeoutMs: timeoutMs, onError: 'retry' })
    await until(() => terms.length === 3, 3 * timeoutMs)
  })

  test('waits for the next term, if it closes the client', async () => {
    const thaw = deferred<void>()
    const { client } = startProcess('a')
    let terms = 0
    const work = async (leadership: Leadership) => {
      if (++terms === 1) return await thaw.promise.then(() => client.close())
      await working(leadership)
      await leadership.send(record('farewell'))
    }
    const led = client.lead('r', work, { progressTimeoutMs: timeoutMs, onError: 'retry' })
    await until(() => terms === 2)
    thaw.resolve()
    await clock.settle(led)
    expect(await written()).toHaveLength(1)
  })
})

test('a closed client leaves no timer for a function that it has cut off', async () => {
  const { client } = await leader(never, { progressTimeoutMs: 3_600_000 })
  await clock.settle(client.close())
  await clock.advance(120_000)
  expect(clock.pendingTimers).toBe(0)
})
