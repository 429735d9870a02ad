/** An outage of Kafka does not cost a run, and one stalled topic does not repeat a run for ever. */
import { describe, expect, test } from 'vitest'
import { coordinationError } from '../../src/base/errors.js'
import type { Leadership, ScheduleOptions, TransactionScope } from '../../src/index.js'
import { code } from '../../src/testing/memory/codes.js'
import type { ArrivedRequest, Fault } from '../../src/testing/memory/fault-rules.js'
import { clock, cluster, failure, newClient, pause, record, until, values } from '../support/memory.js'
import { killProcess, startProcess } from '../support/memory-processes.js'
import { advanceTo, attempts, type Job, replica, starts, useNight, warnings } from './nightly.js'

useNight()

const aborted = coordinationError('TRANSACTION_ABORTED', 'aborted', { role: 'billing' })
const refused = coordinationError('REFUSED', 'refused', { topic: 'orders', partition: 0, kafkaCode: 3 })
const throws = (error: unknown) => () => Promise.reject(error)
const fiveStalls = ['interrupted 1', 'interrupted 2', 'interrupted 3', 'interrupted 4', 'failed 5']
const sendOne = async (leadership: Leadership): Promise<void> => void (await leadership.send(record('bill')))
const notEnoughReplicas: Fault = { do: 'answer', errorCode: code.notEnoughReplicas }

function stallOrders(fault: Fault) {
  return cluster.rule(
    {
      api: 'Produce',
      when: ({ request }) => request.api === 'Produce' && request.topics.some(({ topic }) => topic === 'orders'),
      times: Number.POSITIVE_INFINITY,
    },
    fault,
  )
}

describe.each(['cut', 'silence'] as const)('an outage (%s)', (how) => {
  test.each([
    [25, 2],
    [25, 9],
    [40, 6],
    [60, 13],
  ])('of %i s that begins %i s into a run does not cost it', async (seconds, from) => {
    const job: Job = async (leadership) => {
      for (let customer = 0; customer < 40; customer++) {
        await leadership.send(record(`${customer}`))
        await pause(1_000)
      }
    }
    const links = ['a', 'b'].map((id) => replica(id, job).link)
    await advanceTo(from + 0.5)
    for (const link of links) link[how]()
    await clock.advance(seconds * 1_000)
    for (const link of links) link.heal()
    await advanceTo(200)
    expect(new Set(values()).size).toBe(40)
    expect((await attempts()).join()).toMatch(/^(done 1|interrupted 1,done 2)$/)
  })
})

test.each<[string, unknown, string]>([
  ['an aborted transaction', aborted, 'interrupted'],
  ['an unknown commit', coordinationError('COMMIT_UNKNOWN', 'unknown', { role: 'other' }), 'interrupted'],
  ['a retriable transport error', coordinationError('TRANSPORT', 'down', { retriable: true }), 'interrupted'],
  ['a cause', new Error('billing', { cause: new Error('customer 7', { cause: aborted }) }), 'interrupted'],
  ['an AggregateError', new AggregateError([aborted, aborted]), 'interrupted'],
  ['a lasting transport error', coordinationError('TRANSPORT', 'odd', { retriable: false }), 'failed'],
  ['a refusal', refused, 'failed'],
  ['a refusal as a cause', coordinationError('TRANSACTION_ABORTED', 'x', { role: '' }, { cause: refused }), 'failed'],
  ['a foreign error', Object.assign(new Error('down'), { code: 'TRANSPORT', retriable: true }), 'failed'],
  ['undefined', undefined, 'failed'],
])('a run that ends by %s', async (_, error, outcome) => {
  replica('a', throws(error))
  await advanceTo(5)
  expect(await attempts()).toEqual(outcome === 'failed' ? ['failed 1'] : ['interrupted 1', 'due 2'])
})

