/** Never two workers, and never none in silence: after a lost write, a worker's `resign()`, and a late `stop`. */
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { type CoordinationClient, gracefulShutdown, type Leadership } from '../../../src/index.js'
import { aborted } from '../../support/aborted.js'
import { silentLogger } from '../../support/logger.js'
import { clock, cluster, failure, freshCluster, newClient, pause, until, useCluster } from '../../support/memory.js'

useCluster({ topics: ['out'] })

const member = (): CoordinationClient => newClient({ logger: silentLogger })
const never = (): Promise<never> => new Promise(() => {})
const ignore = (): void => {}
const tooLarge = { topic: 'out', messages: [{ value: Buffer.alloc(2e6) }] }
const refused = { code: 'REFUSED' }

function loseWrite(leadership: Leadership): void {
  leadership.send(tooLarge).catch(ignore)
  leadership.note('2').catch(ignore)
}

/** Resolves with the time from now until another process leads. */
async function takeOverMs(): Promise<number> {
  const began = clock.monotonicNow()
  await clock.settle(member().acquire('r'))
  return clock.monotonicNow() - began
}

function expectAbout(ms: number, expectedMs: number): void {
  expect(ms).toBeGreaterThanOrEqual(expectedMs - 100)
  expect(ms).toBeLessThan(expectedMs + 1_000)
}

type Work = (leadership: Leadership) => Promise<void>
type Form = (client: CoordinationClient, start: Work, stop: () => Promise<void>) => Promise<unknown>

const asFunction =
  (start: Work, stop: () => Promise<void>): Work =>
  async (leadership) => {
    await start(leadership)
    await aborted(leadership.signal)
    await stop()
  }

const forms = {
  'a function': (client, start, stop) => client.lead('r', asFunction(start, stop)),
  'a worker': (client, start, stop) => client.lead('r', { start, stop }),
  'a job': (client, start, stop) => client.schedule('r', '* * * * * *', asFunction(start, stop)),
  'runOncePer under lead': (client, start, stop) =>
    client.lead('r', (leadership) => client.runOncePer(leadership, 1_000, asFunction(start, stop))),
  'runOncePer after tryAcquire': async (client, start, stop) => {
    const leadership = await client.tryAcquire('r')
    return leadership && (await client.runOncePer(leadership, 1_000, asFunction(start, stop)))
  },
} satisfies Record<string, Form>

/** Resolves once `end` has aborted the signal of the first term. */
async function stopping(form: Form, end: (leadership: Leadership) => unknown, stop: () => Promise<void>) {
  const client = member()
  const terms: Leadership[] = []
  const start: Work = async (leadership) => {
    if (terms.push(leadership) === 1) await end(leadership)
  }
  const ended = form(client, start, stop).catch((error: unknown) => error)
  await until(() => terms[0]?.signal.aborted === true)
  return { client, terms, ended }
}

describe.each(Object.entries(forms))('after a lost write, %s', (_, form) => {
  test('keeps the role while it stops', async () => {
    await stopping(form, loseWrite, () => pause(8_000))
    expectAbout(await takeOverMs(), 8_000)
  })

  test('that hangs loses the role after a lease', async () => {
    await stopping(form, loseWrite, never)
    expectAbout(await takeOverMs(), 30_000)
  })

  test('that hangs does not run again in its process', async () => {
    const { client, terms } = await stopping(form, loseWrite, never)
    await clock.advance(100_000)
    expect([terms.length, client.isLeading('r')]).toEqual([1, false])
  })
})

