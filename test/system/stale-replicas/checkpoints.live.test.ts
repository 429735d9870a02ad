/**
 * What leaders start from on a stale replica of the notes topic. A broker dies while checkpoints are open, misses their
 * aborts, and returns as the leader.
 */
import { expect, onTestFinished, test } from 'vitest'
import { parseMemberId, parseRole } from '../../../src/format/names.js'
import { encodeRunRow, type RunOutcome } from '../../../src/format/notes/rows.js'
import { notesPartitions } from '../../../src/format/notes/topic.js'
import { rolePartition } from '../../../src/format/partition.js'
import type { CoordinationClient, Leadership } from '../../../src/index.js'
import { termOf } from '../../../src/roles/term/leadership.js'
import type { KafkaNode } from '../../../tools/brokers/cluster.js'
import { eventually } from '../../support/eventually.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { LiveClients } from '../../support/live.js'
import { warningsTo } from '../../support/logger.js'
import { transactionState } from '../../support/placement.js'
import {
  entriesOn,
  makeLeader,
  recordsOn,
  restoreRetention,
  returnAsLeader,
  shortenRetention,
  untilCleaned,
} from '../../support/stale-replica.js'
import { makeTopics } from '../../support/topics.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'
import { pick } from '../chaos/schedule.js'

const notes = '__coordination_notes'
const overrides = { 'log.cleaner.backoff.ms': '200', 'offsets.topic.num.partitions': '1' }
const output = { topic: 'out', messages: [{ value: 'result' }] }

type Write = (leadership: Leadership) => Promise<unknown>

const note =
  (text: string): Write =>
  (leadership) =>
    leadership.send(output, { note: text })

const batchesOf = (leadership: Leadership) =>
  leadership.read('in', { groupId: leadership.role, from: 'earliest', maxMessages: 1 })

const position: Write = async (leadership) => {
  for await (const { offsets } of batchesOf(leadership)) return await leadership.send(output, { offsets })
  throw new Error('The loop has ended without a batch')
}

/** Writes the role's first run as a job's journal does. Without an outcome, it writes the run's tombstone. */
const run =
  (outcome?: RunOutcome): Write =>
  (leadership) => {
    const row = { memberId: parseMemberId('job'), term: 1n, number: 0, attempt: 1, dueAt: 1 }
    const value = outcome === undefined ? null : encodeRunRow({ ...row, outcome })
    return termOf(leadership).notes.write([[{ kind: 'run', role: parseRole(leadership.role), slot: 0 }, value]])
  }

/** By role: what its first leader commits, what that leader leaves open, and what its heir commits. */
const histories: Readonly<Record<string, readonly [committed: Write, aborted: Write, later?: Write]>> = {
  'note-then-position': [note('committed'), note('aborted'), position],
  'note-then-note': [note('committed'), note('aborted'), note('later')],
  'note-then-nothing': [note('committed'), note('aborted')],
  'first-note': [run('running'), note('aborted'), run('done')],
  'position-then-note': [position, position, note('later')],
  'twin-reader': [position, position, note('later')],
  'run-then-note': [run('running'), run('done'), note('later')],
  'late-heir': [(leadership) => run('running')(leadership).then(() => note('committed')(leadership)), note('aborted')],
}
const roles = [...Object.keys(histories), 'forgotten']

/** What new leaders start from. A reader commits its start again, so each call needs another `reader`. */
async function startsOf(clients: LiveClients, reader: string) {
  await using client = clients.newClient({ logger: warningsTo([]) })
  const noteOf = async (role: string) => (await (await client.acquire(role)).lastNote())?.text
  return {
    'note-then-position': await noteOf('note-then-position'),
    'note-then-note': await noteOf('note-then-note'),
    'note-then-nothing': await noteOf('note-then-nothing'),
    'first-note': await noteOf('first-note'),
    'position-then-note': await firstMessage(clients, client, reader),
    'run-then-note': (await client.runs('run-then-note'))[0]?.outcome,
    'late-heir': await noteOf('late-heir'),
    forgotten: await noteOf('forgotten'),
  }
}

/** Deletes the group first, because a reader starts from a position only if the group has lost its offset. */
async function firstMessage({ kafka }: LiveClients, client: CoordinationClient, role: string): Promise<string> {
  const admin = kafka.admin()
  await admin.deleteGroups([role])
  await admin.disconnect()
  for await (const { messages } of batchesOf(await client.acquire(role))) return String(messages[0]?.value)
  throw new Error('The loop has ended without a batch')
}

