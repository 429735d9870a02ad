/** Live members with one address are reported. A member that has inherited the address of a dead one is not. */
import { expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { warningsTo } from '../../support/logger.js'
import { clock } from '../../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../../support/memory-processes.js'

useProcesses()

const leaseMs = 30_000
const shared = 'http://10.0.0.7:3000'

async function join(memberId: string, address: string | undefined, name = 'tenants') {
  const warnings: string[] = []
  const process = startProcess(memberId, { leaseMs, logger: warningsTo(warnings) })
  const fleet = new Fleet({ client: process.client, name, address })
  await clock.settle(fleet.join())
  return { process, fleet, alarms: () => warnings.filter((warning) => warning.includes('same address')) }
}

async function expectNoAlarm(members: readonly Awaited<ReturnType<typeof join>>[]): Promise<void> {
  for (let ms = 0; ms < 2 * leaseMs; ms += 1_000) {
    for (const { fleet } of members) expect(fleet.health().problem).toBeUndefined()
    await clock.advance(1_000)
  }
  expect(members.flatMap(({ alarms }) => alarms())).toEqual([])
}

test('three members at one address are unhealthy within a lease, and until the others are gone', async () => {
  const [a, b, c] = [await join('a', shared), await join('b', shared), await join('c', shared)]
  await clock.advance(leaseMs)
  for (const [{ fleet, alarms }, others] of [
    [a, "'b', 'c'"],
    [b, "'a', 'c'"],
    [c, "'a', 'b'"],
  ] as const) {
    const problem = expect.stringContaining(`${others} have the same address as this member, ${shared}`)
    expect(fleet.health()).toMatchObject({ hasJoined: true, isReady: true, isHealthy: false, problem })
    expect(alarms().at(-1)).toEqual(problem)
  }
  const warned = c.alarms()
  await clock.settle(a.fleet.leave())
  await clock.advance(leaseMs)
  expect(c.fleet.health().problem).toMatch(/^'b' has the same address/)
  killProcess(b.process)
  await clock.advance(leaseMs + 2_000)
  expect(c.fleet.health().problem).toBeUndefined()
  expect(c.alarms()).toEqual(warned)
})

test.each([
  ['http://pod.invalid', 'HTTP://Pod.invalid.:80/'],
  ['https://pod.invalid', 'http://pod.invalid:443'],
  ['http://[fd00::7]:3000', 'http://[FD00:0:0:0:0:0:0:0007]:3000'],
  [shared, 'http://[::ffff:10.0.0.7]:03000'],
  ['http://localhost:3000', 'http://127.1:3000'],
])('%s and %s are the same', async (first, second) => {
  const members = [await join('a', first), await join('b', second)]
  await clock.advance(leaseMs)
  expect(members.map(({ alarms }) => alarms().length)).toEqual([1, 1])
  const findings = await clock.settle(startProcess('doctor').client.verify())
  expect(findings.filter(({ found }) => found.includes('have the same address'))).toHaveLength(1)
})

test('other ports, other fleets and members without an address raise no alarm', async () => {
  await expectNoAlarm([
    await join('a', shared),
    await join('b', 'http://10.0.0.7:3001'),
    await join('c', shared, 'devices'),
    await join('d', undefined),
    await join('e', undefined),
  ])
})

test.each([
  ['another id', 'b'],
  ['the same id', 'a'],
])('a process that gets the address of a dead member under %s raises no alarm', async (_, memberId) => {
  killProcess((await join('a', shared)).process)
  await expectNoAlarm([await join(memberId, shared)])
})

test('nor does it when the dead member returns at another address', async () => {
  killProcess((await join('a', shared)).process)
  const heir = await join('b', shared)
  await clock.advance(3_000)
  await expectNoAlarm([heir, await join('a', 'http://10.0.0.8:3000')])
})
