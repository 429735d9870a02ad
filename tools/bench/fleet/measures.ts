/** Entities of a fleet: claims, handoffs, take-overs, idle fleets, and the cost of one fence for all entities of a member. */
import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { internalsOf } from '../../../src/client/internals.js'
import type { CoordinationClient, GuardedRecord } from '../../../src/index.js'
import { isCoordinationError } from '../../../src/index.js'
import type { Child } from '../../../test/support/child.js'
import { makeTopics } from '../../../test/support/topics.js'
import type { Measure, OpenSubject, Subject } from '../measure.js'
import { freshName, nameCoordinatedBy } from '../place.js'
import { inSingleWrites } from '../writes.js'
import type { PeerCommand } from './peer.js'
import type { Stage } from './stage.js'
import { clientOf, machineNow, memberOn, openAll, stageOn, startPeer } from './stage.js'

const bytes = 200
const value = randomBytes(bytes)
const shortLeaseMs = 6_000

const recordFor = ({ topic }: Stage): GuardedRecord => ({ topic, messages: [{ value }] })
const ask = async (peer: Child, command: PeerCommand): Promise<number> => Number((await peer.ask(command)).value)

function subject(name: string, open: (stage: Stage) => Promise<OpenSubject>, leaseMs?: number): Subject {
  return { name, open: async ({ brokers }) => await open(await stageOn(brokers, leaseMs)) }
}

/** One Fetch of the stage's topic. Resolves with the batches from `offset` on. */
async function read(client: CoordinationClient, { topic }: Stage, offset: bigint) {
  const { connection, metadata } = internalsOf(client).services
  const deadline = { expiresAt: performance.now() + 10_000 }
  const leader = await metadata.leaderOf(topic, 0, deadline)
  if (leader === undefined) throw new Error(`'${topic}' has no leader`)
  const partitions = [{ partition: 0, currentLeaderEpoch: leader.leaderEpoch, offset, lastFetchedEpoch: -1 }]
  const request = { api: 'Fetch', maxWaitMs: 0, minBytes: 1, maxBytes: 1e6, partitionMaxBytes: 1e6 } as const
  const answer = await connection.request(leader.node, 'work', { ...request, topic, partitions }, deadline)
  return answer.partitions[0]?.batches ?? []
}

function roleWrites(name: string, inFlight: number, readsBack = false): Subject {
  return subject(name, async (stage) => {
    const client = clientOf(stage, 'leader')
    const leadership = await client.acquire(await nameCoordinatedBy(stage.brokers, stage.nodeId))
    const write = () => leadership.send(recordFor(stage))
    const writeAndRead = async () => await read(client, stage, (await write())[0]?.offset ?? 0n)
    return await inSingleWrites({ inFlight, bytes }, readsBack ? writeAndRead : write, () => client.close())
  })
}

const opening = subject('mandate, open', async (stage) => {
  const { client, fleet } = await memberOn(stage)
  await fleet.join()
  let count = 0
  const open = async () => await (await fleet.open(`tenant-${count++}`)).close()
  return await inSingleWrites({ inFlight: 1, bytes }, open, () => client.close())
})

const entityWrites = subject('mandate, 10,000 entities', async (stage) => {
  const { client, fleet } = await memberOn(stage)
  await fleet.join()
  const handles = await openAll(fleet, 'tenant', 10_000)
  let turn = 0
  const write = () => handles[turn++ % handles.length]?.send(recordFor(stage)) ?? Promise.reject(new Error('no handle'))
  return await inSingleWrites({ inFlight: handles.length, bytes }, write, () => client.close({ timeoutMs: 1_000 }))
})

/** A peer leaves with entities in use. The `start` of each writes a record in this process. */
function handingOff(name: string, count: number): Subject {
  return subject(name, async (stage) => {
    const writtenAt: number[] = []
    const { client, fleet } = await memberOn(stage, {
      start: async (entity) => {
        await entity.send(recordFor(stage))
        writtenAt.push(machineNow())
      },
    })
    await fleet.join()
    const peer = startPeer(stage)
    const round = async (): Promise<readonly number[]> => {
      const prefix = freshName()
      writtenAt.length = 0
      await ask(peer, { do: 'join' })
      await ask(peer, { do: 'own', prefix, count, isInUse: true })
      const commitSentAt = await ask(peer, { do: 'leave' })
      if (commitSentAt === 0) throw new Error('The peer left without a handoff')
      while (writtenAt.length === 0) await delay(20)
      for (const handle of await openAll(fleet, prefix, count)) await handle.close()
      return [Math.min(...writtenAt) - commitSentAt]
    }
    // The baseline has written as often before its first sample.
    const handle = await fleet.open('warm-up')
    for (let left = 100; left > 0; left--) await handle.send(recordFor(stage))
    await handle.close()
    for (let left = 5; left > 0; left--) await round()
    return { round, close: () => peer.kill().then(() => client.close()) }
  })
}