test.each<[ScheduleOptions, number[], string[]]>([
  [{}, [0, 10, 30, 70, 150], fiveStalls],
  [{ maxAttempts: 2 }, [0, 10], ['interrupted 1', 'failed 2']],
  [{ maxAttempts: 6 }, [0, 10, 30, 70, 150, 310], [...fiveStalls.slice(0, 4), 'interrupted 5', 'failed 6']],
  [{ interrupted: 'skip' }, [0], ['interrupted 1']],
  [{ interrupted: 'skip', onError: 'retry' }, [0], ['interrupted 1']],
])('with %j, stalled attempts begin at %j s', async (options, wanted, listed) => {
  replica('a', throws(aborted), options)
  await advanceTo(700)
  expect([starts, await attempts()]).toEqual([wanted, listed])
  expect(warnings.at(-1)).toContain('It is not retried')
})

describe('a transact that times out', () => {
  const inTransact =
    (work: (transaction: TransactionScope) => Promise<unknown>, timeoutMs?: number): Job =>
    async (leadership) =>
      void (await leadership.transact(work, { timeoutMs }))
  const slow = inTransact(() => pause(2_000), 1_000)
  const sendThenWork = (ms: number) => (transaction: TransactionScope) =>
    transaction.send(record('bill')).then(() => pause(ms))

  test.each<[string, Job]>([
    ['at timeoutMs', slow],
    ['at the end of the lease', inTransact(() => pause(60_000))],
    ['after a send', inTransact(sendThenWork(2_000), 1_000)],
    ['as a cause', (...given) => slow(...given).catch((cause) => Promise.reject(new Error('billing', { cause })))],
    [
      'before a checkpoint',
      async (leadership, run) => {
        await slow(leadership, run).catch(() => undefined)
        await leadership.note('billed').catch(() => undefined)
      },
    ],
    [
      'in a read loop that catches it',
      async (leadership, run) => {
        await leadership.send([record('one'), record('two')])
        for await (const _ of leadership.read('orders', { groupId: 'g', from: 'earliest', maxMessages: 1 }))
          await slow(leadership, run).catch(() => undefined)
      },
    ],
  ])('by its own work, %s, fails the run', async (_, job) => {
    replica('a', job)
    await advanceTo(400)
    expect([starts, await attempts()]).toEqual([[0], ['failed 1']])
  })

  test('by its own work fails a run of runOncePer, with an error that may still be retried', async () => {
    const client = newClient()
    const leadership = await clock.settle(client.acquire('billing'))
    const error = await failure(client.runOncePer(leadership, 60_000, slow))
    expect(error).toMatchObject({ code: 'TRANSACTION_ABORTED' })
    expect(error).not.toHaveProperty('retriable')
    expect(await attempts()).toEqual(['failed 1'])
  })

  test.each<[string, number, Job]>([
    [
      'a send is pending',
      12,
      inTransact((transaction) => pause(7_000).then(() => sendThenWork(0)(transaction)), 10_000),
    ],
    ['a send has taken most of the time', 6, inTransact(sendThenWork(5_000), 10_000)],
    [
      'a send has failed',
      12,
      inTransact((transaction) => sendThenWork(0)(transaction).catch(() => pause(60_000)), 10_000),
    ],
  ])('interrupts the run if %s', async (_, stallSeconds, job) => {
    const stall = stallOrders(notEnoughReplicas)
    replica('a', job)
    await advanceTo(stallSeconds)
    stall.remove()
    await advanceTo(100)
    expect([await attempts(), values()]).toEqual([['interrupted 1', 'done 2'], ['bill']])
  })

  test('interrupts the run if failed renewals have cut its time', async () => {
    replica('a', (...given) => pause(17_000).then(() => inTransact(() => pause(8_000))(...given)))
    await advanceTo(1)
    const rule = cluster.rule(
      { api: 'AddPartitionsToTxn', times: Number.POSITIVE_INFINITY },
      { do: 'answer', errorCode: code.operationNotAttempted },
    )
    await advanceTo(20)
    rule.remove()
    await advanceTo(100)
    expect(warnings).toContainEqual(expect.stringMatching(/was interrupted.* timed out after/))
    expect(await attempts()).toEqual(['interrupted 1', 'done 2'])
  })
})

