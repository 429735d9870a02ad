/** A member's exit notice: how soon its work goes on, and how fast a deadly input spreads. */
import { describe, expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { aborted } from '../../support/aborted.js'
import { clock, newClient, pause, until, withDelays } from '../../support/memory.js'
import { type ClientProcess, startProcess, useProcesses } from '../../support/memory-processes.js'

useProcesses(withDelays)

const leaseMs = 30_000
const ignore = (): void => undefined
const kinds = ['a shard', 'an entity', 'an entity by partition'] as const

/** Four members compete for one piece of work. Once `isDeadly` is set, it ends each process that begins it. */
async function fourMembers(kind: (typeof kinds)[number], ofFleet: { exitNotice?: boolean } = { exitNotice: true }) {
  const story = { owners: [] as ClientProcess[], exits: [] as number[], isDeadly: false }
  const exit = ({ process, link }: ClientProcess): void => {
    story.exits.push(clock.monotonicNow())
    process.exit()
    clock.setTimer(1, () => link.cut())
  }
  const members = ['a', 'b', 'c', 'd'].map((memberId) => {
    const member = startProcess(memberId, { leaseMs, exitNotice: true })
    const { client, process } = member
    const start = (): undefined => {
      story.owners.push(member)
      if (story.isDeadly) process.setTimer(50, () => exit(member))
    }
    const options = { client, name: 'billing', ...ofFleet }
    if (kind === 'a shard') {
      void new Fleet(options).lead('set', 1, ({ signal }) => start() ?? aborted(signal))
      return member
    }
    const durable = kind === 'an entity' ? undefined : { initial: () => ({}), partitions: 4 }
    const placement = durable && 'partition'
    const fleet = new Fleet({
      ...options,
      address: `http://${memberId}.invalid`,
      idleMs: 600_000,
      durable,
      placement,
      start,
    })
    void fleet.join().then(async () => {
      await pause(8_000)
      for (; process.isRunning; await pause(200)) await fleet.open('acme').then((handle) => handle.close(), ignore)
    })
    return member
  })
  await clock.advance(11_500)
  const owner = () => story.owners.at(-1) as ClientProcess
  /** Resolves with the time until the work begins again. */
  const failOver = async (): Promise<number> => {
    exit(owner())
    await until(() => owner().process.isRunning, 2 * leaseMs)
    return clock.monotonicNow() - (story.exits.at(-1) ?? 0)
  }
  return { story, members, owner, exit, failOver }
}

describe.each(kinds)('%s', (kind) => {
  test('goes on within 2 s of an exit, and again a lease later', async () => {
    const { failOver } = await fourMembers(kind)
    expect(await failOver()).toBeLessThan(2_000)
    await clock.advance(leaseMs + 1_000)
    expect(await failOver()).toBeLessThan(2_000)
  })

  test('with a deadly input ends two processes at once, and then one for each lease', async () => {
    const { story, failOver } = await fourMembers(kind)
    story.isDeadly = true
    await failOver()
    await until(() => story.exits.length === 4, 3 * leaseMs)
    const isQuick = story.exits.slice(1).map((at, index) => at - (story.exits[index] ?? 0) < leaseMs / 2)
    expect(isQuick).toEqual([true, false, false])
  })

  test('waits for the lease if only the client has the option', async () => {
    const { failOver } = await fourMembers(kind, {})
    expect(await failOver()).toBeGreaterThan(leaseMs / 2)
  })
})

test('the brake of a member leaves the roles of its process alone', async () => {
  const { members, owner, exit, failOver } = await fourMembers('a shard')
  await failOver()
  await clock.settle(owner().client.acquire('role'))
  let isTaken = false
  const standby = members.find((one) => one.process.isRunning && one !== owner())
  void standby?.client.acquire('role').then(() => (isTaken = true))
  await clock.advance(1_000)
  exit(owner())
  await clock.advance(1_000)
  expect(isTaken).toBe(true)
})

test("the option is refused without the client's", () => {
  expect(() => new Fleet({ client: newClient(), name: 'billing', exitNotice: true })).toThrow(
    expect.objectContaining({ code: 'CONFIG', message: expect.stringContaining("fleet's client exitNotice: true") }),
  )
})
