/** A batch that is out for five minutes: the hangs that health must show, and the sound loops that it must not. */
import { expect, test } from 'vitest'
import { Fleet, type Shard } from '../../src/fleet/index.js'
import type { CoordinationClient } from '../../src/index.js'
import { createTopics, group, numbers, write } from '../support/input-topic.js'
import { clock, pause, useCluster, watchedClient } from '../support/memory.js'

useCluster()

type Work = (reader: Pick<Shard, 'read' | 'send'>) => Promise<void>
const minute = 60_000
let fleet: Fleet | undefined
const hosts = {
  shard: (client, work) => {
    fleet = new Fleet({ client, name: 'f' })
    return fleet.lead('in', 1, work)
  },
  leader: (client, work) => client.lead('r', work as never),
  'leader with a progress timeout': (client, work) =>
    client.lead('r', work as never, { progressTimeoutMs: 30 * minute }),
  job: (client, work) => client.schedule('r', '* * * * *', work as never),
} satisfies Record<string, (client: CoordinationClient, work: Work) => Promise<unknown>>

const loop =
  (handle: (commit: () => Promise<unknown>) => unknown, maxMessages?: number): Work =>
  async (reader) => {
    for await (const { offsets } of reader.read('in', { ...group, from: 'earliest', maxMessages }))
      await handle(() => reader.send([], { offsets }))
  }
const bulk = (minutes: number, maxMessages?: number): Work =>
  loop((commit) => pause(minutes * minute).then(commit), maxMessages)

/** The problem of a batch after each of eight minutes. */
async function problemsOf(host: keyof typeof hosts, work: Work) {
  createTopics(1)
  write(0, numbers(30))
  const { client, warnings } = watchedClient({ leaseMs: 5 * minute })
  void hosts[host](client, work)
  await clock.advance(minute / 2)
  const problems: boolean[] = []
  for (const _ of numbers(8)) {
    await clock.advance(minute)
    const { isHealthy, roles } = client.health()
    problems.push(
      !isHealthy &&
        /'billing' has held one batch for 5 minutes/.test(JSON.stringify(host === 'shard' ? fleet?.health() : roles)),
    )
  }
  return {
    minutes: problems.flatMap((is, at) => (is ? [at + 1] : [])),
    warnings: warnings.filter((text) => /held one/.test(text)),
  }
}

test.each(['shard', 'leader'] as const)('a %s whose handler hangs is unhealthy after five minutes', async (host) => {
  const { minutes, warnings } = await problemsOf(
    host,
    loop(() => new Promise(() => undefined)),
  )
  expect([minutes, warnings.length]).toEqual([[5, 6, 7, 8], 1])
})

test('health is good again once the batch is committed', async () => {
  expect((await problemsOf('shard', bulk(7))).minutes).toEqual([5, 6])
})

test.each<[string, keyof typeof hosts, Work]>([
  ['sleeps after its commit', 'shard', loop((commit) => commit().then(() => pause(7 * minute)))],
  ['collects batches, and waits for more', 'shard', loop(() => undefined)],
  ['takes four minutes', 'shard', bulk(4)],
  ['has maxMessages', 'shard', bulk(7, 10)],
  ['takes seven minutes', 'job', bulk(7)],
  ['takes seven minutes', 'leader with a progress timeout', bulk(7)],
])('a handler that %s is no problem in a %s', async (_, host, work) => {
  expect(await problemsOf(host, work)).toEqual({ minutes: [], warnings: [] })
})

test('a loop that a failed function has left open is no problem', async () => {
  let calls = 0
  const work: Work = async (reader) => {
    if (calls++ > 0) return await loop((commit) => commit())(reader)
    await reader
      .read('in', { ...group, from: 'earliest' })
      [Symbol.asyncIterator]()
      .next()
    throw new Error('503')
  }
  expect(await problemsOf('shard', work)).toEqual({ minutes: [], warnings: [] })
})