describe.each([1, 2])('on %i replicas', (count) => {
  const catchesAll: Job = (leadership) => sendOne(leadership).catch(() => undefined)

  test.each<[string, Fault, Job]>([
    ['lacks replicas', notEnoughReplicas, sendOne],
    ['is silent', { do: 'drop' }, sendOne],
    ['is silent, and whose errors the job catches,', { do: 'drop' }, catchesAll],
  ])('a topic that %s ends a run after five attempts', async (_, fault, job) => {
    stallOrders(fault)
    for (const id of ['a', 'b'].slice(0, count)) replica(id, job)
    await advanceTo(600)
    expect(await attempts()).toEqual(fiveStalls)
  })

  test('commits without a response end a run, also if the leaders take turns', async () => {
    const job: Job = async (leadership) => {
      const rule = cluster.rule({ api: 'EndTxn', times: Number.POSITIVE_INFINITY }, { do: 'dropAnswer' })
      await sendOne(leadership).finally(() => rule.remove())
    }
    for (const id of ['a', 'b'].slice(0, count)) replica(id, job)
    await advanceTo(600)
    // A leader counts such an attempt only when it leads again.
    expect(await attempts()).toEqual(
      count === 1 ? fiveStalls : [...fiveStalls.slice(0, 4), 'interrupted 5', 'failed 6'],
    )
  })
})

test('deploys and crashes keep the pause and the count, and do not add to it', async () => {
  const job: Job = ({ signal }, { attempt }) =>
    attempt === 2 || attempt === 3
      ? new Promise((_, reject) => signal.addEventListener('abort', reject))
      : Promise.reject(aborted)
  const a = replica('a', job)
  await advanceTo(3)
  await clock.settle(a.client.close())
  const b = replica('b', job)
  await advanceTo(15)
  await clock.settle(b.client.close())
  const c = replica('c', job)
  await until(() => starts.length === 3)
  killProcess(c)
  replica('d', job)
  await advanceTo(600)
  expect(await attempts()).toEqual([...[1, 2, 3, 4, 5, 6].map((attempt) => `interrupted ${attempt}`), 'failed 7'])
  const [, second, , fourth = 0, ...later] = starts
  expect([second, ...later.map((at) => at - fourth)]).toEqual([10, 20, 60, 140])
})

describe('a failed write that a checkpoint would pass', () => {
  const fire = (leadership: Leadership, topic: string) =>
    [topic, 'orders'].map((to) => leadership.send({ topic: to, messages: [{ value: 'x' }] }, { note: to }))
  const ways: Record<string, (sends: Promise<unknown>[]) => Promise<unknown>> = {
    throws: (sends) => Promise.all(sends.reverse()),
    returns: (sends) => Promise.allSettled(sends),
    'returns before the failure': async (sends) => void Promise.allSettled(sends),
  }

  test.each(Object.entries(ways))('interrupts a run that %s, if the error may pass', async (_, end) => {
    const stall = cluster.rule(
      {
        when: ({ request }) => request.api === 'Metadata' && request.topics?.includes('orders') === true,
        times: Number.POSITIVE_INFINITY,
      },
      { do: 'cut' },
    )
    replica('a', async (leadership) => void (await end(fire(leadership, 'orders'))))
    await until(() => warnings.some((text) => text.includes('was interrupted')), 60_000)
    expect(warnings).toContainEqual(expect.stringContaining('would skip it'))
    stall.remove()
    await advanceTo(100)
    expect([await attempts(), values()]).toEqual([
      ['interrupted 1', 'done 2'],
      ['x', 'x'],
    ])
  })

  test.each(Object.entries(ways))('fails a run that %s, if it is refused', async (_, end) => {
    replica('a', async (leadership) => void (await end(fire(leadership, 'misspelt'))))
    await advanceTo(100)
    expect(await attempts()).toEqual(['failed 1'])
  })

  test("is retried in the next term with onError: 'retry'", async () => {
    const job: Job = async (leadership, { attempt }) =>
      void (await Promise.allSettled(fire(leadership, attempt === 1 ? 'misspelt' : 'orders')))
    replica('a', job, { onError: 'retry' })
    await advanceTo(100)
    expect(await attempts()).toEqual(['failed 1', 'done 2'])
  })
})

