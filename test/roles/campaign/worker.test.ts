/** The form `{ start, stop }` of `lead`. */
import { beforeEach, describe, expect, expectTypeOf, test } from 'vitest'
import { type CoordinationClient, gracefulShutdown, type Leadership } from '../../../src/index.js'
import { aborted } from '../../support/aborted.js'
import { silentLogger } from '../../support/logger.js'
import { clock, durationOf, failure, newClient, pause, until, useCluster } from '../../support/memory.js'

useCluster({ topics: ['in'] })

type Step = (leadership: Leadership, count: number) => unknown

/** An ordinary worker, whose methods need their `this`. */
class Poller {
  isActive = false
  readonly calls: string[] = []
  readonly #steps: { readonly start?: Step; readonly stop?: Step }

  constructor(steps: { readonly start?: Step; readonly stop?: Step } = {}) {
    this.#steps = steps
  }

  async start(leadership: Leadership): Promise<void> {
    await this.#call('start', leadership)
    this.isActive = true
  }

  async stop(leadership: Leadership): Promise<void> {
    await this.#call('stop', leadership)
    this.isActive = false
  }

  #call(name: 'start' | 'stop', leadership: Leadership): unknown {
    this.calls.push(name)
    return this.#steps[name]?.(leadership, this.calls.filter((one) => one === name).length)
  }
}

const broken = new Error('broken')
const fail = (): Promise<never> => Promise.reject(broken)
const never = (): Promise<never> => new Promise(() => {})
const first =
  (step: Step): Step =>
  (leadership, count) =>
    count === 1 ? step(leadership, count) : undefined
const member = (): CoordinationClient => newClient({ logger: silentLogger })
const depose = (): Promise<unknown> => clock.settle(member().depose('r'))
const stateOfRole = async (): Promise<string> => (await clock.settle(member().describe('r'))).state
const timed = { progressTimeoutMs: 10_000, onError: 'retry' } as const

let client: CoordinationClient
beforeEach(() => {
  client = member()
})

test('one of three replicas is active, and the next starts only after stop has ended', async () => {
  const replicas = [client, member(), member()].map((one) => {
    const poller = new Poller({ start: () => pause(200), stop: () => pause(3_000) })
    return { one, poller, leading: one.lead('r', poller) }
  })
  const active = () => replicas.filter(({ poller }) => poller.isActive)
  for (let round = 0; round < 3; round++) {
    await clock.advance(100_000)
    const [leader, ...others] = active()
    expect([leader?.one.health().isHealthy, others]).toEqual([true, []])
    const closed = leader?.one.close()
    await clock.advance(2_900)
    expect(replicas.flatMap(({ poller }) => poller.calls).filter((call) => call === 'start')).toHaveLength(round + 1)
    expect(await clock.settle(Promise.all([closed, leader?.leading]))).toEqual([undefined, undefined])
  }
  expect(active()).toEqual([])
})

describe('a role that is lost during start', () => {
  test.each([
    [3_000, ['start', 'stop']],
    [20_000, ['start', 'stop', 'stop']],
  ])('is stopped, if start takes %i ms', async (startMs, calls) => {
    const [slow, next] = [new Poller({ start: () => pause(startMs) }), new Poller()]
    void client.lead('r', slow)
    await until(() => slow.calls.length === 1)
    void member().lead('r', next)
    await clock.advance(500)
    await depose()
    await clock.advance(60_000)
    expect([slow.calls, slow.isActive, next.isActive]).toEqual([calls, false, true])
    expect(client.health()).toMatchObject({ isHealthy: true, roles: [{ activity: 'standing-by' }] })
  })

  test('gets its stop 5 s after the abort, and no new term while start is pending', async () => {
    let signal: AbortSignal | undefined
    const poller = new Poller({
      start(leadership) {
        signal = leadership.signal
        return never()
      },
    })
    void client.lead('r', poller)
    await until(() => signal !== undefined)
    void member().depose('r')
    await clock.settle(aborted(signal as AbortSignal))
    await clock.advance(4_990)
    expect(poller.calls).toEqual(['start'])
    await clock.advance(20)
    expect(poller.calls).toEqual(['start', 'stop'])
    await clock.advance(60_000)
    expect([poller.calls.length, client.health().isHealthy]).toEqual([2, false])
  })
})

