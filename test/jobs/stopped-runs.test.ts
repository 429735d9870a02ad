/** A run that may have stopped at its signal is interrupted, and a run that cannot have is done. */
import { describe, expect, test } from 'vitest'
import type { CoordinationClient, Leadership, OncePerOptions, ScheduleOptions } from '../../src/index.js'
import { warningsTo } from '../support/logger.js'
import { clock, failure, newClient, pause, record } from '../support/memory.js'
import { advanceTo, attempts, replica, useNight, warnings } from './nightly.js'

useNight()

type Billing = (leadership: Leadership, bill: (customer: number) => Promise<void>) => Promise<void>

const billUntil = async (bill: Parameters<Billing>[1], stops = () => false): Promise<void> => {
  for (let customer = 0; customer < 100 && !stops(); customer++) await bill(customer)
}
const stopsEarly: Billing = (leadership, bill) => billUntil(bill, () => leadership.signal.aborted)

const stopping: Record<string, Billing> = {
  'looks at its signal': stopsEarly,
  'destructures its signal': ({ signal }, bill) => billUntil(bill, () => signal.aborted),
  'hands its signal on': (leadership, bill) => {
    const signal = AbortSignal.any([leadership.signal])
    return billUntil(bill, () => signal.aborted)
  },
  'catches each error': async ({ signal }, bill) => {
    const billOne = async (customer: number) => (signal.aborted ? Promise.reject(signal.reason) : await bill(customer))
    await billUntil((customer) => billOne(customer).catch(() => undefined))
  },
  'catches the error of a table': (leadership, bill) =>
    billUntil((customer) => leadership.table('orders').then(() => bill(customer))).catch(() => undefined),
  'catches the error of a read loop': async (leadership, bill) => {
    await leadership.send(Array.from({ length: 100 }, () => record('order')))
    let customer = 0
    try {
      for await (const _ of leadership.read('orders', { from: 'earliest', maxMessages: 1 })) {
        await bill(customer)
        if (++customer === 100) return
      }
    } catch {
      // The job only logs it.
    }
  },
}

const ignoring: Record<string, Billing> = {
  'never asks for its signal': (_, bill) => billUntil(bill),
  'only writes and reads': async (leadership, bill) => {
    await leadership.table('orders')
    for await (const _ of leadership.read('orders', { until: 'end' }));
    await billUntil((customer) => bill(customer).then(() => void leadership.progress()))
    await leadership.send(record('billed'))
  },
}

function ledger() {
  const billed: number[] = []
  return { billed, bill: (customer: number) => pause(100).then(() => void billed.push(customer)) }
}

/** The leader is replaced 4 s into a run of 10 s. */
async function deploy(billing: Billing, options: ScheduleOptions = {}) {
  const { billed, bill } = ledger()
  const first = replica('a', (leadership) => billing(leadership, bill), options)
  await advanceTo(1)
  replica('b', (leadership) => billing(leadership, bill), options)
  await advanceTo(4.05)
  await clock.settle(first.client.close())
  await advanceTo(60)
  return { customers: new Set(billed).size, calls: billed.length, attempts: await attempts() }
}

describe.each<ScheduleOptions>([{}, { progressTimeoutMs: 20_000 }])('at a deploy with %j', (options) => {
  test.each(Object.entries(stopping))('a job that %s is repeated', async (_, billing) => {
    expect(await deploy(billing, options)).toMatchObject({ customers: 100, attempts: ['interrupted 1', 'done 2'] })
    expect(warnings).toEqual([])
  })

  test.each(Object.entries(ignoring))('a job that %s is done', async (_, billing) => {
    expect(await deploy(billing, options)).toEqual({ customers: 100, calls: 100, attempts: ['done 1'] })
  })
})

test("with interrupted: 'skip', a job that stops is listed as interrupted, and is not repeated", async () => {
  expect(await deploy(stopsEarly, { interrupted: 'skip' })).toMatchObject({ calls: 41, attempts: ['interrupted 1'] })
})

