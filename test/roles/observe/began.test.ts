/** Observers and `history` agree on the start of a term, before and after compaction. The stored first record is the judge. */
import { describe, expect, test } from 'vitest'
import type { Leadership } from '../../../src/index.js'
import { rounds } from '../../support/form.js'
import { clock, cluster, newClient, record, withOrders } from '../../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../../support/memory-processes.js'

const role = 'controller'
const topic = 'elections'
const hourMs = 3_600_000

useProcesses(withOrders)

const storedAt = (offset: bigint) =>
  cluster
    .batches(topic, 0)
    .flatMap(({ records }) => records)
    .find((stored) => stored.offset === offset)

/** Compacts the log, and checks what a new process then learns. */
async function expectStartAfterCompaction({ term }: Leadership, beganAt: bigint | undefined): Promise<void> {
  expect(beganAt).toBeTypeOf('bigint')
  await clock.advance(50)
  cluster.clean(topic, 0)
  expect(storedAt(term)).toBeUndefined()
  const { client } = startProcess('late', { topic, wallOffsetMs: -hourMs })
  const status = await clock.settle(client.describe(role))
  expect(status).toMatchObject({ term, beganAt })
  expect(JSON.parse(JSON.stringify(status)).beganAt).toBe(`${beganAt}`)
  expect(await clock.settle(client.roles())).toMatchObject([{ beganAt }])
  expect((await clock.settle(client.watch(role).next())).value).toMatchObject({ beganAt })
  expect((await clock.settle(client.history(role))).at(-1)).toMatchObject({ term, beganAt, beganExact: true })
}

function createTopic(type: string): void {
  cluster.createTopic(topic, { configs: { 'cleanup.policy': 'compact', 'message.timestamp.type': type } })
}

describe.each(['LogAppendTime', 'CreateTime'])('on a topic with %s, and a leader whose clock is behind', (type) => {
  const startLeader = (memberId = 'leader') => startProcess(memberId, { topic, wallOffsetMs: -hourMs / 2 })

  test.each([
    ['nothing is lost', undefined],
    ["the response to the first lease's Produce is lost", { api: 'Produce', skip: 1 }],
    ["the response to the first lease's commit is lost", { api: 'EndTxn' }],
  ] as const)('all readers give the time of the first lease if %s', async (_, match) => {
    createTopic(type)
    const rule = match && cluster.rule(match, { do: 'cutAnswer' })
    const leadership = await clock.settle(startLeader().client.acquire(role))
    await clock.settle(Promise.resolve(rule?.hit()))
    const beganAt = storedAt(leadership.term)?.timestamp
    const early = newClient({ topic })
    expect(await clock.settle(early.describe(role))).toMatchObject({ beganAt })
    expect((await clock.settle(early.history(role))).at(-1)).toMatchObject({ beganAt, beganExact: true })
    await clock.advance(360_000)
    await expectStartAfterCompaction(leadership, beganAt)
    expect(await clock.settle(early.describe(role))).toMatchObject({ beganAt })
  })

  test('a leader that renews at once and dies leaves its start', async () => {
    createTopic(type)
    const leader = startLeader()
    const leadership = await clock.settle(leader.client.acquire(role).then((won) => won.renew().then(() => won)))
    killProcess(leader)
    await expectStartAfterCompaction(leadership, storedAt(leadership.term)?.timestamp)
  })

  test('a lease that goes with a write has the start', async () => {
    createTopic(type)
    const leadership = await clock.settle(startLeader().client.acquire(role))
    await clock.advance(7_000)
    await clock.settle(leadership.send(record('late')))
    await expectStartAfterCompaction(leadership, storedAt(leadership.term)?.timestamp)
  })

  test('a vacant role has no start, and the next term has its own', async () => {
    createTopic(type)
    const { client } = startLeader()
    const before = await clock.settle(client.acquire(role))
    await clock.advance(60_000)
    await clock.settle(before.resign())
    expect(await clock.settle(client.describe(role))).not.toHaveProperty('beganAt')
    const leadership = await clock.settle(client.acquire(role))
    await clock.advance(60_000)
    await expectStartAfterCompaction(leadership, storedAt(leadership.term)?.timestamp)
  })
})

const days = rounds(1, 21)

test(`the start of a term outlives daily compaction (days: ${days})`, async () => {
  createTopic('LogAppendTime')
  const leadership = await clock.settle(startProcess('leader', { topic, leaseMs: 900_000 }).client.acquire(role))
  const beganAt = storedAt(leadership.term)?.timestamp
  for (let day = 0; day < days; day++) {
    await clock.advance(24 * hourMs)
    cluster.clean(topic, 0)
  }
  await expectStartAfterCompaction(leadership, beganAt)
}, 300_000)
