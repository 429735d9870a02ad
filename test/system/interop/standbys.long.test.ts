/** On real Kafka, dead standbys leave the queue, and the signs of life cost the living nothing beside the last release. */
import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, beforeAll, expect, onTestFinished, test } from 'vitest'
import { type ClientOptions, CoordinationClient } from '../../../src/index.js'
import { startCluster } from '../../../tools/brokers/cluster.js'
import { Child, compiledProgram } from '../../support/child.js'
import { roleInLog, tokensInOrder } from '../../support/coordination-topic.js'
import { eventually } from '../../support/eventually.js'
import { tell } from '../../support/form.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { describeWithBrokers, describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { Contest } from './contest.js'
import { GroupMember } from './group-member.js'
import { withFewConnections } from './limited-brokers.js'
import { buildOlder, lastRelease, olderPath } from './older-build.js'
import { describeWithPorts, ports } from './port-program.js'

const entryPoints = { today: 'src/index.js', released: olderPath(lastRelease, 'src/index.js') }
type Build = keyof typeof entryPoints
const builds = ['today', 'released'] as const
const timeout = 1_200_000
const oneBroker = { nodes: 1, transactionVersion: 2 } as const

const children: Child[] = []
beforeAll(() => buildOlder(lastRelease))
afterEach(() => Promise.all(children.splice(0).map((child) => child.kill())))

async function start(build: Build, options: Partial<ClientOptions>): Promise<Child> {
  const words = [compiledProgram(entryPoints[build]), JSON.stringify(options)]
  const child = Child.start('test/system/interop/programs/any-build.js', { arguments: words })
  children.push(child)
  await child.next('ready')
  return child
}

async function ask(child: Child, command: object): Promise<unknown> {
  const { value, error } = await child.ask(command, timeout)
  expect(error).toBeUndefined()
  return value
}

async function queueOf(child: Child, role: string): Promise<readonly { memberId: string; offset: string }[]> {
  const { roster } = Object(await ask(child, { do: 'describe', role }))
  return roster.map(({ memberId, offset }: { memberId: string; offset: string }) => ({ memberId, offset }))
}

/** A leader of all roles, and standbys that have joined their queues one after another. */
async function group(build: Build, options: Partial<ClientOptions>, roles: readonly string[], count: number) {
  const leader = await start(build, { ...options, memberId: 'leader' })
  await ask(leader, { do: 'acquire', roles })
  const standbys: { child: Child; acquired: Promise<unknown> }[] = []
  while (standbys.length < count) {
    const child = await start(build, { ...options, memberId: `standby-${standbys.length}` })
    const acquired = ask(child, { do: 'acquire', roles })
    acquired.catch(() => undefined)
    standbys.push({ child, acquired })
    await eventually(async () => expect(await queueOf(leader, roles.at(-1) ?? '')).toHaveLength(standbys.length))
  }
  const all = [leader, ...standbys.map(({ child }) => child)]
  const lost = (): number => all.flatMap(({ events }) => events).filter(({ event }) => event === 'lost').length
  return { leader, standbys, lost, kill: () => Promise.all(all.map((child) => child.kill())) }
}

const rolesOf = (count: number): string[] => Array.from({ length: count }, () => freshName('role'))