describe('a start that throws', () => {
  test.each<[string, Step]>([
    ['succeeds', () => {}],
    ['waits for the signal', ({ signal }) => aborted(signal)],
    ['throws too', () => Promise.reject(new Error('not running'))],
  ])('rejects lead, after a stop that %s', async (_, stop) => {
    const poller = new Poller({ start: fail, stop })
    expect(await failure(client.lead('r', poller))).toBe(broken)
    expect([poller.calls, client.health().isHealthy, await stateOfRole()]).toEqual([['start', 'stop'], false, 'vacant'])
  })

  test('is retried with onError, although its stop throws too', async () => {
    const poller = new Poller({ start: first(fail), stop: first(fail) })
    void client.lead('r', poller, { onError: 'retry' })
    await until(() => poller.isActive)
    expect(poller.calls).toEqual(['start', 'stop', 'start'])
  })
})

describe.each<[string, Step, object]>([
  ['throws', fail, { message: 'broken' }],
  ['times out', never, { message: expect.stringContaining('made no progress') }],
])('a stop that %s rejects lead in spite of onError, and the role is unhealthy', (_, stop, error) => {
  test.each<[string, (leadership: Leadership, ending: AbortController) => unknown]>([
    ['a loss', () => member().depose('r')],
    ['an abort', (_, ending) => ending.abort()],
    ['a resignation', (leadership) => leadership.resign()],
    ['a progress timeout', (leadership) => leadership.progress()],
  ])('after %s', async (_, end) => {
    const ending = new AbortController()
    const poller = new Poller({ start: (leadership) => void pause(100).then(() => end(leadership, ending)), stop })
    expect(await failure(client.lead('r', poller, { ...timed, signal: ending.signal }))).toMatchObject(error)
    await clock.advance(60_000)
    expect([poller.calls, await stateOfRole()]).toEqual([['start', 'stop'], 'vacant'])
    expect(client.health()).toMatchObject({ isHealthy: false, roles: [{ activity: 'stopped', lastError: error }] })
  })
})

test('a worker that resigns is stopped, and lead resolves', async () => {
  const poller = new Poller({ start: (leadership) => leadership.resign() })
  expect(await clock.settle(client.lead('r', poller))).toBeUndefined()
  expect([poller.calls, client.health()]).toEqual([['start', 'stop'], { isHealthy: true, roles: [] }])
})

describe('the progress clock', () => {
  test('stands still after start, until the first progress', async () => {
    const terms: Leadership[] = []
    const start: Step = (leadership) => {
      terms.push(leadership)
      leadership.progress()
    }
    const poller = new Poller({ start, stop: () => pause(3_000) })
    void client.lead('r', poller, timed)
    await clock.advance(100_000)
    terms[0]?.progress()
    await clock.advance(9_900)
    expect(poller.calls).toEqual(['start'])
    await clock.advance(2_000)
    expect([terms[0]?.signal.reason.name, await stateOfRole()]).toEqual(['TimeoutError', 'vacant'])
    expect(poller.calls).toEqual(['start', 'stop'])
    await clock.advance(100_000)
    expect([poller.calls, poller.isActive]).toEqual([['start', 'stop', 'start'], true])
  })

  test.each([0, 1_000])("counts a batch that the worker's loop handles, after a start of %i ms", async (startMs) => {
    await clock.settle(client.lead('w', (writer) => writer.send({ topic: 'in', messages: [{ value: 'a' }] })))
    const start: Step = (leadership) => {
      void leadership.read('in', { from: 'earliest' }).next()
      return pause(startMs)
    }
    const leading = client.lead('r', new Poller({ start }), { progressTimeoutMs: 10_000 })
    expect(await failure(leading)).toMatchObject({ name: 'TimeoutError' })
  })

  test('gives up a start that hangs, and its late stop leaves no later term without its worker', async () => {
    const poller = new Poller({ start: first(() => pause(60_000)) })
    void client.lead('r', poller, timed)
    await clock.advance(12_000)
    expect([poller.calls, await stateOfRole()]).toEqual([['start'], 'vacant'])
    await clock.advance(20_000)
    expect([poller.calls, poller.isActive]).toEqual([['start', 'stop', 'start'], true])
    await clock.advance(60_000)
    expect([poller.calls.slice(3), poller.isActive, client.isLeading('r')]).toEqual([
      ['stop', 'stop', 'start'],
      true,
      true,
    ])
  })

  test('lets the late stop of a start that hung reject a lead that stands by', async () => {
    const poller = new Poller({ start: () => pause(40_000), stop: (_, count) => count === 2 && fail() })
    const leading = client.lead('r', poller, timed)
    await until(() => poller.calls.length === 1)
    void member().acquire('r')
    expect(await failure(leading)).toBe(broken)
    expect(client.health()).toMatchObject({ isHealthy: false, roles: [{ activity: 'stopped' }] })
  })
})