describe('a job that leaves leadership.signal alone', () => {
  type Means = { client: CoordinationClient; stop: AbortController; bill: Parameters<Billing>[1] }

  /** The first replica is stopped by `end`, 4 s into a run of 10 s. */
  async function stopped(job: (means: Means) => Promise<unknown>, end: (means: Means) => unknown) {
    const { billed, bill } = ledger()
    const start = (id: string): Means => {
      const stop = new AbortController()
      const { client } = replica(id, async () => void (await job({ client, stop, bill })), { signal: stop.signal })
      return { client, stop, bill }
    }
    const first = start('a')
    await advanceTo(1)
    start('b')
    await advanceTo(4.05)
    void end(first)
    await advanceTo(60)
    return { customers: new Set(billed).size, attempts: await attempts() }
  }
  const close = ({ client }: Means) => client.close()

  test.each<[string, Parameters<typeof stopped>[0], Parameters<typeof stopped>[1]]>([
    ['the option signal', ({ bill, stop }) => billUntil(bill, () => stop.signal.aborted), ({ stop }) => stop.abort()],
    ['isLeading', ({ bill, client }) => billUntil(bill, () => !client.isLeading('billing')), close],
    [
      'the signal of a lock',
      ({ bill, client }) => client.lead('lock', (lock) => stopsEarly(lock, bill).then(() => 1)),
      close,
    ],
  ])('is repeated if it stops at %s', async (_, job, end) => {
    expect(await stopped(job, end)).toEqual({ customers: 100, attempts: ['interrupted 1', 'done 2'] })
  })

  test.each<[string, Parameters<typeof stopped>[0], Parameters<typeof stopped>[1]]>([
    ['it aborts the option signal itself', ({ bill, stop }) => billUntil(bill).then(() => stop.abort()), () => {}],
    ['the client closes beside an unused option signal', ({ bill }) => billUntil(bill), close],
    [
      'other code asks isLeading',
      ({ bill }) => billUntil(bill),
      ({ client }) => Promise.all([client.close(), pause(500).then(() => client.isLeading('billing'))]),
    ],
  ])('is done if %s', async (_, job, end) => {
    expect(await stopped(job, end)).toEqual({ customers: 100, attempts: ['done 1'] })
  })
})

describe('runOncePer', () => {
  const day = 86_400_000

  type Means = { leadership: Leadership; stop: AbortController; bill: Parameters<Billing>[1] }
  type End = (stop: AbortController, client: CoordinationClient) => unknown
  const abort: End = (stop) => stop.abort()
  const ignores = ({ bill }: Means) => billUntil(bill)
  const [repeated, done] = [['interrupted 1', 'done 2'], ['done 1']]

  test.each<[string, (means: Means) => Promise<void>, End, OncePerOptions, string[], number]>([
    ['looks at leadership.signal', ({ leadership, bill }) => stopsEarly(leadership, bill), abort, {}, repeated, 0],
    [
      'looks at the signal of lead',
      ({ stop, bill }) => billUntil(bill, () => stop.signal.aborted),
      abort,
      {},
      repeated,
      1,
    ],
    ['ignores the signal of lead', ignores, abort, {}, repeated, 1],
    ["ignores it, with interrupted: 'skip'", ignores, abort, { interrupted: 'skip' }, ['interrupted 1'], 0],
    ['aborts it itself', ({ stop, bill }) => billUntil(bill).then(() => stop.abort()), () => {}, {}, done, 0],
    ['ignores that the client closes', ignores, (_, client) => client.close(), {}, done, 0],
  ])('in a lead that is stopped, with a job that %s', async (_, job, end, options, wanted, warned) => {
    const { billed, bill } = ledger()
    const start = () => {
      const [client, stop] = [newClient({ logger: warningsTo(warnings) }), new AbortController()]
      const once = (leadership: Leadership) =>
        client.runOncePer(leadership, day, () => job({ leadership, stop, bill }), options)
      return { client, stop, leading: client.lead('billing', once, { signal: stop.signal, progressTimeoutMs: 60_000 }) }
    }
    const { client, stop, leading } = start()
    await clock.advance(4_000)
    await clock.settle(Promise.all([end(stop, client), leading]))
    await clock.settle(start().leading)
    expect([new Set(billed).size, await attempts()]).toEqual([100, wanted])
    expect(warnings.filter((text) => text.includes('after the signal of lead()'))).toHaveLength(warned)
  })

  test('begins no run once the signal of lead has aborted', async () => {
    const { billed, bill } = ledger()
    const [client, stop] = [newClient(), new AbortController()]
    const once = (leadership: Leadership) => {
      stop.abort()
      return client.runOncePer(leadership, day, () => billUntil(bill))
    }
    await clock.settle(client.lead('billing', once, { signal: stop.signal }))
    expect([billed, await attempts()]).toEqual([[], []])
  })

  test('rejects with the reason of its own signal, and lists the run as interrupted at once', async () => {
    const { billed, bill } = ledger()
    const [client, stop] = [newClient(), new AbortController()]
    const leadership = await clock.settle(client.acquire('billing'))
    const job = () => billUntil(bill, () => stop.signal.aborted)
    void pause(4_000).then(() => stop.abort('deploy'))
    expect(await failure(client.runOncePer(leadership, day, job, { signal: stop.signal }))).toBe('deploy')
    expect(await attempts()).toEqual(['interrupted 1'])
    expect(await clock.settle(client.runOncePer(leadership, day, () => billUntil(bill)))).toBe(true)
    expect(new Set(billed).size).toBe(100)
  })

  test('is done if the job aborts that signal itself', async () => {
    const [client, stop] = [newClient(), new AbortController()]
    const leadership = await clock.settle(client.acquire('billing'))
    const job = async () => stop.abort()
    expect(await clock.settle(client.runOncePer(leadership, day, job, { signal: stop.signal }))).toBe(true)
    expect(await attempts()).toEqual(['done 1'])
  })
})
