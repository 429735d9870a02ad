/** Two processes with one member id: the older one stops for good, whatever it lost and however it comes back. */
import { expect, test } from 'vitest'
import { aborted } from '../../support/aborted.js'
import { clock, cluster, newClient, useCluster } from '../../support/memory.js'
import { SimulatedProcess } from '../../support/simulated-process.js'

const role = 'controller'

useCluster()

test('one that was cut off and replaced does not stop the one that came in its place', async () => {
  const link = cluster.link()
  const older = newClient({ kafka: link, memberId: 'pod-0' })
  const leading = older.lead(role, async ({ signal }) => await aborted(signal))
  await clock.advance(1_000)
  link.silence()
  await clock.advance(60_000)

  const younger = newClient({ memberId: 'pod-0' })
  const leadership = await clock.settle(younger.acquire(role))
  link.heal()
  await expect(clock.settle(leading)).rejects.toMatchObject({ code: 'SUPERSEDED' })
  await clock.advance(60_000)
  expect(leadership.signal.aborted).toBe(false)
  await expect(clock.settle(older.acquire(role))).rejects.toMatchObject({ code: 'SUPERSEDED' })
  expect(leadership.signal.aborted).toBe(false)
  await clock.settle(Promise.all([older.close(), younger.close()]))
})

test('one whose wall clock was set back still follows itself', async () => {
  const runtime = new SimulatedProcess('pod-0', clock, { seed: 1, wallOffsetMs: 0 })
  const client = newClient({ runtime, memberId: 'pod-0' })
  const first = await clock.settle(client.acquire(role))
  await cluster.mint(role)
  await expect(clock.settle(first.renew())).rejects.toMatchObject({ code: 'FENCED' })
  runtime.stepWall(-3_600_000)
  const second = await clock.settle(client.acquire(role))
  expect(second.term > first.term).toBe(true)
  await clock.settle(client.close())
})

test('one whose wall clock is set while it first asks for the offsets of a partition reads it all the same', async () => {
  const runtime = new SimulatedProcess('pod-0', clock, { seed: 1, wallOffsetMs: 0 })
  const client = newClient({ runtime, memberId: 'pod-0' })
  const asked = cluster.rule({ api: 'ListOffsets', skip: 1 }, { do: 'delay', ms: 10 })
  const leading = client.acquire(role)
  await clock.settle(asked.hit())
  // As where a machine asks for the time after its start.
  runtime.stepWall(365 * 86_400_000)
  expect(await clock.settle(leading)).toMatchObject({ role })
  await clock.settle(client.close())
})