describe('after a lost write', () => {
  test.each([
    ['stops in time', 8_000, false],
    ['stops too late', 40_000, false],
    ['loses the role meanwhile', 8_000, true],
  ])('and a work that %s, lead rejects with its error, and a schedule goes on', async (_, stopMs, isDeposed) => {
    const run = async (form: Form) => {
      freshCluster({ topics: ['out'] })
      const stopped = await stopping(form, loseWrite, () => pause(stopMs))
      if (isDeposed) await clock.settle(member().depose('r'))
      await clock.advance(60_000)
      return stopped
    }
    expect(await (await run(forms['a function'])).ended).toMatchObject(refused)
    expect(await (await run(forms['a worker'])).ended).toMatchObject(refused)
    expect((await run(forms['a job'])).terms).toHaveLength(2)
  })

  test("the run of a job that hangs is recorded by the write's error", async () => {
    const { client } = await stopping(forms['a job'], loseWrite, never)
    await clock.advance(31_000)
    expect(await clock.settle(client.runs('r'))).toMatchObject([{ outcome: 'failed' }])
  })

  test('runOncePer begins no run', async () => {
    const { client, terms } = await stopping(forms['a function'], loseWrite, never)
    const outcomes = terms.map((one) => client.runOncePer(one, 1_000, () => Promise.reject(new Error('has run'))))
    expect(await failure(Promise.all(outcomes))).toBe(terms[0]?.signal.reason)
    expect(await clock.settle(client.runs('r'))).toEqual([])
  })

  test('a progress timeout resigns at once', async () => {
    const form: Form = (client, start, stop) => client.lead('r', { start, stop }, { progressTimeoutMs: 5_000 })
    await stopping(form, loseWrite, never)
    expectAbout(await takeOverMs(), 5_000)
  })
})

describe.each<[string, (leadership: Leadership) => unknown]>([
  ['has lost a write', loseWrite],
  ['has resigned', (leadership) => leadership.resign()],
])('a worker that %s', (_, end) => {
  const stoppingFor8s = () => stopping(forms['a worker'], end, () => pause(8_000))

  test.each<[string, (client: CoordinationClient, leadership: Leadership) => unknown]>([
    ['nothing else', ignore],
    ['a resign()', (_, leadership) => leadership.resign()],
    ['a close', (client) => client.close()],
    ['a shutdown', (client) => gracefulShutdown({ client, signals: [] })()],
    ['a second call of lead', (client) => client.lead('r', async () => 0).catch(ignore)],
  ])('keeps the role until stop has ended, through %s', async (_, act) => {
    const { client, terms } = await stoppingFor8s()
    for (const leadership of terms) void act(client, leadership)
    expectAbout(await takeOverMs(), 8_000)
  })

  test('leaves its lease behind at a close that cannot wait', async () => {
    const { client } = await stoppingFor8s()
    void client.close({ timeoutMs: 0 })
    expect(await takeOverMs()).toBeGreaterThan(8_000)
  })

  test('keeps tryAcquire out, also that of its own client', async () => {
    const { client } = await stoppingFor8s()
    const tries = Promise.all([client.tryAcquire('r'), member().tryAcquire('r')])
    expect(await clock.settle(tries)).toEqual([undefined, undefined])
    expect(await takeOverMs()).toBeGreaterThan(7_000)
  })

  test('gives the role up when stop throws', async () => {
    const broken = new Error('broken')
    const { ended } = await stopping(forms['a worker'], end, () => pause(3_000).then(() => Promise.reject(broken)))
    expectAbout(await takeOverMs(), 3_000)
    expect(await clock.settle(ended)).toBe(broken)
  })

  test('holds up nobody for more than a lease if stop hangs', async () => {
    await stopping(forms['a worker'], end, never)
    expect(await takeOverMs()).toBeLessThan(32_000)
  })

  test('does not harm the successor of a depose', async () => {
    await stoppingFor8s()
    await clock.settle(member().depose('r'))
    const next = await clock.settle(member().acquire('r'))
    await clock.advance(9_000)
    expect(await clock.settle(member().describe('r'))).toMatchObject({ state: 'held' })
    expect(next.signal.aborted).toBe(false)
  })
})