/** Another role in the same partition of the notes topic. */
function neighbourOf(role: string): string {
  const partitionOf = (name: string): number => rolePartition(parseRole(name), notesPartitions)
  for (let number = 0; ; number++) if (partitionOf(`busy-${number}`) === partitionOf(role)) return `busy-${number}`
}

describeWithOwnKafka('a stale replica of the notes', { nodes: 3, transactionVersion: 2, overrides }, (kafka) => {
  test('revives no aborted row, but the note of a forgotten role', async () => {
    const cluster = kafka()
    const { bootstrap } = cluster
    const [good, away] = [pick(cluster.nodes, 0), pick(cluster.nodes, 2)]
    await using clients = new LiveClients(bootstrap, {
      runtime: unmeasuredRuntime,
      partitions: 1,
      leaseMs: 300_000,
      logger: warningsTo([]),
    })
    await makeTopics(
      bootstrap,
      ['in', 'out'].map((topic) => ({ topic, numPartitions: 1, replicationFactor: 3 })),
    )
    const operator = clients.newClient()
    const feeder = await operator.acquire('forgotten')
    await feeder.send({ topic: 'in', messages: ['a', 'b', 'c'].map((value) => ({ value })) }, { note: 'deleted' })
    // The first commit of offsets makes their topic.
    await position(await operator.acquire('first-reader'))
    await feeder.resign()
    await makeLeader(cluster, good, [
      transactionState,
      '__coordination_state',
      '__consumer_offsets',
      'in',
      'out',
      notes,
    ])

    const proxy = await startFrameProxy(bootstrap)
    onTestFinished(() => proxy.close())
    const doomed = clients.newClient({ kafka: kafkaAt(proxy.bootstrap), leaseMs: 20_000 })
    const lastWrites: (() => Promise<unknown>)[] = []
    const leaders: Leadership[] = []
    for (const [role, [committed, aborted]] of Object.entries(histories)) {
      const leadership = await doomed.acquire(role)
      await committed(leadership)
      lastWrites.push(() => aborted(leadership))
      leaders.push(leadership)
    }
    // No renewal may be due now, because a last write would wait behind its dropped commit.
    await Promise.all(leaders.map((leadership) => leadership.renew()))
    proxy.rule({ api: 'EndTxn', times: Number.POSITIVE_INFINITY }, { do: 'drop' })
    void Promise.allSettled(lastWrites.map((write) => write()))
    const open = () => recordsOn(away, notes).filter(({ outcome }) => outcome === 'open')
    await eventually(() => open().length === lastWrites.length)
    const producers = open().map(({ producerId }) => producerId)
    await away.kill()
    await proxy.close()

    for (const [role, [, , later]] of Object.entries(histories)) {
      await using heir = await eventually(() => operator.acquire(role))
      await later?.(heir)
    }
    await eventually(() => operator.forget('forgotten'))
    const neighbours = await Promise.all([...new Set(roles.map(neighbourOf))].map((role) => operator.acquire(role)))
    const write = () => Promise.all(neighbours.map(note('busy')))
    const untilGone = (isLeft: (other: KafkaNode) => boolean) =>
      untilCleaned(cluster, away, (other) => !isLeft(other), write)
    const hasAbort = (other: KafkaNode): boolean =>
      entriesOn(other, notes)
        .flat()
        .some((one) => one.kind === 'marker' && one.outcome === 'aborted' && producers.includes(one.producerId))
    const rowsOf = (node: KafkaNode, role: string) =>
      recordsOn(node, notes).filter(({ key }) => String(key).includes(role))
    await shortenRetention(cluster, [notes])
    await untilGone((other) => hasAbort(other) || rowsOf(other, 'forgotten').length > 0)
    await restoreRetention(cluster, [notes])

    // This heir cannot see the aborted note any more. The next pass of the cleaner removes the empty marker of the abort.
    {
      await using heir = await operator.acquire('late-heir')
      await run()(heir)
    }
    await untilGone((other) => rowsOf(other, 'late-heir').length > 2)

    const sound = {
      'note-then-position': 'committed',
      'note-then-note': 'later',
      'note-then-nothing': 'committed',
      'first-note': undefined,
      'position-then-note': 'b',
      'run-then-note': 'interrupted',
      'late-heir': 'committed',
      forgotten: undefined,
    }
    expect(await startsOf(clients, 'twin-reader')).toEqual(sound)
    await returnAsLeader(cluster, away, [notes])
    expect(await startsOf(clients, 'position-then-note')).toEqual({
      ...sound,
      forgotten: 'deleted',
    })
  })
})