test('a progress timeout fails a run that waits for a stalled topic', async () => {
  stallOrders(notEnoughReplicas)
  replica('a', sendOne, { progressTimeoutMs: 2_000, onError: 'retry' })
  await advanceTo(200)
  expect(await attempts()).toEqual(['failed 1'])
})

test.each<Fault>([notEnoughReplicas, { do: 'drop' }])('runOncePer pauses, and gives up, after %j', async (fault) => {
  stallOrders(fault)
  const client = newClient()
  const times: number[] = []
  const job = (leadership: Leadership) => sendOne(leadership).finally(() => times.push(clock.wallNow()))
  const once = (leadership: Leadership) => client.runOncePer(leadership, 86_400_000, job)
  const leading = client.lead('billing', once, { onError: 'retry' })
  await advanceTo(600)
  expect([await clock.settle(leading), await attempts()]).toEqual([false, fiveStalls])
  expect((times[4] ?? 0) - (times[3] ?? 0)).toBeGreaterThan(80_000)
})

describe.each(['schedule', 'runOncePer'] as const)('a suspended machine does not shorten the pause of %s', (call) => {
  /** The time from the end of the first attempt, which `stall` ends, to the start of the second, in whole seconds. */
  async function pauseAfter(stall: Job, when: 'in the run' | 'in the record of its start'): Promise<number> {
    const { client, process } = startProcess('a')
    const suspend = (): void => {
      process.suspend()
      clock.setTimer(5_000, () => process.wake())
    }
    const times: number[] = []
    const job: Job = async (leadership, run) => {
      if (run.attempt > 1) return void times.push(clock.wallNow())
      if (when === 'in the run') suspend()
      await pause(6_000)
      await stall(leadership, run).finally(() => times.push(clock.wallNow()))
    }
    if (when === 'in the record of its start') {
      // One write opens the journal, and `schedule` stores its due time with another.
      const start = cluster.rule(
        { when: writesNotes, skip: call === 'schedule' ? 2 : 1 },
        { do: 'delayAnswer', ms: 50 },
      )
      void start.hit().then(() => clock.setTimer(25, suspend))
    }
    const once = (leadership: Leadership) => client.runOncePer(leadership, 86_400_000, job)
    if (call === 'schedule') void client.schedule('billing', '0 3 * * *', job)
    else void client.lead('billing', once, { onError: 'retry' })
    await until(() => times.length === 2, 200_000)
    const [ended = 0, repeated = 0] = times
    return Math.round((repeated - ended) / 1_000)
  }

  const writesNotes = ({ request }: ArrivedRequest): boolean =>
    request.api === 'Produce' && request.topics.some(({ topic }) => topic.endsWith('_notes'))
  const losesTerm: Job = async (leadership) => {
    const rule = stallOrders({ do: 'drop' })
    await sendOne(leadership).finally(() => rule.remove())
  }

  test('if the term lasts', async () => {
    expect(await pauseAfter(throws(aborted), 'in the run')).toBe(10)
  })

  test('if the next term records the end', async () => {
    expect(await pauseAfter(losesTerm, 'in the run')).toBe(10)
  })

  test('if it was suspended before the job was called', async () => {
    expect(await pauseAfter(throws(aborted), 'in the record of its start')).toBe(10)
  })
})