test("a worker's resign() resolves with a dead token, although stop waits for the caller", async () => {
  let loop: Promise<unknown> | undefined
  const start = (leadership: Leadership): void => {
    loop = leadership.resign().then(async (outcome) => [outcome, await member().checkToken('r', leadership.token)])
  }
  const began = clock.monotonicNow()
  await clock.settle(member().lead('r', { start, stop: () => loop }))
  expect(await loop).toEqual(['resigned', 'superseded'])
  expect(clock.monotonicNow() - began).toBeLessThan(1_000)
})

describe('a call of lead that follows one whose worker is late', () => {
  /** The first call of one method takes 90 s. */
  function lateWorker(late: 'start' | 'stop') {
    const calls = { start: 0, stop: 0 }
    const step = async (name: typeof late): Promise<void> => {
      await pause(++calls[name] === 1 && name === late ? 90_000 : 100)
      worker.isOpen = name === 'start'
    }
    const worker = { isOpen: false, start: () => step('start'), stop: () => step('stop') }
    return worker
  }

  test.each([
    ['start', 'the same client'],
    ['stop', 'the same client'],
    ['start', 'a new client'],
    ['stop', 'a new client'],
  ] as const)('has a worker after a late %s, on %s', async (late, where) => {
    const worker = lateWorker(late)
    let client = member()
    const options = late === 'start' ? { progressTimeoutMs: 60_000 } : {}
    const ending = new AbortController()
    if (late === 'stop') clock.setTimer(1_000, () => ending.abort())
    await failure(client.lead('r', worker, { ...options, signal: ending.signal }))
    if (where === 'a new client') {
      await clock.settle(client.close())
      client = member()
    }
    void client.lead('r', where === 'a new client' ? worker : { ...worker }, options)
    await clock.advance(200_000)
    expect([worker.isOpen, client.isLeading('r'), client.health().isHealthy]).toEqual([true, true, true])
  })
})

describe('standbys that may not write', () => {
  async function denied() {
    const clients = ['a', 'b', 'c'].map((memberId) => newClient({ memberId, logger: silentLogger }))
    const ends: unknown[] = []
    for (const client of clients) {
      client.lead('r', ({ signal }) => aborted(signal)).catch((error: unknown) => ends.push(error))
      await clock.advance(300)
    }
    const rule = cluster.rule(
      {
        api: 'Produce',
        times: Number.POSITIVE_INFINITY,
        when: ({ request }) =>
          request.api === 'Produce' &&
          request.transactionalId === null &&
          request.topics.some(({ partitions }) =>
            partitions.some(({ batch }) =>
              batch.records.some(({ key, value }) => value !== null || Buffer.from(key ?? []).includes('~alive')),
            ),
          ),
      },
      { do: 'answer', errorCode: 29 },
    )
    await clock.advance(60_000)
    const healthy = () => clients.map((client) => client.health().isHealthy)
    return { clients, ends, rule, healthy }
  }

  test('are unhealthy meanwhile, and return to the queue', async () => {
    const { clients, ends, rule, healthy } = await denied()
    expect(healthy()).toEqual([true, false, false])
    expect(clients[1]?.health().roles).toMatchObject([{ activity: 'standing-by', lastError: { code: 'UNAUTHORIZED' } }])
    rule.remove()
    await clock.advance(5_000)
    const { roster } = await clock.settle(member().describe('r'))
    expect([roster.map(({ memberId }) => memberId).toSorted(), healthy(), ends]).toEqual([
      ['b', 'c'],
      [true, true, true],
      [],
    ])
  })

  test('outlast their leader, and one of them leads when the permission is back', async () => {
    const { clients, ends, rule } = await denied()
    await clock.settle(Promise.all(clients.slice(0, 1).map((client) => client.close())))
    await clock.advance(60_000)
    rule.remove()
    await clock.advance(10_000)
    expect([clients.filter((client) => client.isLeading('r')).length, ends]).toEqual([1, []])
  })
})

