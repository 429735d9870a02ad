/**
 * Listeners that await no write, under random refusals and stalls. Each run of a listener resumes at the stored
 * checkpoint, so an event that is missing from the raw log was passed by a checkpoint. Only a checkpoint that was called
 * after the event's write had rejected may do that. Most listeners end at their first error, and so call none.
 */
import { expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { type GuardedRecord, isCoordinationError, type Leadership, type SendOptions } from '../../src/index.js'
import type { ArrivedRequest, MemoryLink } from '../../src/testing/index.js'
import { silentLogger } from '../support/logger.js'
import { clock, cluster, freshCluster, newClient, pause, values, withDelays } from '../support/memory.js'

const seeds = Array.from({ length: 80 }, (_, index) => index + 1)
const events = 30
const leaseMs = 6_000
const topics = ['even', 'odd']

const pick = <const T>(...choices: T[]): T => choices[Math.floor(clock.random() * choices.length)] as T
const recordOf = (event: number): GuardedRecord => ({
  topic: `${topics[event % 2]}`,
  messages: [{ value: `${event}` }],
})

type Writer = Pick<Leadership, 'send' | 'signal'> & Partial<Pick<Leadership, 'transact' | 'note' | 'lastNote'>>
type Form = (writer: Writer, record: GuardedRecord, checkpoint: SendOptions) => Promise<unknown>[]

const transact = (writer: Writer, ...sends: Parameters<Writer['send']>[]): Promise<unknown> =>
  (writer as Leadership).transact(async (transaction) => {
    for (const send of sends) await transaction.send(...send)
  })

/** Ways to write an event and its checkpoint. Each returns the call with the record first. */
const forms = {
  together: (writer, record, checkpoint) => [writer.send(record, checkpoint)],
  transact: (writer, record, checkpoint) => [transact(writer, [record], [[], checkpoint])],
  slowTransact: (writer, record, checkpoint) => [
    (writer as Leadership).transact(async (transaction) => {
      await pause(clock.random() * 300)
      await transaction.send(record, checkpoint)
    }),
  ],
  apart: (writer, record, checkpoint) => [
    writer.send(record),
    checkpoint.note === undefined ? writer.send([], checkpoint) : (writer as Leadership).note(checkpoint.note),
  ],
  apartInTransacts: (writer, record, checkpoint) => [transact(writer, [record]), transact(writer, [[], checkpoint])],
  withoutCheckpoint: (writer, record) => [writer.send(record)],
} satisfies Record<string, Form>

const refusals: readonly ((record: GuardedRecord) => GuardedRecord)[] = [
  (record) => ({ ...record, topic: 'misspelt' }),
  (record) => ({ ...record, topic: 'revoked' }),
  (record) => ({ ...record, messages: [{ value: 'x', partition: 7 }] }),
  (record) => ({ ...record, messages: [{ value: 'x', timestamp: '9999999999999' }] }),
  (record) => ({ ...record, messages: [{ value: 7 as never }] }),
]

async function stall(link: MemoryLink): Promise<void> {
  await pause(clock.random() * 4_000)
  const api = pick('AddPartitionsToTxn', 'Produce', 'EndTxn', 'TxnOffsetCommit', 'Metadata', undefined)
  const rule = api && cluster.rule({ api, times: 1e6 }, { do: pick('drop', 'cut', 'dropAnswer', 'cutAnswer') })
  if (rule === undefined) link.cut()
  await pause(leaseMs * (0.3 + clock.random()))
  if (rule === undefined) link.heal()
  else rule.remove()
}

test.each(seeds)('seed %i loses no event', async (seed) => {
  freshCluster({ ...withDelays, seed, topics: [...topics, 'input', 'revoked'] })
  cluster.rule({ when: namesRevokedTopic, times: 1e6 }, { do: 'answer', errorCode: 29 })
  const isShard = pick(true, false, false)
  const usesNotes = !isShard && pick(true, false)
  const isAtomic = pick(true, false)
  const atomic: Form[] = isShard ? [forms.together] : [forms.together, forms.transact, forms.slowTransact]
  const others: Form[] = [forms.apart, forms.withoutCheckpoint, ...(isShard ? [] : [forms.apartInTransacts])]
  const refusalRate = pick(0, 0.05, 0.2, 0.5)
  const longestPauseMs = pick(0, 20, 600)
  const hasHeartbeat = pick(true, false, false)
  const endsAtError = pick(true, false)
  /** The events that a checkpoint may have passed after their failure was known. */
  const skipped = new Set<number>()
  /** By event: the least and the most copies of it that the outcomes of its calls allow. */
  const told = Array.from({ length: events + 1 }, () => ({ least: 0, most: 0 }))
  const refused = new Set<number>()

  const stored = (): number => Number(cluster.committedOffsets('g')[0]?.offset ?? 0)
  const checkpointAt = (event: number): SendOptions => {
    const partitions = [{ partition: 0, offset: `${event}` }]
    return usesNotes
      ? { note: `${event}` }
      : { offsets: { consumerGroupId: 'g', topics: [{ topic: 'input', partitions }] } }
  }

  function write(writer: Writer, event: number, rejected: readonly number[]): Promise<unknown>[] {
    const isRefused = !refused.has(event) && clock.random() < refusalRate
    if (isRefused) refused.add(event)
    const record = isRefused ? pick(...refusals)(recordOf(event)) : recordOf(event)
    const form = isAtomic || event === events ? pick(...atomic) : pick(...atomic, ...others)
    const calls = form(writer, record, checkpointAt(event))
    const known = [...rejected]
    void mayHaveCommitted(calls.at(-1)).then((may) => {
      if (may && form !== forms.withoutCheckpoint) for (const one of known) skipped.add(one)
    })
    const copies = told[event] ?? { least: 0, most: 0 }
    copies.most += 1
    calls[0]?.then(
      () => {
        copies.least += 1
      },
      (error: unknown) => {
        if (!isCoordinationError(error, 'COMMIT_UNKNOWN')) copies.most -= 1
      },
    )
    return calls
  }

  let isDone = false
  async function listen(writer: Writer): Promise<true> {
    const cursor = usesNotes ? Number((await writer.lastNote?.())?.text ?? 0) : stored()
    const writes: Promise<unknown>[] = []
    let failure: { readonly error: unknown } | undefined
    const rejected: number[] = []
    const fail = (event: number, error: unknown): void => {
      failure ??= { error }
      rejected.push(event)
    }
    for (let event = cursor + 1; event <= events && !(endsAtError && failure !== undefined); event++) {
      if (hasHeartbeat && event % 7 === 0)
        writer.send(pick(...refusals)(recordOf(0)), { skipIf: () => true }).catch(() => undefined)
      writes.push(...write(writer, event, rejected).map((call) => call.catch((error: unknown) => fail(event, error))))
      if (longestPauseMs > 0 && pick(true, true, false)) await pause(clock.random() * longestPauseMs)
    }
    await Promise.all(writes)
    if (failure !== undefined) throw failure.error
    isDone = true
    return true
  }

  const link = cluster.link()
  const client = newClient({ kafka: link, leaseMs, logger: silentLogger, ...pick({}, {}, { maxQueuedBytes: 300 }) })
  const stop = new AbortController()
  const leading = isShard
    ? new Fleet({ client, name: 'f' }).lead('set', 1, (shard) => listen(shard).then(() => undefined), stop)
    : client.lead('pump', listen, { onError: 'retry', signal: stop.signal })
  const stalls = Promise.all(Array.from({ length: pick(0, 1, 2) }, () => stall(link)))
  await clock.advanceUntil(() => isDone, 600_000)
  stop.abort()
  await clock.settle(Promise.all([stalls, leading]))
  await clock.advance(50)

  const log = topics.flatMap((topic) => values(topic)).map(Number)
  const all = Array.from({ length: events }, (_, index) => index + 1)
  const copiesOf = (event: number): number => log.filter((one) => one === event).length
  expect(
    all.filter((event) => copiesOf(event) === 0 && !skipped.has(event)),
    'lost',
  ).toEqual([])
  const isAsTold = (event: number): boolean =>
    copiesOf(event) >= (told[event]?.least ?? 0) && copiesOf(event) <= (told[event]?.most ?? 0)
  expect(
    all.filter((event) => !isAsTold(event)),
    'not as the calls reported',
  ).toEqual([])
  if (isAtomic && skipped.size === 0)
    expect(log, 'once, and in order').toEqual([0, 1].flatMap((odd) => all.filter((event) => event % 2 === odd)))
})

async function mayHaveCommitted(call: Promise<unknown> | undefined): Promise<boolean> {
  const [outcome] = await Promise.allSettled([call])
  return outcome.status === 'fulfilled' || isCoordinationError(outcome.reason, 'COMMIT_UNKNOWN')
}

function namesRevokedTopic({ request }: ArrivedRequest): boolean {
  return request.api === 'AddPartitionsToTxn' && request.topics.some(({ topic }) => topic === 'revoked')
}
