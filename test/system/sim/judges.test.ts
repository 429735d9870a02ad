/** Rare orders of events that the manual allows, and in which a judge or the network once blamed the library. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { deferred } from '../../../src/base/deferred.js'
import type { EntityTurn } from '../../../src/fleet/index.js'
import { encodeKey, encodeLease, FencingToken, type Leadership, parseMemberId, parseRole } from '../../../src/index.js'
import type { Passage } from '../../../src/testing/memory/channel.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import type { StoredBatch } from '../../../src/testing/memory/served.js'
import { clock, cluster, useCluster } from '../../support/memory.js'
import { SimulatedProcess } from '../../support/simulated-process.js'
import { Counts } from './counts.js'
import { FleetLife } from './fleet/life.js'
import { sendAs } from './fleet/messages/senders.js'
import { Updater } from './fleet/updates.js'
import { History } from './history.js'
import { type LifeOptions, MemberLife } from './member-life.js'
import { isCommittedByRole } from './raw-lease.js'
import { SimulatedNetwork } from './simulated-network.js'

useCluster({ topics: ['orders'] })

function machine() {
  const process = new SimulatedProcess('m', clock, { seed: 1, wallOffsetMs: 0 })
  const counts = new Counts()
  const weather = { latencyMs: [1, 1] as const, breaks: 0, late: 0, lateMs: 0, pollMs: 0, fleetPollMs: 0 }
  const network = new SimulatedNetwork({ clock, cluster, process, random: () => 0.5, counts, weather })
  onTestFinished(() => process.kill())
  return { clock, cluster, process, counts, network }
}

function member() {
  const history = new History()
  const options = { ...machine(), history, memberId: 'm', roles: [], leaseMs: 3_000 }
  const life = new MemberLife({ ...options, onRequest: vi.fn(), idAndEpochOf: vi.fn() } as unknown as LifeOptions)
  return { life, history }
}

test("with interrupted: 'skip', a job may begin and write after a graceful stop", async () => {
  const { life, history } = member()
  const seen: unknown[] = []
  const job = async (leadership: Leadership): Promise<void> => {
    const write = (value: string) => leadership.send({ topic: 'orders', messages: [{ value }] })
    seen.push(leadership.signal.aborted, (await life.attempt(leadership, 1, write)).outcome)
  }
  void life.client.schedule('job', '* * * * *', job, { interrupted: 'skip', signal: life.signal })
  await clock.advance(59_000 - (clock.wallNow() % 60_000))
  const isOfRun = ({ request }: ArrivedRequest): boolean =>
    request.api === 'Produce' && request.topics.some(({ topic }) => topic.includes('notes'))
  await clock.settle(cluster.rule({ when: isOfRun, times: 1 }, { do: 'delay', ms: 100 }).hit())
  await clock.settle(life.close())
  expect([seen, history.violations]).toEqual([[true, 'acked'], []])
})

test('a write that is acknowledged after the end of its term is a violation', async () => {
  const { life, history } = member()
  const leadership = await clock.settle(life.client.acquire('job'))
  await clock.settle(leadership.resign())
  await life.attempt(leadership, 1, () => Promise.resolve())
  expect(history.violations).toEqual([expect.stringContaining('a term that had ended before')])
})

test.each([
  [true, []],
  [false, ['the function of update 1 overlaps that of 0']],
])('an entity with a term of its own overlaps a function that was cut off: %s', (isCutOff, violations) => {
  const history = { updates: [], violations: [], events: 0 }
  const world = { ...machine(), history, isWhole: true, isByPartition: false }
  const vices = { draw: () => 'hangs', indulge: () => deferred().promise }
  const updater = new Updater(world as never, world.process, 'plain', undefined as never, vices as never)
  const turn = { signal: isCutOff ? AbortSignal.abort() : new AbortController().signal } as EntityTurn
  const update = (change: (state: object, turn: EntityTurn) => unknown) => change({ calls: [] }, turn)
  for (let call = 0; call < 2; call++) void updater.update({ name: 'e', term: 1n, update } as never)
  expect(history.violations).toEqual(violations)
})

test('a response that a blind member has missed arrives as soon as the member can read again', async () => {
  const { network } = machine()
  const arrive = vi.fn()
  network.blind()
  network.carry({ direction: 'toClient', channel: 'state 0', nodeId: 0, arrive } as unknown as Passage)
  await clock.advance(2_000)
  expect(arrive).not.toHaveBeenCalled()
  network.unblind()
  await clock.advance(1)
  expect(arrive).toHaveBeenCalledOnce()
})

test.each([
  ['commit', 4n, true],
  ['abort', 4n, false],
  ['commit', 9n, false],
])(
  "a port's first lease after a rotation, with a %s marker of producer id %i, counts: %s",
  (control, producerId, counts) => {
    const key = encodeKey({ kind: 'lease', role: parseRole('orders') })
    const value = encodeLease({
      member: parseMemberId('port'),
      token: FencingToken.of(3n, 32_766),
      grantedAt: 0n,
      deadline: 3_000n,
    })
    const batches = [
      { producerId, transactional: true, records: [{ key, value }] },
      { producerId, control },
    ]
    const claimed = { role: 'orders', token: '3:32766', deadline: 3_000 }
    expect(isCommittedByRole(batches as unknown as StoredBatch[], claimed, (_, id) => id === 4n)).toBe(counts)
  },
)

test('a step after the faults does not wait for the drain of a process that an update has killed', async () => {
  const { process } = machine()
  const life = { process, call: (_: string, call: Promise<void>) => call } as unknown as FleetLife
  const drained = FleetLife.prototype.operate.call(life, 'drain', () => new Promise(() => {}))
  process.kill()
  await expect(clock.settle(drained)).resolves.toBeUndefined()
})

test('a step after the faults does not wait for the messages of a process that an update has killed', async () => {
  const { process } = machine()
  const handle = { update: () => deferred().promise }
  const owner = { process, open: async () => handle, call: (_: string, call: Promise<void>) => call }
  const sent = sendAs({ ownerOf: () => owner } as never, 'e', [])
  await clock.advance(1)
  process.kill()
  await expect(clock.settle(sent)).resolves.toBeUndefined()
})