describeWithKafka('standbys', oneBroker, (cluster) => {
  test('that were killed a minute earlier are gone, and delay no handover', { timeout }, async () => {
    const [role = ''] = rolesOf(1)
    const options = { kafka: { brokers: [...cluster().bootstrap] }, topic: freshName('coordination') }
    const { leader, standbys, kill } = await group('today', options, [role], 13)
    await Promise.all(standbys.slice(0, 12).map(({ child }) => child.kill()))
    await delay(60_000)
    expect(await queueOf(leader, role)).toMatchObject([{ memberId: 'standby-12' }])
    const began = performance.now()
    await Promise.all([ask(leader, { do: 'resign', roles: [role] }), standbys[12]?.acquired])
    const tookMs = performance.now() - began
    tell(`the handover took ${tookMs.toFixed(0)} ms`)
    expect(tookMs).toBeLessThan(1_000)
    await kill()
  })

  test('of 1,000 roles add few requests', { timeout }, async () => {
    const countOf = async (build: Build): Promise<number> => {
      const proxy = await startFrameProxy(cluster().bootstrap)
      const options = { kafka: { brokers: [...proxy.bootstrap] }, topic: freshName('coordination') }
      const { lost, kill } = await group(build, options, rolesOf(1_000), 2)
      await delay(20_000)
      let count = 0
      const counter = proxy.rule({ when: () => ++count < 0 }, { do: 'drop' })
      await delay(60_000)
      counter.remove()
      expect(lost()).toBe(0)
      await kill()
      await proxy.close()
      return count
    }
    const [today, released] = [await countOf('today'), await countOf('released')]
    tell(`requests in a minute: ${today}, and ${released} with the last release`)
    expect(today / released).toBeLessThanOrEqual(1.15)
  })

  describeWithPorts('beside the ports and the last release', ports, () => {
    test('change no term and no place in ten minutes, whoever leads', { timeout }, async () => {
      const { bootstrap } = cluster()
      const kinds = [...builds, ...ports]
      const timings = { leaseMs: 30_000, renewMs: 10_000, staggerMs: 5_000 }
      const members: GroupMember[] = []
      onTestFinished(async () => void (await Promise.all(members.map((member) => member.kill()))))
      const join = async (first: number): Promise<Contest> => {
        const contest = await Contest.open(bootstrap)
        onTestFinished(() => contest.close())
        const { topic, role, partition } = contest
        // A second member of this build is a standby of the first, too.
        for (const [place, kind] of [...kinds.slice(first), ...kinds.slice(0, first), 'today' as const].entries()) {
          const memberId = `${kind}-${place}`
          if (kind === 'today' || kind === 'released') {
            const child = await start(kind, { kafka: { brokers: [...bootstrap] }, topic, memberId })
            child.send({ id: 0, do: 'acquire', roles: [role] })
          } else
            members.push(await GroupMember.start(kind, { bootstrap, topic, partition, role, memberId, ...timings }))
          await eventually(async () => {
            const { holder, roster } = await contest.describe()
            expect([holder, roster.length]).toEqual([`${kinds[first]}-0`, place])
          })
        }
        return contest
      }
      const contests: Contest[] = []
      for (const first of kinds.keys()) contests.push(await join(first))
      const historyOf = async ({ topic, role }: Contest) => {
        const log = await roleInLog(bootstrap, topic, role)
        return [tokensInOrder(log), log.registrations.map(({ member, offset }) => [member, offset])]
      }
      const before = await Promise.all(contests.map(historyOf))
      await delay(600_000)
      expect(await Promise.all(contests.map(historyOf))).toEqual(before)
      for (const contest of contests) expect(await contest.describe()).toMatchObject({ state: 'held' })
    })
  })
})

describeWithBrokers('standbys in trouble', () => {
  test('lose no more terms than the last release through the freeze of each of three brokers', {
    timeout,
  }, async () => {
    const cluster = await startCluster({ nodes: 3, transactionVersion: 2 })
    onTestFinished(() => cluster.stop())
    const kafka = { brokers: [...cluster.bootstrap] }
    await using warm = new CoordinationClient({ kafka })
    await warm.acquire('warm-up')
    const play = (build: Build) => group(build, { kafka, topic: freshName('coordination') }, rolesOf(30), 2)
    const [today, released] = await Promise.all([play('today'), play('released')])
    for (const node of cluster.nodes) {
      await node.pause()
      await delay(25_000)
      await node.resume()
      await delay(35_000)
    }
    tell(`terms lost: ${today.lost()}, and ${released.lost()} with the last release`)
    expect(today.lost()).toBeLessThanOrEqual(released.lost())
    await Promise.all([today.kill(), released.kill()])
  })

  test('lose no term and no place under a limit on connections', { timeout }, async () => {
    const play = async (build: Build) => {
      const broker = await withFewConnections()
      onTestFinished(() => broker.stop())
      const [roles, began] = [rolesOf(16), performance.now()]
      const { leader, lost, kill } = await group(build, { kafka: broker.kafka }, roles, 2)
      const queues = () => Promise.all(roles.map((role) => queueOf(leader, role)))
      await eventually(async () => expect((await queues()).flat()).toHaveLength(32))
      tell(`${build}: the queues stood after ${(performance.now() - began).toFixed(0)} ms`)
      const before = await queues()
      for (let round = 0; round < 15; round++) await ask(leader, { do: 'renew', roles })
      await delay(120_000)
      expect([build, lost(), await queues()]).toEqual([build, 0, before])
      await kill()
    }
    await Promise.all(builds.map(play))
  })
})
