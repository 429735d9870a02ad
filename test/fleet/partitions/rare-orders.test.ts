/** Orders of events in a fleet that is owned by partition, which the simulation reaches seldom or never. */
import { expect, test } from 'vitest'
import { keyPartition } from '../../../src/format/partition.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { clock, cluster, failure, freshCluster, until, useCluster, withOrders } from '../../support/memory.js'
import { joined, overwrite, stateTopic, stored } from '../durable/wallets.js'
import { leaveInDoubt } from '../members.js'
import { add, member, nameIn, namesIn, partitions } from './pods.js'

useCluster(withOrders)

test('forget does not resolve by an erasure that was committed before its call', async () => {
  const a = await member('a')
  await clock.settle(add(a, 'acme', 1))
  await clock.advance(50)
  cluster.rule({ api: 'EndTxn' }, { do: 'delayAnswer', ms: 500 })
  const first = a.fleet.forget('acme')
  expect((await stored()).has('acme')).toBe(false)
  // It stands for the write of a successor, while this member was frozen.
  await overwrite('acme', '{"balance":7}', keyPartition(Buffer.from('acme'), partitions))
  await clock.settle(Promise.all([first, a.fleet.forget('acme')]))
  expect((await stored()).has('acme')).toBe(false)
})

test('a load waits for the marker of a commit in doubt, though another entity has read to the end since', async () => {
  let markerMs = 3
  freshCluster({ timings: { markerMs: () => markerMs } })
  const [doubted = '', other = ''] = namesIn(1, 2)
  const a = await member('a', { fleet: { idleMs: 0 }, client: { leaseMs: 60_000, requestTimeoutMs: 500 } })
  await clock.settle(add(a, doubted, 1))
  await clock.advance(50)
  markerMs = 20_000
  const isInquiry = ({ request }: ArrivedRequest): boolean =>
    request.api === 'Fetch' && request.minBytes === 0 && request.topics[0]?.topic === stateTopic
  cluster.rule({ when: isInquiry }, { do: 'answer', errorCode: 29 })
  leaveInDoubt('dropAnswer', 'a', 'wallets')
  expect(await failure(add(a, doubted, 1))).toMatchObject({ code: 'COMMIT_UNKNOWN' })
  markerMs = 3
  const ofOther = add(a, other, 1)
  expect((await stored()).get(doubted)).toBe('{"balance":101}')
  expect(await clock.settle(Promise.all([add(a, doubted, 1), ofOther]))).toEqual([103, 101])
})

test('an entity is not opened while another one of its partition has its grace', async () => {
  const a = await member('a')
  const [held = '', late = ''] = namesIn(3, 2)
  const entity = await clock.settle(a.fleet.open(held))
  await member('b')
  await until(() => entity.signal.aborted)
  expect(await failure(a.fleet.open(late))).toMatchObject({ code: 'NOT_OWNER', owner: 'b' })
})

test('a row that a member without durable hands over is released, and its entity is not started', async () => {
  const names = [nameIn(0), nameIn(3)]
  const plain = await joined('plain', { fleet: { durable: undefined } })
  const handles = await clock.settle(Promise.all(names.map((name) => plain.fleet.open(name))))
  for (const handle of handles) handle.signal.addEventListener('abort', () => void handle.close())
  const started: string[] = []
  const a = await member('a', { fleet: { start: ({ name }) => void started.push(name) } })
  await clock.settle(plain.fleet.leave())
  await clock.advance(1_000)
  const { entities } = await clock.settle(a.fleet.entities())
  expect(entities.filter(({ entity, owner }) => names.includes(entity) && owner !== undefined)).toEqual([])
  expect(started).toEqual([])
})
