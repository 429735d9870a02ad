import { expect, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { ManualClock } from '../../../src/testing/clock.js'
import { MemoryCluster } from '../../../src/testing/memory/cluster.js'

test('a role is acquired, written under, lost to a successor and refused, without a broker and without time', async () => {
  const clock = new ManualClock()
  const cluster = new MemoryCluster({ runtime: clock })
  cluster.createTopic('commands')
  const link = cluster.link()
  const first = new CoordinationClient({ kafka: link, runtime: clock, memberId: 'first' })
  const second = new CoordinationClient({ kafka: cluster, runtime: clock, memberId: 'second' })

  const leadership = await clock.settle(first.acquire('controller'))
  await clock.settle(leadership.send({ topic: 'commands', messages: [{ value: 'one' }] }))
  const next = second.acquire('controller')
  await clock.advance(60_000)
  expect(leadership.signal.aborted).toBe(false)

  link.silence()
  const successor = await clock.settle(next)
  expect(successor.term > leadership.term).toBe(true)
  expect(leadership.remainingMs()).toBe(0)
  await clock.advance(0)
  expect(leadership.signal.aborted).toBe(true)
  link.heal()
  await expect(
    clock.settle(leadership.send({ topic: 'commands', messages: [{ value: 'late' }] })),
  ).rejects.toMatchObject({ code: 'LEASE_EXPIRED' })
  await clock.settle(successor.send({ topic: 'commands', messages: [{ value: 'two' }] }))
  const values = cluster.committed('commands').map(({ value }) => String(value))
  expect(values).toEqual(['one', 'two'])
  await clock.settle(Promise.all([first.close(), second.close()]))
})
