/** Counts the requests of an idle member among few and many peers, on virtual time. */
import { expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { Fleet } from '../../../src/fleet/index.js'
import { clock, withDelays } from '../../support/memory.js'
import { type ClientProcess, killProcess, startProcess, useProcesses } from '../../support/memory-processes.js'

useProcesses(withDelays)

const leaseMs = 6_000

interface Member extends ClientProcess {
  readonly fleet: Fleet
  readonly requests: string[]
}

async function join(number: number, wallOffsetMs = number): Promise<Member> {
  const started = startProcess(`m${number}`, { leaseMs, wallOffsetMs })
  const { connection } = internalsOf(started.client).services
  const request = connection.request.bind(connection)
  const requests: string[] = []
  connection.request = (node, channel, asked, options) => {
    requests.push(asked.api)
    return request(node, channel, asked, options)
  }
  // A connection in memory skips the rests between Fetches, which one to a real broker takes.
  connection.resting = () => undefined
  const fleet = new Fleet({ client: started.client, name: 'tenants', address: `http://m${number}:3000` })
  await clock.settle(fleet.join())
  return { ...started, fleet, requests }
}

async function idleRequestsOf({ requests }: Member): Promise<readonly string[]> {
  await clock.advance(2 * leaseMs)
  requests.length = 0
  await clock.advance(2 * leaseMs)
  return [...requests]
}

test('an idle member that watches its peers makes at most twice as many requests among 30 as among 3', async () => {
  const first = await join(0)
  await clock.settle(first.fleet.watch('acme').next())
  for (let number = 1; number < 3; number++) await join(number)
  const amongFew = await idleRequestsOf(first)
  for (let number = 3; number < 30; number++) await join(number)
  const amongMany = await idleRequestsOf(first)
  expect(amongMany.length).toBeLessThanOrEqual(2 * amongFew.length)
}, 60_000)

test('members with wrong wall clocks renew once an interval, and evict a dead one when its lease ends', async () => {
  const [dead, heir] = [await join(0, 3_600_700), await join(1, -1_300)]
  for (let number = 2; number < 6; number++) await join(number)
  expect((await idleRequestsOf(dead)).filter((api) => api === 'EndTxn')).toHaveLength(6)
  dead.requests.length = 0
  await clock.advanceUntil(() => dead.requests.includes('EndTxn'), leaseMs)
  await clock.advance(10)
  killProcess(dead)
  const memberCount = async (): Promise<number> => (await clock.settle(heir.fleet.members())).length
  await clock.advance(leaseMs - 100)
  expect(await memberCount()).toBe(6)
  await clock.advance(200)
  expect(await memberCount()).toBe(5)
})
