import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { type CoordinationClient, parseRole, rolePartition } from '../../../src/index.js'
import type { KafkaCluster, KafkaNode } from '../../../tools/brokers/cluster.js'
import { isLongForm, rounds, tell, testWhere } from '../../support/form.js'
import { describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import {
  coordinatorPartition,
  electPreferred,
  leadersOf,
  placedTopic,
  reorderReplicas,
  transactionState,
} from '../../support/placement.js'
import type { RawRecord } from '../../support/raw-log.js'
import type { OfBroker } from './failing-brokers.js'
import {
  busiestNode,
  clientsOf,
  coordinationTopic,
  ledBy,
  overrides,
  partitions,
  roleWhere,
} from './failing-brokers.js'
import type { Told } from './steady-writer.js'
import { endsOf, findings, findingsOf, firstWritesMs, SteadyWriter } from './steady-writer.js'

/** Ten times what an outage by these settings should take. */
const longestOutageMs = 60_000

const harms = ['kill', 'stop', 'pause'] as const
type Harm = (typeof harms)[number]

/** Undoes a harm. */
async function restore(node: KafkaNode, harm: Harm): Promise<void> {
  if (harm === 'pause') await node.resume()
  else await node.start()
}

describe('the judgement', () => {
  const told = (value: string, outcome: string, offset: bigint | undefined): Told => ({
    value,
    outcome,
    offset,
    term: 1n,
    startedAt: 0,
    at: 0,
    message: undefined,
  })
  const record = (value: string, offset: bigint, fields: Partial<RawRecord> = {}): RawRecord => ({
    topic: 't',
    partition: 0,
    offset,
    timestamp: 0n,
    key: null,
    value: Buffer.from(value),
    headers: [['mandate-term', Buffer.from('1')]],
    producerId: 1n,
    producerEpoch: 0,
    transactional: true,
    outcome: 'committed',
    ...fields,
  })
  const term = (number: bigint) => ({ token: '', term: number, begunAt: 0, endedBy: undefined, endedAt: undefined })
  const history = {
    told: [told('a', 'ack', 0n), told('b', 'TRANSACTION_ABORTED', undefined), told('c', 'COMMIT_UNKNOWN', undefined)],
    terms: [term(1n), term(2n)],
  }
  const log = [record('a', 0n), record('b', 1n, { outcome: 'aborted' }), record('c', 3n)]

  test('finds no fault in a correct log, whether or not a commit with an unknown outcome is in it', () => {
    expect(findings(history, log)).toEqual([])
    expect(findings(history, log.slice(0, 2))).toEqual([])
  })

  test.each([
    ['a lost record', log.slice(1), 'a was acknowledged and is lost'],
    ['a commit reported as aborted', [...log.slice(0, 1), record('b', 1n), ...log.slice(2)], 'b is committed'],
    ['a wrong offset', [record('a', 7n), ...log.slice(1)], 'a is at 7, and 0 was told'],
    ['a duplicate', [...log, record('a', 5n)], 'a is there 2 times'],
    ['another order', [record('c', 0n), record('a', 0n)], 'another order'],
    ['an open transaction', [...log, record('x', 5n, { outcome: 'open' })], 'x is open'],
    ['a record that nobody wrote', [...log, record('x', 5n)], 'x was never written'],
    ['a stale record', [...log, record('c', 5n, { headers: [['mandate-term', Buffer.from('0')]] })], 'lies behind'],
  ])('finds %s', (_what, doctored, finding) => {
    expect(findings(history, doctored).join('\n')).toContain(finding)
  })

  test('finds a term that did not rise', () => {
    expect(findings({ ...history, terms: [term(2n), term(2n)] }, log)).toEqual(['term 2 follows 2'])
  })
})

interface Part {
  readonly what: string
  readonly role: string
  /** Replicas of the topic that the role's leader writes to. */
  readonly guarded: readonly number[]
}

/** Members of `cast` that write under their roles all the time, with a standby that waits for each. */
async function writing(
  leader: CoordinationClient,
  standby: CoordinationClient,
  cluster: KafkaCluster,
  cast: readonly Part[],
) {
  const writers: SteadyWriter[] = []
  for (const { role, guarded } of cast) {
    const commands = freshName('commands')
    await placedTopic(cluster.bootstrap, commands, [guarded])
    writers.push(new SteadyWriter(leader, role, commands))
  }
  const all = async (): Promise<void> => {
    await Promise.all(writers.map((writer) => writer.goesOn(5, longestOutageMs)))
  }
  await all()
  const giveUp = new AbortController()
  const waits = cast.map(({ role }) => standby.acquire(role, { signal: giveUp.signal }))
  for (const wait of waits) wait.catch(() => undefined)
  return {
    /** Each writes five more records. */
    goOn: all,
    longestGaps: (from: number): readonly number[] => writers.map((writer) => writer.longestGapMs(from)),
    /** Ends it, and judges: nothing acknowledged is lost, no standby led, and nothing but a lost response (I9, unknown outcome) cost a term. */
    judge: async (what: string, gaps: readonly number[]): Promise<void> => {
      giveUp.abort(new Error('enough'))
      const waited = await Promise.allSettled(waits)
      expect(waited.map((outcome) => (outcome.status === 'rejected' ? outcome.reason.message : 'led'))).toEqual(
        cast.map(() => 'enough'),
      )
      await Promise.all(writers.map((writer) => writer.stop()))
      for (const [index, writer] of writers.entries()) {
        const ends = endsOf(writer)
        tell(
          `${what}, ${cast[index]?.what}: ${writer.acked.length} writes, ${gaps[index]?.toFixed(0)} ms without one` +
            `${ends.length === 0 ? ', same token' : `, ended by ${ends.join(', ')}`}${failuresOf(writer)}`,
        )
        expect(await findingsOf(cluster.bootstrap, writer), cast[index]?.what).toEqual([])
        expect(ends.filter((code) => code !== 'TERM_ENDED')).toEqual([])
      }
    },
  }
}

describe.each(kinds())('$name', ({ kind }) => {
  describeWithOwnKafka('the only broker', { ...kind, overrides }, (own) => {
    const clientOf = clientsOf(own)

    test.each(isLongForm ? harms : (['kill', 'pause'] as const))(
      'comes back after a %s, and only a lost response ends a term',
      async (harm) => {
        const cluster = own()
        const [node] = cluster.nodes
        if (node === undefined) throw new Error('no broker')
        const topic = await coordinationTopic(cluster)
        // A timeout shorter than the pause, so that responses are lost, and arrive late.
        const leader = clientOf(topic, 'leader', { requestTimeoutMs: 1_000 })
        const standby = clientOf(topic, 'standby')
        const cast = [{ what: 'its role', role: freshName('role'), guarded: [1] }]
        const play = await writing(leader, standby, cluster, cast)
        const harmedAt = performance.now()
        await node[harm]()
        if (harm === 'pause') await delay(3_000)
        await restore(node, harm)
        await play.goOn()
        await play.judge(`${harm} of the only broker`, play.longestGaps(harmedAt))
        await Promise.all([leader, standby].map((client) => client.close()))
      },
    )
  })
})

describe.each(kinds({ nodes: 3 }))('$name', ({ kind }) => {
  describeWithOwnKafka('a broker that fails', { ...kind, overrides }, (own) => {
    const clientOf = clientsOf(own)

    test.each(harms)('by %s loses no acknowledged write, and only a lost response ends a term', async (harm) => {
      const cluster = own()
      const { bootstrap } = cluster
      const topic = await coordinationTopic(cluster)
      const node = await busiestNode(cluster)
      const { id } = node
      const other = (id % 3) + 1
      const isIt: OfBroker = (leader) => leader === id
      const isNot: OfBroker = (leader) => leader !== id
      const cast = [
        { what: 'led by it', role: await roleWhere(cluster, topic, isIt, isNot), guarded: ledBy(other) },
        { what: 'coordinated by it', role: await roleWhere(cluster, topic, isNot, isIt), guarded: ledBy(other) },
        { what: 'both', role: await roleWhere(cluster, topic, isIt, isIt), guarded: ledBy(id) },
        { what: 'neither', role: await roleWhere(cluster, topic, isNot, isNot), guarded: ledBy(other) },
      ]
      const stranger = freshName('stranger')
      await placedTopic(bootstrap, stranger, [[id]])
      const leader = clientOf(topic, 'leader')
      const standby = clientOf(topic, 'standby')
      const play = await writing(leader, standby, cluster, cast)

      const harmedAt = performance.now()
      await node[harm]()
      await play.goOn()
      const gaps = play.longestGaps(harmedAt)
      // The stranger's topic has no leader now; whoever comes new is not held up by it.
      const others = bootstrap.filter((address) => address !== `127.0.0.1:${node.port}`)
      await expect.poll(() => leadersOf(others, stranger), { timeout: 120_000 }).toEqual([-1])
      const newcomer = clientOf(topic, 'newcomer')
      const askedAt = performance.now()
      const fresh = await newcomer.acquire(await roleWhere(cluster, topic, isNot, isNot))
      const acquiredMs = performance.now() - askedAt
      expect(await fresh.resign()).toBe('resigned')
      tell(`${harm}: a newcomer led beside a stranger's leaderless topic after ${acquiredMs.toFixed(0)} ms`)

      await restore(node, harm)
      await expect.poll(() => leadersOf(bootstrap, stranger), { timeout: 120_000 }).toEqual([id])
      await play.goOn()
      await play.judge(harm, gaps)
      await Promise.all([leader, standby, newcomer].map((client) => client.close()))
    })

    testWhere(
      isLongForm,
      'together with the coordinator of the role loses no acknowledged write once both are back',
      async () => {
        const cluster = own()
        const topic = await coordinationTopic(cluster)
        const first = await busiestNode(cluster)
        const second = cluster.nodes.find(({ id }) => id === (first.id % 3) + 1)
        if (second === undefined) throw new Error('no second broker')
        const role = await roleWhere(
          cluster,
          topic,
          (id) => id === second.id,
          (id) => id === first.id,
        )
        const leader = clientOf(topic, 'leader')
        const standby = clientOf(topic, 'standby')
        const play = await writing(leader, standby, cluster, [{ what: 'their role', role, guarded: ledBy(second.id) }])
        const harmedAt = performance.now()
        await Promise.all([first.kill(), second.kill()])
        await Promise.all([first.start(), second.start()])
        await play.goOn()
        await play.judge('kill of leader and coordinator', play.longestGaps(harmedAt))
        await Promise.all([leader, standby].map((client) => client.close()))
      },
    )

    test('or hands over: writes go on while partition leaders and coordinators move', async () => {
      const cluster = own()
      const { bootstrap } = cluster
      const moves = rounds(3, 20)
      const topic = await coordinationTopic(cluster)
      const leader = clientOf(topic, 'leader')
      const commands = freshName('commands')
      await placedTopic(bootstrap, commands, [ledBy(1)])
      const role = freshName('moved')
      const writer = new SteadyWriter(leader, role, commands)
      await writer.goesOn(5, firstWritesMs)
      const began = performance.now()
      const leadersSeen: string[] = []
      for (let move = 0; move < moves; move++) {
        const next = (partition: number): number[] => ledBy(((partition + move) % 3) + 1)
        const moved = [
          { name: topic, count: partitions },
          { name: transactionState, count: 4 },
          { name: commands, count: 1 },
        ]
        for (const { name, count } of moved) {
          await reorderReplicas(bootstrap, name, count, next)
          await electPreferred(
            bootstrap[0] ?? '',
            name,
            Array.from({ length: count }, (_, partition) => partition),
          )
        }
        await writer.goesOn(5, longestOutageMs)
        const coordinators = await leadersOf(bootstrap, transactionState)
        const leaders = await leadersOf(bootstrap, topic)
        leadersSeen.push(
          `${coordinators[coordinatorPartition(role)]}/${leaders[rolePartition(parseRole(role), partitions)]}`,
        )
      }
      const gap = writer.longestGapMs(began)
      await writer.stop()
      const ends = endsOf(writer)
      tell(
        `${moves} moves (coordinator/leader ${leadersSeen.join(' ')}): ${writer.acked.length} writes, ${gap.toFixed(0)} ms without one at most, ` +
          `terms ended: ${ends.join(', ') || 'none'}${failuresOf(writer)}`,
      )
      // The positive control: both did move.
      expect(new Set(leadersSeen).size).toBeGreaterThan(1)
      expect(await findingsOf(bootstrap, writer)).toEqual([])
      expect(ends.filter((code) => code !== 'TERM_ENDED')).toEqual([])
      await leader.close()
    })
  })
})

/** Counts of what was told besides acknowledgements, with the last message of each. */
function failuresOf({ told }: SteadyWriter): string {
  const counts = new Map<string, { count: number; message: string }>()
  for (const { outcome, message = '' } of told) {
    if (outcome !== 'ack') counts.set(outcome, { count: (counts.get(outcome)?.count ?? 0) + 1, message })
  }
  return [...counts].map(([code, { count, message }]) => `, ${count} x ${code} (${message})`).join('')
}
