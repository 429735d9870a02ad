/**
 * Listeners that await no write, under random refusals and stalls. Each run of a listener resumes at the stored
 * checkpoint, so an event that is missing from the raw log was passed by a checkpoint. Some listeners end at their first
 * error, and the others only log it. The second property has programs that await each write, and answer its failure.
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
  transactWhole: (writer, record, checkpoint) => [transact(writer, [record, checkpoint])],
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

type Refusal = (record: GuardedRecord) => GuardedRecord
const ofTopics: readonly Refusal[] = [
  (record) => ({ ...record, topic: 'misspelt' }),
  (record) => ({ ...record, topic: 'revoked' }),
  (record) => ({ ...record, messages: [{ value: 'x', partition: 7 }] }),
]
/** A program that goes on after the last two of these skips a lone bad record, which is its right. */
const refusals: readonly Refusal[] = [
  ...ofTopics,
  (record) => ({ ...record, messages: [{ value: 'x', timestamp: '9999999999999' }] }),
  (record) => ({ ...record, messages: [{ value: 7 as never }] }),
]

function checkpointAt(event: number, isNote: boolean): SendOptions {
  const partitions = [{ partition: 0, offset: `${event}` }]
  return isNote ? { note: `${event}` } : { offsets: { consumerGroupId: 'g', topics: [{ topic: 'input', partitions }] } }
}

async function cursorOf(writer: Writer, isNote: boolean): Promise<number> {
  return Number((isNote ? (await writer.lastNote?.())?.text : cluster.committedOffsets('g')[0]?.offset) ?? 0)
}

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
  const longestPauseMs = pick(0, 20, 600, 8_000)
  const hasHeartbeat = pick(true, false, false)
  const endsAtError = pick(true, false)
  /** By event: the least and the most copies of it that the outcomes of its calls allow. */
  const told = Array.from({ length: events + 1 }, () => ({ least: 0, most: 0 }))
  const refused = new Set<number>()

  function write(writer: Writer, event: number): Promise<unknown>[] {
    const isRefused = !refused.has(event) && clock.random() < refusalRate
    if (isRefused) refused.add(event)
    const record = isRefused ? pick(...(endsAtError ? refusals : ofTopics))(recordOf(event)) : recordOf(event)
    const form = isAtomic || event === events ? pick(...atomic) : pick(...atomic, ...others)
    const calls = form(writer, record, checkpointAt(event, usesNotes))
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
    const cursor = await cursorOf(writer, usesNotes)
    const writes: Promise<unknown>[] = []
    let failure: { readonly error: unknown } | undefined
    const fail = (error: unknown): void => {
      failure ??= { error }
    }
    for (let event = cursor + 1; event <= events && !(endsAtError && failure !== undefined); event++) {
      if (hasHeartbeat && event % 7 === 0)
        writer.send(pick(...refusals)(recordOf(0)), { skipIf: () => true }).catch(() => undefined)
      writes.push(...write(writer, event).map((call) => call.catch(fail)))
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
  await clock.advanceUntil(() => isDone, 3_600_000)
  stop.abort()
  await clock.settle(Promise.all([stalls, leading]))
  await clock.advance(50)

  const log = topics.flatMap((topic) => values(topic)).map(Number)
  const all = Array.from({ length: events }, (_, index) => index + 1)
  const copiesOf = (event: number): number => log.filter((one) => one === event).length
  expect(
    all.filter((event) => copiesOf(event) === 0),
    'lost',
  ).toEqual([])
  const isAsTold = (event: number): boolean =>
    copiesOf(event) >= (told[event]?.least ?? 0) && copiesOf(event) <= (told[event]?.most ?? 0)
  expect(
    all.filter((event) => !isAsTold(event)),
    'not as the calls reported',
  ).toEqual([])
  if (isAtomic)
    expect(log, 'once, and in order').toEqual([0, 1].flatMap((odd) => all.filter((event) => event % 2 === odd)))
})

const answers = ['retry', 'split', 'dead letter', 'skipIf', 'same checkpoint'] as const

test.each(seeds)('seed %i is stopped only if it logs a failure, and loses only what it gives up', async (seed) => {
  freshCluster({ ...withDelays, seed, topics: [...topics, 'input', 'dead'] })
  const isShard = pick(true, false, false)
  const usesNotes = !isShard && pick(true, false)
  const mayLog = pick(true, false)
  let isRefusing = false
  const refusesEvents = ({ request }: ArrivedRequest): boolean =>
    isRefusing && request.api === 'AddPartitionsToTxn' && request.topics.some(({ topic }) => topics.includes(topic))
  cluster.rule({ when: refusesEvents, times: 1e6 }, { do: 'answer', errorCode: 29 })
  const givenUp = new Set<number>()
  const counts = { runs: 0, logged: 0 }
  let isDone = false

  async function put(writer: Writer, batch: readonly number[], form: Form): Promise<void> {
    const checkpoint = checkpointAt(batch.at(-1) ?? 0, usesNotes)
    // Only a write that holds its checkpoint can be answered by one.
    const own = form === forms.apart ? (['retry'] as const) : answers
    const answer = mayLog && pick(true, false) ? 'log' : pick(...own)
    const record = { topic: 'even', messages: batch.map((event) => ({ value: `${event}` })) }
    isRefusing = clock.random() < 0.3
    try {
      if (answer === 'skipIf') await writer.send(record, { ...checkpoint, skipIf: () => true })
      else if (form === forms.apart) await writer.send(record).then(() => writer.send([], checkpoint))
      else await Promise.all(form(writer, record, checkpoint))
    } catch (error) {
      if (writer.signal.aborted) throw error
      if (answer === 'log') counts.logged += 1
      else if (answer === 'dead letter') await writer.send({ ...record, topic: 'dead' }, checkpoint)
      else if (answer === 'retry' || answer === 'split') {
        const half = answer === 'split' ? Math.ceil(batch.length / 2) : batch.length
        for (const part of [batch.slice(0, half), batch.slice(half)]) if (part.length > 0) await put(writer, part, form)
      } else {
        for (const event of batch) givenUp.add(event)
        if (answer === 'same checkpoint') await writer.send([], checkpoint)
      }
    }
  }

  async function work(writer: Writer): Promise<true> {
    counts.runs += 1
    const ownForms = isShard ? [forms.together, forms.apart] : [forms.together, forms.apart, forms.transactWhole]
    for (let at = await cursorOf(writer, usesNotes); at < events; ) {
      const batch = Array.from({ length: Math.min(pick(1, 2, 7), events - at) }, () => ++at)
      await put(writer, batch, pick(...ownForms))
    }
    await writer.send([], checkpointAt(events + 1, usesNotes))
    isDone = true
    return true
  }

  const client = newClient({ logger: silentLogger })
  const stop = new AbortController()
  const leading = isShard
    ? new Fleet({ client, name: 'f' }).lead('set', 1, (shard) => work(shard).then(() => undefined), stop)
    : client.lead('pump', work, { onError: 'retry', signal: stop.signal })
  await clock.advanceUntil(() => isDone, 600_000)
  stop.abort()
  await clock.settle<unknown>(leading)
  await clock.advance(50)

  const log = [...values('even'), ...values('dead')].map(Number)
  const all = Array.from({ length: events }, (_, index) => index + 1)
  expect(all.filter((event) => !log.includes(event) && !givenUp.has(event))).toEqual([])
  expect(counts.runs).toBeLessThanOrEqual(counts.logged + 1)
})

function namesRevokedTopic({ request }: ArrivedRequest): boolean {
  return request.api === 'AddPartitionsToTxn' && request.topics.some(({ topic }) => topic === 'revoked')
}
