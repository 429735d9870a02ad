/** Stuck, late and misplaced messages are visible to a process that is no member. */
import { describe, expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { internalsOf } from '../../../src/client/internals.js'
import { Fleet } from '../../../src/fleet/index.js'
import { earliestMessages } from '../../../src/fleet/observe/stored-messages.js'
import { discardOutcome, requestDiscard } from '../../../src/fleet/operate/discard.js'
import { encodeAttempts, noAttempts } from '../../../src/format/fleet/attempts.js'
import { parseEntityName, parseFleetName } from '../../../src/format/fleet/names.js'
import { clock, cluster, newClient, useCluster, withOrders } from '../../support/memory.js'
import { overwrite, type Pod } from '../durable/wallets.js'
import { member, namesIn, partitions } from '../partitions/pods.js'
import { note, type Receive, receiving, sender } from './inboxes.js'

useCluster(withOrders)

const wallets = parseFleetName('wallets')
const [name = '', neighbour = ''] = namesIn(1, 2)
const outsider = (): Fleet => new Fleet({ client: newClient(), name: 'wallets' })
const backlog = () => clock.settle(outsider().backlog())
const listed = async () => (await clock.settle(outsider().messages(name))).messages
const findings = async () => (await clock.settle(newClient().verify())).filter(({ code }) => code === 'stuck-message')

const throwing =
  (error: string): Receive =>
  () => {
    throw new Error(error)
  }

async function send({ fleet }: Pod, names: readonly string[], afterMs = 0): Promise<void> {
  const leader = await sender()
  await clock.settle(leader.send(names.map((entity) => fleet.message(entity, 1, { afterMs }))))
  await clock.settle(leader.resign())
}

describe('a message that keeps failing', () => {
  test('is named by the listing, the members, the backlog and verify, until it is discarded', async () => {
    await send(await receiving('a', { receive: throwing('Broken') }), [name])
    await clock.advance(12_000)
    const failure = { entity: name, attempts: expect.toSatisfy((count: number) => count >= 3), error: 'Broken' }
    const [message] = await listed()
    expect(message).toMatchObject(failure)
    const id = message?.id ?? ''
    const report = { pending: 1, lagMs: 0, stuck: 1, stuckMessages: [{ ...failure, id, error: 'Error' }], partitions }
    expect(await backlog()).toMatchObject({ ...report, overdueMs: expect.toSatisfy((ms: number) => ms > 5_000) })
    expect(await clock.settle(outsider().members())).toMatchObject([{ load: 0, messages: report }])
    const found = expect.stringMatching(`'wallets'.* ${id} to '${name}' has failed \\d+ times: Error$`)
    expect(await findings()).toMatchObject([{ severity: 'warning', found }])

    await clock.settle(outsider().discard(name, id))
    await clock.advance(6_000)
    expect(await backlog()).toMatchObject({ pending: 0, stuck: 0, stuckMessages: [], isComplete: true })
    expect(await findings()).toEqual([])
  })

  test('takes a bounded report, however many fail and however long their errors are', async () => {
    const names = Array.from({ length: 30 }, (_, index) => String(index).padEnd(240, 'x'))
    await send(await receiving('a', { receive: throwing(`\ud800${'😀'.repeat(5_000)}`) }), names)
    await clock.advance(12_000)
    const { stuck, stuckMessages } = await backlog()
    expect(stuck).toBe(30)
    expect(stuckMessages.map(({ error }) => error)).toEqual(Array(10).fill('Error'))
    const { messages } = await clock.settle(outsider().messages(names[0] ?? ''))
    expect(messages).toMatchObject([{ error: `\ud800${'😀'.repeat(299)}` }])
  })

  test('is listed with its attempts while no member runs, and a record that cannot be decoded counts as none', async () => {
    await clock.settle((await member('a')).client.close())
    const attempts = { ...noAttempts, failures: 4, deaths: 1, retryAt: 77, error: 'Died' }
    const records = { first: encodeAttempts(attempts), second: 'no JSON', third: encodeAttempts(noAttempts) }
    for (const [id, value] of Object.entries(records)) {
      await overwrite(`/m/0/${id}/${name}`, '{"version":0,"body":1}', 1)
      await overwrite(`/a/0/${id}/${name}`, value, 1)
    }
    await overwrite(`/a/0/gone/${name}`, records.first, 1)
    expect((await listed()).map(({ id, attempts, error, retryAt }) => [id, attempts, error, retryAt])).toEqual([
      ['first', 4, 'Died', 77],
      ['second', undefined, undefined, undefined],
      ['third', undefined, undefined, undefined],
    ])
  })
})

describe('the backlog', () => {
  test('adds up the members, and timers that wait cost no further write', async () => {
    const [a] = [await receiving('a'), await receiving('b')]
    await clock.advance(5_000)
    await send(
      a,
      [0, 1, 2, 3].flatMap((partition) => namesIn(partition, 2)),
      3_600_000,
    )
    await clock.advance(11_000)
    const expected = {
      pending: 8,
      overdueMs: 0,
      lagMs: 0,
      stopped: 0,
      stuck: 0,
      stuckMessages: [],
      due: 0,
      mostDue: [],
      paused: 0,
      partitions,
      isComplete: true,
    }
    expect(await backlog()).toEqual(expected)
    const { length } = cluster.committed('__coordination_fleet')
    await clock.advance(60_000)
    expect(cluster.committed('__coordination_fleet')).toHaveLength(length)
  })

  test('shows how far receive is behind a feed', async () => {
    const receive: Receive = async (state, body, turn) => {
      await sleep(clock, 500)
      note(state, body, turn)
    }
    await send(await receiving('a', { receive }), Array(60).fill(name))
    await clock.advance(16_000)
    const { pending, lagMs } = await backlog()
    expect([pending > 20 && pending < 60, lagMs > 10_000]).toEqual([true, true])
    await clock.advance(30_000)
    expect(await backlog()).toMatchObject({ pending: 0, lagMs: 0, isComplete: true })
  })

  test('has no lag for a receive that hangs', async () => {
    await send(await receiving('a', { receive: () => new Promise(() => undefined) }), [name])
    await clock.advance(16_000)
    const { overdueMs, lagMs } = await backlog()
    expect([overdueMs > 10_000, lagMs < 1_000]).toEqual([true, true])
  })

  test('is never complete and empty while a new owner has not reported', async () => {
    const a = await receiving('a')
    await send(a, [name], 3_600_000)
    await clock.settle(a.client.close())
    await receiving('b')
    await clock.advance(1_000)
    expect(await backlog()).toMatchObject({ isComplete: false })
    await clock.advance(5_000)
    expect(await backlog()).toMatchObject({ pending: 1, isComplete: true })
  })

  test('is incomplete without a member', async () => {
    expect(await backlog()).toMatchObject({ isComplete: false })
    const a = await receiving('a')
    await send(a, [name], 60_000)
    await clock.advance(6_000)
    await clock.settle(a.client.close())
    expect(await backlog()).toMatchObject({ pending: 0, partitions: 0, isComplete: false })
  })
})

test('misplaced messages are counted apart, and at most 100 are listed', async () => {
  await send(await member('a'), [neighbour])
  for (let index = 0; index < 102; index++) await overwrite(`/m/0/id${index}/${name}`, '{"version":0,"body":1}', 2)
  await overwrite(`/m/0/id0/${name}`, null, 2)
  await overwrite(`/d/0/id1/${name}`, '{"version":0}', 2)
  const { total, misplaced } = await clock.settle(earliestMessages(internalsOf(newClient()), wallets, undefined, {}))
  expect([total, misplaced.total, misplaced.messages.length]).toEqual([1, 101, 100])
  expect(misplaced.messages[0]).toMatchObject({ id: 'id1', entity: name, partition: 2, isDiscardRequested: false })
})

describe('the outcome of a discard', () => {
  async function requested() {
    const client = newClient()
    const named = { entity: parseEntityName(wallets, name), id: (await listed())[0]?.id ?? '' }
    const request = await clock.settle(requestDiscard(internalsOf(client), wallets, named, {}))
    const outcomeFrom = (offset = request.offset) =>
      clock.settle(discardOutcome(client, { ...request, offset }, new AbortController().signal))
    return { request, outcomeFrom }
  }

  test('is too-late if receive succeeds meanwhile', async () => {
    await send(await receiving('a', { receive: () => sleep(clock, 3_000) }), [name])
    expect(await (await requested()).outcomeFrom()).toBe('too-late')
  })

  test('is discarded, also for a second request that has arrived after the deletion', async () => {
    await send(await receiving('a', { receive: throwing('Broken') }), [name])
    const { request, outcomeFrom } = await requested()
    expect(await outcomeFrom()).toBe('discarded')
    const key = Buffer.from(request.key).toString()
    await overwrite(key, '{"version":0}', 1)
    const second = cluster.committed(request.topic).findLast((one) => String(one.key) === key && one.value !== null)
    expect(await outcomeFrom(BigInt(second?.offset ?? -1))).toBe('discarded')
  })

  test('is unknown if the owner writes none', async () => {
    const a = await member('a')
    await send(a, [name])
    await clock.settle(a.client.close())
    const { request, outcomeFrom } = await requested()
    await overwrite(Buffer.from(request.key).toString(), null, 1)
    expect(await outcomeFrom()).toBeUndefined()
  })
})