function takingOver(count: number): Subject {
  const open = async (stage: Stage): Promise<OpenSubject> => {
    const { client, fleet } = await memberOn(stage)
    await fleet.join()
    const isRefused = (entity: string): Promise<boolean> =>
      fleet.open(entity).then(
        (handle) => handle.close().then(() => false),
        (error: unknown) => isCoordinationError(error, 'NOT_OWNER') || Promise.reject(error),
      )
    return {
      async round() {
        const [peer, prefix] = [startPeer(stage), freshName()]
        await ask(peer, { do: 'join' })
        await ask(peer, { do: 'own', prefix, count, isInUse: false })
        const leaseEnd = (await ask(peer, { do: 'renew' })) + stage.leaseMs
        await peer.kill()
        while (await isRefused(`${prefix}-0`)) await delay(5)
        const handles = await openAll(fleet, prefix, count)
        const tookMs = machineNow() - leaseEnd
        for (const handle of handles) await handle.close()
        return [tookMs]
      },
      close: () => client.close(),
    }
  }
  return subject(`mandate, ${entities(count)}`, open, shortLeaseMs)
}

/** One member owns `count` idle entities. `probe` takes the sample. */
function idle(name: string, count: number, probe: (owner: Child, stage: Stage) => Promise<number>): Subject {
  const open = async (stage: Stage): Promise<OpenSubject> => {
    const owner = startPeer(stage)
    await ask(owner, { do: 'join' })
    await ask(owner, { do: 'own', prefix: freshName(), count, isInUse: false })
    // The member counts the opening as load for two ticks more.
    if (count > 1_000) await delay(11_000)
    return { round: async () => [await probe(owner, stage)], close: async () => void (await owner.kill()) }
  }
  return subject(`mandate, ${name}${entities(count)}`, open, 30_000)
}

async function newcomer(stage: Stage): Promise<{ readonly joinMs: number; readonly megabytes: number }> {
  const peer = startPeer(stage)
  const figures = { joinMs: await ask(peer, { do: 'join' }), megabytes: await ask(peer, { do: 'weigh' }) }
  await ask(peer, { do: 'leave' })
  await peer.kill()
  return figures
}

function besideOthers(partitions: number): Subject {
  return subject(`mandate, ${partitions}`, async (stage) => {
    const topic = freshName()
    await makeTopics(stage.brokers, [{ topic, numPartitions: partitions }])
    const { client, fleet } = await memberOn(stage)
    await fleet.join()
    const handles = await openAll(fleet, 'tenant', 400)
    const write = () =>
      Promise.all(
        handles.map((one, index) => one.send({ topic, messages: [{ value, partition: index % partitions }] })),
      )
    await write()
    return await inSingleWrites({ inFlight: 1, bytes }, write, () => client.close({ timeoutMs: 1_000 }))
  })
}

function entities(count: number): string {
  return count === 1 ? '1 entity' : `${count.toLocaleString('en')} entities`
}

const inMs = { unit: 'ms', better: 'lower' } as const

export const entityMeasures: readonly Measure[] = [
  {
    name: 'fleet-open',
    title: 'Opening a vacant entity',
    ...inMs,
    rounds: 4,
    subjects: [roleWrites('a fenced write and one Fetch', 1, true), opening],
  },
  {
    name: 'fleet-handoff',
    title: "From sending a handoff's EndTxn until the successor's first write is committed",
    ...inMs,
    rounds: 25,
    subjects: [
      roleWrites('a fenced write', 1),
      ...[1, 1_000].map((count) => handingOff(`mandate, ${entities(count)}`, count)),
    ],
  },
  {
    name: 'fleet-takeover',
    title: "From the end of a killed member's lease until all its entities are open elsewhere",
    ...inMs,
    rounds: 3,
    subjects: [takingOver(10_000)],
  },
  {
    name: 'fleet-writes',
    title: 'Fenced writes of 200 bytes, 10,000 in flight',
    unit: 'records/s',
    better: 'higher',
    rounds: 10,
    subjects: [roleWrites('one role', 10_000), entityWrites],
  },
  {
    name: 'fleet-idle',
    title: 'Requests of an idle member in 10 s',
    unit: 'requests',
    better: 'lower',
    rounds: 1,
    subjects: [100, 100_000].map((count) =>
      idle('', count, (owner) => ask(owner, { do: 'count-requests', ms: 10_000 })),
    ),
  },
  {
    name: 'fleet-memory',
    title: 'Heap and buffers in use in the process of an idle member',
    unit: 'MB',
    better: 'lower',
    rounds: 1,
    subjects: [
      ...[100, 100_000].map((count) => idle('owns all of ', count, (owner) => ask(owner, { do: 'weigh' }))),
      idle('owns none of ', 100_000, async (_owner, stage) => (await newcomer(stage)).megabytes),
    ],
  },
  {
    name: 'fleet-join',
    title: 'join() of a new process, with one row for each entity in the log',
    ...inMs,
    rounds: 3,
    subjects: [100, 100_000].map((count) => idle('', count, async (_owner, stage) => (await newcomer(stage)).joinMs)),
  },
  {
    name: 'fleet-partitions',
    title: 'One write for each of 400 entities of a member, by the number of partitions',
    ...inMs,
    rounds: 3,
    subjects: [1, 100, 400].map(besideOthers),
  },
]