describe('several processes that call lead again and again', () => {
  const progressTimeoutMs = 15_000
  const tickMs = 500
  /** What happens in one term. A late `start` passes the progress timeout. */
  const turn = fc.record({
    end: fc.constantFrom('lost write', 'resign', 'abort', 'start throws', 'late start'),
    afterMs: fc.integer({ min: 0, max: 40_000 }),
    stopMs: fc.integer({ min: 0, max: 12_000 }),
  })
  const scenario = fc.record({
    seed: fc.nat(),
    processes: fc.array(fc.record({ isWorker: fc.boolean(), retries: fc.boolean() }), { minLength: 1, maxLength: 3 }),
    turns: fc.array(turn, { minLength: 1, maxLength: 6 }),
  })

  test('never have two workers, and never a healthy leader without one', { timeout: 120_000 }, async () => {
    const property = fc.asyncProperty(scenario, async ({ seed, processes, turns }) => {
      freshCluster({ seed, topics: ['out'] })
      const plans = [...turns]
      /** The terms whose work has begun, and has neither ended nor passed its progress timeout. */
      const working = new Set<Leadership>()
      let mostAtOnce = 0

      const states = processes.map(({ isWorker, retries }) => {
        /** `isOpen` is shared by all terms of the process, as a connection is. `busy` counts the pending steps. */
        const state = { client: member(), isOpen: false, busy: 0, idleTicks: 0 }
        const stopTimes = new Map<Leadership, number>()
        let ending = new AbortController()
        const step = async (ms: number, isOpen: boolean): Promise<void> => {
          state.busy++
          await pause(ms)
          state.isOpen = isOpen
          state.busy--
        }
        const start = async (leadership: Leadership): Promise<void> => {
          const { end, afterMs = 0, stopMs = 0 } = plans.shift() ?? {}
          mostAtOnce = Math.max(mostAtOnce, working.add(leadership).size)
          stopTimes.set(leadership, stopMs)
          if (end === 'start throws') throw new Error('broken')
          const isLate = isWorker && end === 'late start'
          if (isLate) clock.setTimer(progressTimeoutMs - 1, () => working.delete(leadership))
          await step(isLate ? progressTimeoutMs + 1_000 + afterMs : 100, true)
          clock.setTimer(afterMs, () => {
            if (leadership.signal.aborted) return
            if (end === 'lost write') loseWrite(leadership)
            if (end === 'resign' && isWorker) void leadership.resign()
            if (end === 'abort') ending.abort()
          })
        }
        const stop = async (leadership: Leadership): Promise<void> => {
          await step(stopTimes.get(leadership) ?? 0, false)
          working.delete(leadership)
        }
        const work: Work = async (leadership) => {
          try {
            await start(leadership)
            await aborted(leadership.signal)
          } finally {
            await stop(leadership)
          }
        }
        void (async () => {
          for (; ; ending = new AbortController()) {
            const options = { signal: ending.signal, onError: retries ? 'retry' : 'reject' } as const
            const leading = isWorker
              ? state.client.lead('r', { start, stop }, { ...options, progressTimeoutMs })
              : state.client.lead('r', work, options)
            await leading.catch(ignore)
            await pause(100)
          }
        })()
        return state
      })

      for (let ms = 0; ms < 60_000 + turns.length * 70_000; ms += tickMs) {
        await clock.advance(tickMs)
        expect(mostAtOnce).toBeLessThan(2)
        for (const state of states) {
          const isIdle = state.client.isLeading('r') && !state.isOpen && state.busy === 0
          state.idleTicks = isIdle && state.client.health().isHealthy ? state.idleTicks + 1 : 0
          expect(state.idleTicks, 'ticks of a healthy leader without a worker').toBeLessThan(2)
        }
      }
      const leaders = states.filter(({ client }) => client.isLeading('r'))
      expect([leaders.length, states.filter(({ isOpen }) => isOpen)]).toEqual([1, leaders])
    })
    await fc.assert(property, { seed: 1, numRuns: 40 })
  })
})
