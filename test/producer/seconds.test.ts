/** A timestamp in seconds: a number is refused and a text gets one warning, whoever sends it. */
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { defineEntity } from '../../src/entities/index.js'
import { Fleet, type Shard } from '../../src/fleet/index.js'
import type { GuardedRecord } from '../../src/index.js'
import { fakeEntity, fakeLeadership } from '../../src/testing/index.js'
import { aborted } from '../support/aborted.js'
import { clock, cluster, newClient, useCluster, values } from '../support/memory.js'

useCluster({ topics: ['out'] })

let printed: string[]
beforeEach(() => {
  printed = []
  vi.spyOn(process, 'emitWarning').mockImplementation((text) => void printed.push(String(text)))
})
afterEach(() => vi.restoreAllMocks())

interface Writer {
  send(record: GuardedRecord): Promise<unknown>
  count(): number
}

const inCluster = (send: Writer['send']): Writer => ({
  send: (record) => clock.settle(send(record)),
  count: () => values('out').length,
})
const durable = { initial: () => ({}) }
const newFleet = () => new Fleet({ client: newClient(), name: 'f', address: 'http://a:3000' })
const dated = (timestamp: string | number): GuardedRecord => ({
  topic: 'out',
  messages: [{ value: 'plain' }, { value: 'dated', timestamp }],
})

const writers: Record<string, () => Promise<Writer>> = {
  async 'a leader'() {
    const leadership = await clock.settle(newClient().acquire('r'))
    return inCluster((record) => leadership.send(record))
  },
  async 'a transaction with a codec'() {
    const leadership = await clock.settle(newClient().acquire('r'))
    return inCluster((record) => leadership.transact((scope) => scope.send({ ...record, codec: { encode: String } })))
  },
  async 'a shard'() {
    const shard = await clock.settle(
      new Promise<Shard>((resolve) => {
        void newFleet().lead('set', 1, (shard) => {
          resolve(shard)
          return aborted(shard.signal)
        })
      }),
    )
    return inCluster((record) => shard.send([record]))
  },
  async 'many entities'() {
    const fleet = newFleet()
    await clock.settle(fleet.join())
    let count = 0
    return inCluster(async (record) => (await fleet.open(`e${count++}`)).send(record))
  },
  async 'a method'() {
    const definition = defineEntity({
      name: 'writers',
      ...durable,
      methods: { write: (_state, timestamp: string | number, turn) => turn.send(dated(timestamp)) },
    })
    const entities = await clock.settle(definition.serve({ client: newClient() }))
    return inCluster((record) => entities.get('e').write(record.messages[1]?.timestamp ?? ''))
  },
  async 'a fake leader'() {
    const fake = fakeLeadership({ role: 'r' })
    return { send: (record) => fake.send(record), count: () => fake.committed.length }
  },
  async 'a fake entity, by updates and sends in turn'() {
    const fake = fakeEntity({ name: 'e', durable })
    let count = 0
    return {
      send: (record) => (count++ % 2 === 0 ? fake.update((_state, turn) => turn.send(record)) : fake.send(record)),
      count: () => fake.committed.length,
    }
  },
}

describe.each(Object.entries(writers))('%s', (_, start) => {
  test('refuses a number, and writes nothing', async () => {
    const { send, count } = await start()
    for (const seconds of [1e9, 1_700_000_000, 1_700_000_000.25, 1e10]) {
      await expect(send(dated(seconds))).rejects.toMatchObject({
        code: 'CONFIG',
        message: expect.stringMatching(`messages\\[1].timestamp is ${seconds}, .*multiply it by 1000`),
      })
    }
    expect([count(), printed]).toEqual([0, []])
  })

  test('writes a text, and warns once', async () => {
    const { send, count } = await start()
    for (const seconds of ['1000000000', '1700000000', '10000000000']) {
      await send(dated(seconds))
      expect(printed).toEqual([expect.stringMatching(/topic 'out' has the timestamp '1000000000'.*by 1000/)])
    }
    expect(count()).toBe(6)
  })

  test('writes other times quietly', async () => {
    const { send, count } = await start()
    for (const ms of [-1_700_000_000, 0, 1e9 - 1, 1e10 + 1]) for (const time of [ms, `${ms}`]) await send(dated(time))
    expect([count(), printed]).toEqual([16, []])
  })
})

test('each term of a leader warns, and keeps the time', async () => {
  const client = newClient()
  for (const warnings of [1, 2]) {
    const leadership = await clock.settle(client.acquire('r'))
    await clock.settle(leadership.send(dated('10000000000')))
    expect(printed).toHaveLength(warnings)
    await clock.settle(leadership.resign())
  }
  expect(cluster.batches('out', 0)[0]?.records[1]?.timestamp).toBe(10_000_000_000n)
})
