/** What the console says of a member that was killed, on virtual time. */
import { expect, test } from 'vitest'
import { FleetRegistry } from '../../../src/cli/console/fleet-registry.js'
import { roleJson } from '../../../src/cli/console/role-json.js'
import { Fleet } from '../../../src/fleet/index.js'
import { clock } from '../../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../../support/memory-processes.js'
import { statusOf } from './fake-client.js'

useProcesses()

async function start(wallOffsetMs = 0) {
  const pod = startProcess('pod', { wallOffsetMs })
  await clock.settle(new Fleet({ client: pod.client, name: 'f' }).join())
  const { client } = startProcess('console')
  const fleet = new Fleet({ client, name: 'f' })
  const changed: string[] = []
  const registry = new FleetRegistry(
    () => fleet,
    (role) => changed.push(role),
  )
  /** Lists every 2 s, as the console does while a page is open. */
  async function watch(ms: number) {
    for (let left = ms; ; left -= 2_000) {
      const roles = await clock.settle(client.roles())
      await clock.settle(registry.refresh(roles, {}))
      if (left <= 0) return roles[0] && registry.placeOf(roles[0])?.member
      await clock.advance(2_000)
    }
  }
  return { pod, client, registry, changed, watch }
}

test.each([0, -600_000, 600_000])('it is late after half a lease, with its clock off by %i ms', async (offsetMs) => {
  const { pod, changed, watch } = await start(offsetMs)
  expect(await watch(22_000)).toMatchObject({ state: 'live', isLate: false })
  killProcess(pod)
  changed.length = 0
  const member = await watch(18_000)
  expect(member).toMatchObject({ state: 'live', isLate: true })
  expect(member?.silentMs).toBeGreaterThanOrEqual(18_000)
  expect(changed).toEqual(['f/pod'])
  expect(await watch(14_000)).toMatchObject({ state: 'expired', isLate: false })
})

test.each([
  [17_000, 'live', true],
  [45_000, 'expired', false],
  [900_000, 'expired', false],
])('a console that starts %i ms later calls it %s', async (ms, state, isLate) => {
  const { pod, watch } = await start()
  killProcess(pod)
  await clock.advance(ms)
  expect(await watch(0)).toMatchObject({ state, isLate, silentMs: expect.closeTo(ms, -4) })
})

test('a console calls it expired at once, although its clock is ahead', async () => {
  const { pod, registry, watch } = await start(600_000)
  killProcess(pod)
  await clock.advance(45_000)
  await watch(0)
  expect(await clock.settle(registry.known('f')?.members() ?? Promise.resolve([]))).toMatchObject([
    { state: 'expired' },
  ])
})

test('without an age from Kafka, a lease is expired a minute after its deadline', () => {
  const stateAt = (expiresInMs: number): unknown => {
    const status = statusOf('orders', { state: 'unproven', expiresInMs })
    const view = { status, putAt: 0, changedAt: undefined, findings: [], isOutdated: false }
    return roleJson('orders', view, new FleetRegistry(undefined, () => undefined), 0)
  }
  expect([stateAt(-59_000), stateAt(-61_000)]).toMatchObject([{ state: 'unproven' }, { state: 'expired' }])
})

test('the time since it was heard goes on while nothing is listed', async () => {
  const { pod, client, registry, watch } = await start()
  killProcess(pod)
  await clock.advance(900_000)
  await watch(0)
  const status = await clock.settle(client.describe('f/pod'))
  const view = { status, putAt: 0, changedAt: undefined, findings: [], isOutdated: false }
  expect(roleJson('f/pod', view, registry, 3_600_000)).toMatchObject({
    state: 'expired',
    lease: { expiresInMs: 0 },
    member: { state: 'expired', silentMs: expect.closeTo(4_500_000, -4) },
  })
})

test('it is expired as soon as the watch says so, without a further list', async () => {
  const { pod, client, registry, watch } = await start()
  expect(await watch(12_000)).toMatchObject({ state: 'live' })
  killProcess(pod)
  async function untilExpired() {
    for await (const status of client.watch()) if (status.state === 'expired') return registry.placeOf(status)
    return undefined
  }
  expect(await clock.settle(untilExpired())).toMatchObject({ member: { state: 'expired', silentMs: 30_000 } })
})