describe('the end of the client', () => {
  test.each(['start', 'stop'] as const)('close inside %s does not wait for itself', async (name) => {
    const poller = new Poller({ start: (leadership) => leadership.resign(), [name]: () => client.close() })
    expect(await durationOf(client.lead('r', poller))).toBeLessThan(1_000)
    await clock.advance(10_000)
    expect([poller.calls, poller.isActive, await stateOfRole()]).toEqual([['start', 'stop'], false, 'vacant'])
  })

  test('lead waits for the stop that follows a close inside start', async () => {
    const poller = new Poller({ start: () => client.close(), stop: () => pause(2_000).then(fail) })
    expect(await failure(client.lead('r', poller))).toBe(broken)
  })

  test("close from the worker's background waits for stop, which can still write", async () => {
    let closed: Promise<boolean> | undefined
    const poller: Poller = new Poller({
      start() {
        closed = pause(100).then(() => client.close().then(() => poller.isActive))
      },
      stop: (leadership) => pause(2_000).then(() => leadership.note('last')),
    })
    await clock.settle(client.lead('r', poller))
    expect(await clock.settle(closed ?? never())).toBe(false)
  })

  test.each([
    [1_000, true],
    [60_000, false],
  ])('a shutdown with a stop of %i ms is clean: %s', async (stopMs, isClean) => {
    const poller = new Poller({ stop: () => pause(stopMs) })
    void client.lead('r', poller)
    await until(() => poller.isActive)
    expect(await clock.settle(gracefulShutdown({ client, signals: [] })())).toMatchObject({ isClean })
    expect(poller.isActive).toBe(!isClean)
  })
})

describe('the argument', () => {
  test('may keep its state in this', async () => {
    const seen: bigint[] = []
    const leading = client.lead('r', {
      term: 0n,
      async start(leadership) {
        this.term = leadership.term
        await leadership.resign()
      },
      stop() {
        expectTypeOf(this.term).toEqualTypeOf<bigint>()
        seen.push(this.term)
      },
    })
    expectTypeOf(leading).toEqualTypeOf<Promise<undefined>>()
    await clock.settle(leading)
    expect(seen).toEqual([1n])
  })

  test.each<[string, () => Promise<unknown>]>([
    // @ts-expect-error `stop` is missing.
    ["no function 'stop'", () => client.lead('r', { start() {} })],
    // @ts-expect-error `stop` is misspelt.
    ["no function 'stop'", () => client.lead('r', { start() {}, stpo() {} })],
    // @ts-expect-error `start` was called.
    ["no function 'start'", () => client.lead('r', { start: Promise.resolve(), stop() {} })],
    // @ts-expect-error The function was called.
    ['wanted a function, or { start, stop }', () => client.lead('r', Promise.resolve())],
    // @ts-expect-error There is no work.
    ['wanted a function, or { start, stop }', () => client.lead('r', undefined)],
  ])('is refused with: %s', async (text, call) => {
    expect(await failure(call())).toMatchObject({ code: 'CONFIG', message: expect.stringContaining(text) })
    expect(client.health().roles).toEqual([])
  })
})
