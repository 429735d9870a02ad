/** A partition whose move, or whose reading, does not get on. */
import { describe, expect, test } from 'vitest'
import { clock, cluster, pause, until, useCluster, withOrders } from '../../support/memory.js'
import { type Pod, stateTopic } from '../durable/wallets.js'
import { notesAfter, receiving, sender } from '../messages/inboxes.js'
import { carryOut, never, operatorOf } from '../operate/operator.js'
import { add, member, namesIn, owners, partitionPod } from './pods.js'

useCluster(withOrders)

const times = Number.POSITIVE_INFINITY

describe('a move', () => {
  test.each([
    ['hangs', never],
    ['throws', () => Promise.reject(new Error('The database is away'))],
  ])('waits 5 s and 1.5 s if the `finish` of 200 idle entities %s', async (_, finish) => {
    const a = await member('a', { fleet: { finish, idleMs: 600_000 } })
    await clock.settle(Promise.all([...namesIn(2, 100), ...namesIn(3, 100)].map((name) => add(a, name, 1))))
    await member('b')
    await clock.advance(8_000)
    expect(await owners(a)).toEqual(['a', 'a', 'b', 'b'])
  })

  test('waits for idle entities whose places go to calls of `finish` that succeed in other partitions', async () => {
    let finished = 0
    const finish = (): Promise<void> => pause(3_000).then(() => void finished++)
    const options = { partitions: 64, fleet: { finish, idleMs: 600_000 } }
    const a = await member('a', options)
    await clock.settle(Promise.all(Array.from({ length: 200 }, (_, index) => add(a, `e${index}`, 1))))
    await member('b', options)
    await carryOut(operatorOf('wallets').drain('a'), 60_000)
    expect(finished).toBe(200)
  })
})

describe('a request to move', () => {
  const lapses = (...pods: Pod[]): string[] =>
    pods.flatMap(({ warnings }) => warnings.filter((w) => /was dropped/.test(w)))

  test('that lapses with the death of the owner is reported once, by the new owner', async () => {
    const link = cluster.link()
    await member('a', { client: { kafka: link, leaseMs: 6_000 } })
    const [b, c] = [await member('b'), await member('c')]
    await clock.advance(3_000)
    link.cut()
    const operator = operatorOf('wallets')
    for (const partition of [0, 1]) await carryOut(operator.move(`/@state/${partition}`, { to: 'c' }))
    await clock.advance(30_000)
    const kept = [0, 1].filter((partition) => lapses(b).join().includes(`'/@state/${partition}' to 'c' was dropped`))
    expect(kept.length).toBeGreaterThan(0)
    expect(lapses(b, c)).toHaveLength(kept.length)
    expect((await owners(b)).slice(0, 2).filter((owner) => owner !== 'c')).toHaveLength(kept.length)
  })

  test('that a handoff to another member deletes is reported', async () => {
    const [a, b, c] = [await member('a'), await member('b'), await member('c')]
    await clock.advance(3_000)
    const operator = operatorOf('wallets')
    cluster.rule(
      { times, when: ({ request }) => request.api === 'Fetch' && request.topics[0]?.topic === stateTopic },
      { do: 'delay', ms: 3_000 },
    )
    await clock.settle(add(a, namesIn(0, 1)[0] ?? '', 1))
    await carryOut(operator.move('/@state/0', { to: 'c' }), 100)
    await carryOut(operator.drain('c'), 100)
    await carryOut(operator.drain('a'), 20_000)
    expect(lapses(a, b, c)).toEqual([expect.stringContaining("'/@state/0' to 'c' was dropped, because 'b' became")])
  })
})

describe("an owner's Fetches of the state topic", () => {
  test('make it unhealthy within a lease if they get no response, with one log line', async () => {
    const [a, leader] = [await receiving('a', { client: { leaseMs: 15_000 } }), await sender()]
    await clock.settle(leader.send(a.fleet.message('x', 0)))
    await clock.advance(2_000)
    const silence = cluster.rule(
      { times, when: ({ request }) => request.api === 'Fetch' && request.topics[0]?.topic === stateTopic },
      { do: 'drop' },
    )
    await clock.settle(leader.send(a.fleet.message('x', 1)))
    await clock.advance(14_000)
    const reports = (): string[] => a.warnings.filter((warning) => warning.startsWith(`No Fetch of ${stateTopic}-`))
    expect(a.fleet.health()).toMatchObject({ isHealthy: false, problem: expect.stringContaining('No Fetch of') })
    expect(reports()).toHaveLength(1)
    await clock.advance(60_000)
    expect(reports()).toHaveLength(1)
    silence.remove()
    await until(() => a.fleet.health().isHealthy, 60_000)
    expect(await notesAfter(1_000)).toEqual(['x:0', 'x:1'])
  })

  test('leave it healthy while the topic is idle, even with a short lease', async () => {
    const a = await receiving('a', { client: { leaseMs: 3_000 } })
    await clock.advance(60_000)
    expect([a.fleet.health().isHealthy, a.warnings]).toEqual([true, []])
  })
})

test.each(['Fetch', 'ListOffsets'] as const)(
  'join outlasts an outage that begins at any %s of the state topic',
  async (api) => {
    await clock.settle((await member('first')).client.close())
    for (let answered = 0; answered < 6; answered++) {
      let seen = 0
      const silence = cluster.rule(
        {
          times,
          when: ({ request }) => request.api === api && request.topics[0]?.topic === stateTopic && seen++ >= answered,
        },
        { do: 'drop' },
      )
      const { fleet, client } = partitionPod(`a${answered}`)
      const joined = fleet.join().catch((error: unknown) => error)
      await clock.advance(90_000)
      silence.remove()
      expect(await clock.settle(joined)).toBeUndefined()
      await clock.settle(client.close())
    }
  },
)
