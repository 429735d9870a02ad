/** A failed write holds checkpoints back after its rejection, until the program answers it. */
import { beforeEach, describe, expect, test } from 'vitest'
import { defineEntity } from '../../src/entities/index.js'
import type { GuardedRecord, Leadership, SendOptions } from '../../src/index.js'
import { fakeLeadership } from '../../src/testing/index.js'
import { silentLogger } from '../support/logger.js'
import { clock, cluster, failure, newClient, pause, useCluster, values, withDelays } from '../support/memory.js'

useCluster({ ...withDelays, topics: ['orders', 'audit', 'in'] })

const to = (topic: string, ...texts: string[]): GuardedRecord => ({
  topic,
  messages: texts.map((value) => ({ value })),
})
const orders = (...texts: string[]): GuardedRecord => to('orders', ...texts)
const large = 'x'.repeat(2_000_000)
const offsetsAt = (...offsets: (number | undefined)[]): SendOptions => {
  const partitions = offsets.flatMap((offset, partition) => (offset ? [{ partition, offset: `${offset}` }] : []))
  return { offsets: { consumerGroupId: 'g', topics: [{ topic: 'two', partitions }] } }
}
const ignore = (): void => undefined
const unanswered = {
  code: 'TERM_ENDED',
  message: expect.stringMatching(/would skip it.*(skipIf.*lastNote|(A retry cannot|own offsets first).*skipIf)/),
}

let client: ReturnType<typeof newClient>
let leadership: Leadership
beforeEach(async () => {
  cluster.createTopic('two', { partitions: 2 })
  client = newClient({ logger: silentLogger })
  leadership = await clock.settle(client.acquire('pump'))
})

/** Runs `call` while Kafka refuses every transaction with a record. */
async function refused(call: () => Promise<unknown>): Promise<void> {
  const rule = cluster.rule({ api: 'AddPartitionsToTxn', times: 1e6 }, { do: 'answer', errorCode: 29 })
  await call().then(() => expect.unreachable(), ignore)
  rule.remove()
}
const send = (...call: Parameters<Leadership['send']>) => leadership.send(...call)
const transact = (...sends: Parameters<Leadership['send']>[]) =>
  leadership.transact(async (transaction) => {
    for (const one of sends) await transaction.send(...one)
  })
const steps =
  (...calls: (() => Promise<unknown>)[]) =>
  async (): Promise<void> => {
    for (const call of calls) await call()
  }
const failing =
  (...call: Parameters<Leadership['send']>) =>
  () =>
    refused(() => send(...call))
const sending =
  (...call: Parameters<Leadership['send']>) =>
  () =>
    send(...call)
const caught =
  (...call: Parameters<Leadership['send']>) =>
  () =>
    send(...call).catch(ignore)
const throwing = (encoded: string) => ({
  encode: (value: string) => (value === encoded ? expect.unreachable() : value),
})

