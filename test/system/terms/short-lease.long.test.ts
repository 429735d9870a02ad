/**
 * A lease of 2 s on three brokers: how soon a successor commits, and who leads after a broker's crash.
 *
 * Times and changes of owner are told and not asserted, because a busy machine causes both. The long form has the counts of tools/bench/results/failover-times.md.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import type { KafkaCluster, KafkaNode } from '../../../tools/brokers/cluster.js'
import { rounds, tell } from '../../support/form.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { electAllPreferred, untilInSync } from '../../support/placement.js'
import { atRandom, figures, Group, type Pod } from './short-lease-groups.js'

const longestMs = 3_600_000

/** Each begins a fault, and returns how to mend it. */
const faultsOfLeader: Readonly<Record<string, (pod: Pod, group: Group) => () => unknown>> = {
  'kill -9': ({ child }, group) => {
    void child.kill()
    return () => group.add()
  },
  STOP: ({ child }) => {
    child.stop()
    return () => child.continue()
  },
  'a cut link': ({ proxy }) => {
    const silence = proxy?.silence('both')
    return () => silence?.lift()
  },
}

describeWithOwnKafka('a lease of 2 s on three brokers', { nodes: 3, transactionVersion: 2 }, (cluster) => {
  test.concurrent.for(Object.entries(faultsOfLeader))(
    '%s of the leader',
    { timeout: longestMs },
    async ([name, begin]) => {
      await using group = await Group.start(cluster().bootstrap, 3, { hasProxies: name === 'a cut link' })
      const [role = ''] = group.roles
      const times: number[] = []
      while (times.length < rounds(3, 20)) {
        const leader = await group.leader(role)
        await atRandom()
        const beganAt = Date.now()
        const mend = begin(leader, group)
        times.push((await group.next(role, beganAt, leader)).at - beganAt)
        await mend()
        await delay(1_000)
      }
      tell(`${name} of the leader, until the successor's first commit: ${figures(times)}`)
      expect(await group.lateWrites()).toEqual([])
    },
  )

  test('kill -9 of a member with 1,000 durable entities', { timeout: longestMs }, async () => {
    const { bootstrap } = cluster()
    await using group = await Group.start(bootstrap, 3, { roles: 0, hasFleet: true })
    await using reader = new CoordinationClient({ kafka: { brokers: [...bootstrap] } })
    const entities = Array.from({ length: 1_000 }, (_, index) => `entity-${index}`)
    const lastRead = new Map<string, number>()
    const reading = (async () => {
      for await (const { messages } of reader.read(group.topic)) {
        for (const { key } of messages) lastRead.set(String(key), Date.now())
      }
    })().catch(() => undefined)
    await group.pods[0]?.child.ask({ command: 'call', entities })
    const times: Record<string, number[]> = { idle: [], 'in a transaction': [], 'committed readers': [] }
    for (let round = 0; round < rounds(2, 10); round++) {
      const [owner, successor] = group.pods.slice(round)
      await atRandom()
      if (round % 2 === 0) void owner?.child.kill()
      else owner?.child.send({ command: 'dieWriting', entities })
      await owner?.child.ended
      const diedAt = Date.now()
      const result = await successor?.child.ask({ command: 'call', entities })
      expect(result?.value).toEqual(entities.map(() => round + 2))
      times[round % 2 === 0 ? 'idle' : 'in a transaction']?.push(Number(result?.at) - diedAt)
      await expect.poll(() => Math.min(...lastRead.values()), { timeout: 60_000 }).toBeGreaterThan(diedAt)
      times['committed readers']?.push(Math.max(...lastRead.values()) - diedAt)
      await group.add()
    }
    for (const [what, ms] of Object.entries(times)) tell(`kill -9 of a member, ${what}: ${figures(ms)}`)
    await reader.close()
    await reading
    expect(await group.lateWrites()).toEqual([])
  })

  test('brokers are killed, frozen and restarted', { timeout: longestMs }, async () => {
    const { bootstrap, nodes } = cluster()
    await using short = await Group.start(bootstrap, 3, { roles: 2, hasFleet: true })
    await using usual = await Group.start(bootstrap, 2, { roles: 2, leaseMs: 30_000 })
    await using dying = await Group.start(bootstrap, 2)
    const entitiesOf = ({ memberId }: Pod): string[] =>
      Array.from({ length: 100 }, (_, index) => `${memberId}-${index}`)
    const entities = short.pods.flatMap(entitiesOf)
    const terms = async (of: (pod: Pod) => string[]): Promise<ReadonlySet<unknown>> => {
      const results = await Promise.all(
        short.pods.map((pod) => pod.child.ask({ command: 'callOwn', entities: of(pod) })),
      )
      return new Set(results.flatMap(({ value }) => value))
    }
    let before = await terms(entitiesOf)
    let moves = 0
    const crashes = Array.from({ length: rounds(2, 20) }, (_, index) => ({
      harm: index % 2 === 0 ? ('kill' as const) : ('pause' as const),
      node: nodes[index % nodes.length],
    }))
    const outages: Outage[] = []
    for (const { harm, node } of [...crashes, ...nodes.map((node) => ({ harm: 'stop' as const, node }))]) {
      if (node === undefined) continue
      const beganAt = Date.now()
      const outage = await runOutage(cluster(), node, harm, { short, usual, dying })
      const after = await terms(() => entities)
      const moved = [...before].filter((term) => !after.has(term)).length
      tell(`${harm} ${node.id}: ${JSON.stringify({ ...outage, moved })}`)
      if (moved > 0 || outage.isKept.includes(false)) tell(short.challengesSince(beganAt))
      moves += moved
      before = after
      outages.push(outage)
    }
    for (const [name, some] of Object.entries({
      crashes: outages.slice(0, -3),
      'rolling restart': outages.slice(-3),
    })) {
      const kept = short.roles.map((_, role) => some.filter(({ isKept }) => isKept[role]).length)
      tell(`${name}: the two roles kept their process in ${kept.join(' and ')} of ${some.length}`)
      tell(`  pause with 2 s: ${figures(some.flatMap(({ shortMs }) => shortMs))}`)
      tell(`  pause with 30 s: ${figures(some.flatMap(({ usualMs }) => usualMs))}`)
    }
    tell(`a successor after the end of the outage: ${figures(outages.flatMap(({ successorMs }) => successorMs ?? []))}`)
    const loads = short.pods.flatMap(({ child }) => child.events.filter(({ event }) => event === 'load'))
    tell(`300 entities moved ${moves} times, and were loaded ${loads.length} times`)
    expect(await short.lateWrites()).toEqual([])
  })
})