const passing: Record<string, () => Promise<unknown>> = {
  'two failed copies are both sent again': steps(failing(orders('a')), failing(orders('a')), sending(orders('a', 'a'))),
  'the retry has bytes for text, and other headers': steps(
    failing(orders('ä')),
    sending({ topic: 'orders', messages: [{ value: Buffer.from('ä'), headers: { try: '2' } }] }),
  ),
  'a larger write has the messages': steps(
    failing(orders('a'), { note: '1' }),
    sending(orders('a', 'b'), { note: '2' }),
  ),
  'a transact names its note before it sends them again': steps(failing(orders('a'), { note: '1' }), () =>
    transact([[], { note: '2' }], [orders('a', 'b')]),
  ),
  'a transact fails twice, and then commits': steps(
    ...[1, 2].map(() => () => refused(() => transact([orders('a')], [orders('b')]))),
    () => transact([orders('a')], [orders('b')]),
  ),
  'the part with a large record becomes a dead letter': steps(
    caught(orders('a', large, 'c'), { note: '3' }),
    sending(orders('a'), { note: '1' }),
    caught(orders(large), { note: '2' }),
    sending(to('audit', 'too large'), { note: '2' }),
    sending(orders('c'), { note: '3' }),
  ),
  'the offsets are stored again, one partition at a time': steps(
    failing(orders('a'), offsetsAt(5, 5)),
    ...[offsetsAt(3), offsetsAt(5), offsetsAt(9), offsetsAt(undefined, 5)].map((offsets) => sending([], offsets)),
  ),
  'the values that the codec takes are sent again': steps(
    caught({ ...orders('a', 'b', 'c'), codec: throwing('b') }),
    sending(orders('a', 'c')),
  ),
  'a message to an entity is sent again': async () => {
    const Plan = defineEntity({ name: 'plans', initial: () => ({}), methods: { bill() {} } })
    await send(Plan.message('p').bill()).then(() => expect.unreachable(), ignore)
    await send(Plan.message('p').bill(), { skipIf: () => true }).catch(ignore)
  },
  'the note is read': steps(failing(orders('a'), { note: '1' }), () => leadership.lastNote()),
  'it had only a note': failing([], { note: '1' }),
  'its one record is dated two hours ahead': () =>
    caught(
      { topic: 'orders', messages: [{ value: 'a', timestamp: Math.floor(clock.wallNow()) + 7_200_000 }] },
      { note: '1' },
    )(),
  'a transact had one such record and its note': () =>
    transact([
      { topic: 'orders', messages: [{ value: 'a', timestamp: Math.floor(clock.wallNow()) + 7_200_000 }] },
      { note: '1' },
    ]).catch(ignore),
  'a transact had one large record and its note': () => transact([orders(large), { note: '1' }]).catch(ignore),
}

const stopping: Record<string, () => Promise<unknown>> = {
  'it is only logged': failing(orders('a')),
  'one of two copies is sent again': steps(failing(orders('a', 'a')), sending(orders('a'))),
  'it is sent again to one of its two topics': steps(
    failing([orders('a'), to('audit', 'a')]),
    sending(orders('a', 'a')),
  ),
  'the value is sent under another key': steps(
    failing(orders('a')),
    sending({ topic: 'orders', messages: [{ key: '', value: 'a' }] }),
  ),
  'its retry fails too': steps(failing(orders('a')), failing(orders('a'))),
  "its retry is aborted by the program's error": steps(failing(orders('a')), () =>
    leadership.transact((transaction) => transaction.send(orders('a')).then(() => expect.unreachable())).catch(ignore),
  ),
  'one record among others is too large': caught(orders('a', large)),
  'its one record is refused because the clock of this machine is wrong': () => {
    cluster.rule({ api: 'Produce' }, { do: 'answer', errorCode: 32 })
    return caught(
      { topic: 'orders', messages: [{ value: 'a', timestamp: Math.floor(clock.wallNow()) }] },
      { note: '1' },
    )()
  },
  'one record among others has a bad field': caught(orders('a', 7 as never)),
  'the codec refuses one value among others': caught({ ...orders('a', 'b'), codec: throwing('b') }),
  'its note is too long': caught(orders('a'), { note: 'x'.repeat(70_000) }),
  'a transact has more to send behind a large record': () => transact([orders(large)], [orders('b')]).catch(ignore),
  "a transact wraps the error of its send in the program's own": () =>
    refused(() =>
      leadership.transact((transaction) => transaction.send(orders('a')).catch(() => Promise.reject(new Error()))),
    ),
  'a transact times out before it sends': () => leadership.transact(() => pause(500), { timeoutMs: 100 }).catch(ignore),
  'its dead letter is too large, also in a retry': steps(
    failing(orders('a'), { note: '1' }),
    ...[1, 2].map(() => caught(to('audit', large), { note: '1' })),
  ),
  'only a later failure is answered by its note': steps(
    failing(orders('a')),
    failing(orders('b'), { note: '1' }),
    caught([], { note: '1' }),
  ),
  'the note is the same, but the offsets go on': steps(
    failing(orders('a'), { note: 'x', ...offsetsAt(5) }),
    caught(orders('b'), { note: 'x', ...offsetsAt(6) }),
  ),
  'the offsets of only one partition are stored again': steps(
    failing(orders('a'), offsetsAt(5, 5)),
    sending([], offsetsAt(5)),
  ),
  'the note is read, but the write had offsets': steps(failing(orders('a'), offsetsAt(5)), () => leadership.lastNote()),
}

describe('a later checkpoint', () => {
  const checkpoint = () => send([], { note: 'later', ...offsetsAt(20, 20) })

  test.each(Object.entries(passing))('commits if %s', async (_, program) => {
    await clock.settle(program().then(checkpoint))
    expect((await clock.settle(leadership.lastNote()))?.text).toBe('later')
  })

  test.each(Object.entries(stopping))('stops the leader if %s', async (_, program) => {
    await clock.settle(program().catch(ignore))
    expect(await failure(checkpoint())).toMatchObject(unanswered)
    expect((await clock.settle(client.describe('pump', { notes: true }))).note?.text).not.toBe('later')
  })
})

test('a write that the backlog refuses needs an answer, and its retry is one', async () => {
  const small = await clock.settle(newClient({ maxBacklogBytes: 1, logger: silentLogger }).acquire('small'))
  const burst = (text: string) => Promise.allSettled([small.send(orders('first')), small.send(orders(text))])
  await clock.settle(
    steps(
      () => burst('a'),
      () => small.send(orders('a')),
      () => small.note('1'),
      () => burst('b'),
    )(),
  )
  expect(await failure(small.note('2'))).toMatchObject(unanswered)
})

test("a job's next run answers the writes of earlier runs, but not those of the code beside it", async () => {
  const run = (job: () => Promise<unknown>) => client.runOncePer(leadership, 1_000, () => job().then(ignore))
  const later = () => pause(2_000)
  await clock.settle(
    steps(
      () => run(failing(orders('a'))),
      later,
      () => run(sending([], { note: '1' })),
    )(),
  )
  await clock.settle(later())
  await clock.settle(Promise.all([run(later), pause(500).then(failing(orders('b')))]).then(later))
  expect(await failure(run(sending([], { note: '2' })))).toMatchObject(unanswered)
})

describe('in a read loop', () => {
  const all = ['1', '2', '3', '4']
  const read = (maxMessages: number) =>
    leadership.read('in', { groupId: 'g', from: 'earliest', until: 'end', maxMessages })
  beforeEach(() => clock.settle(send(to('in', ...all))).then(ignore))

  test.each<[string, (options: SendOptions) => Promise<unknown>]>([
    ['is refused', (options) => refused(() => send(orders('1'), options))],
    ['has one large record', (options) => send(orders(large), options).catch(ignore)],
    ['throws before its offsets', () => leadership.transact(() => Promise.reject(new Error())).catch(ignore)],
  ])('the offsets of a batch that was fetched ahead do not pass one that %s', async (_, fail) => {
    const batches = read(1)
    const [first, second] = [await clock.settle(batches.next()), await clock.settle(batches.next())]
    await clock.settle(fail({ offsets: first.value.offsets }))
    expect(await failure(send(orders('2'), { offsets: second.value.offsets }))).toMatchObject(unanswered)
    expect(Number(cluster.committedOffsets('g')[0]?.offset ?? 0)).toBe(0)
  })

  test.each([true, false])(
    'a new loop answers a write for its batch, which had the offsets: %s',
    async (hasOffsets) => {
      const copy = async (maxMessages: number, write: typeof send): Promise<void> => {
        for await (const { messages, offsets } of read(maxMessages)) {
          await write(
            orders(...messages.map(({ value }) => `${value} of ${maxMessages}`)),
            hasOffsets ? { offsets } : {},
          )
          if (!hasOffsets) await send([], { offsets })
        }
      }
      await failure(copy(2, (...call) => refused(() => send(...call)).then(() => Promise.reject(new Error()))))
      await clock.settle(copy(3, send))
      await clock.advance(50)
      expect(values()).toEqual(all.map((value) => `${value} of 3`))
    },
  )
})

test('the fake follows the rule', async () => {
  const fake = fakeLeadership({ role: 'pump' })
  await fake.send({ topic: 'orders', messages: [{ value: 'a', partition: 7 }] }, { note: '1' }).catch(ignore)
  await expect(fake.send(orders('b'), { note: '2' })).rejects.toMatchObject(unanswered)
})