interface Outage {
  readonly isKept: readonly boolean[]
  readonly shortMs: readonly number[]
  readonly usualMs: readonly number[]
  /** From the first commit of any role after the outage until that of a role whose leader was killed during it. */
  readonly successorMs: number | undefined
}

async function runOutage(
  { bootstrap }: KafkaCluster,
  node: KafkaNode,
  harm: 'kill' | 'pause' | 'stop',
  { short, usual, dying }: Readonly<Record<'short' | 'usual' | 'dying', Group>>,
): Promise<Outage> {
  const leaders = (): Promise<Pod[]> => Promise.all(short.roles.map((role) => short.leader(role)))
  const before = await leaders()
  const [dyingRole = ''] = dying.roles
  const victim = harm === 'stop' ? undefined : await dying.leader(dyingRole)
  await atRandom()
  const beganAt = Date.now()
  await node[harm]()
  if (victim !== undefined) await delay(1_000 + Math.random() * 5_000).then(() => victim.child.kill())
  const harmedAt = Date.now()
  await Promise.all([short, usual, dying].flatMap((group) => group.roles.map((role) => group.next(role, harmedAt))))
  await (harm === 'pause' ? node.resume() : node.start())
  if (victim !== undefined) await dying.add()
  const kafka = kafkaAt(bootstrap)
  await untilInSync(kafka)
  await electAllPreferred(kafka, bootstrap[node.id - 1] ?? '')
  await delay(1_000)
  const after = await leaders()
  const [shortPauses = [], usualPauses = []] = [short, usual].map((group) =>
    group.roles.map((role) => group.longestPause(role, beganAt)),
  )
  const endedAt = Math.min(...[...shortPauses, ...usualPauses].map((pause) => pause.endedAt))
  const hasStayed = (role: string, index: number): boolean =>
    after[index] === before[index] && short.commits(role).every(({ pod, at }) => at < beganAt || pod === before[index])
  return {
    isKept: short.roles.map(hasStayed),
    shortMs: shortPauses.map(({ ms }) => ms),
    usualMs: usualPauses.map(({ ms }) => ms),
    successorMs: victim && (await dying.next(dyingRole, beganAt, victim)).at - endedAt,
  }
}
