/** A work that throws while the term lasts: who leads afterwards, and what `health` says. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { CoordinationClient, Leadership, LeadOptions } from '../../../src/index.js'
import { aborted } from '../../support/aborted.js'
import { clock, newClient, useCluster } from '../../support/memory.js'

const outageMs = 5_000

let clients: readonly CoordinationClient[]
let working: number
let warnings: unknown[]

useCluster()
beforeEach(() => {
  clients = ['one', 'two', 'three'].map((memberId) => newClient({ memberId }))
  working = 0
  warnings = []
  vi.spyOn(process, 'emitWarning').mockImplementation((...given) => warnings.push(given))
})

afterEach(() => vi.restoreAllMocks())

/** Needs a database that is away for the first 5 s. */
async function work({ signal }: Leadership): Promise<void> {
  if (clock.monotonicNow() < outageMs) throw new Error('the database is away')
  working += 1
  await aborted(signal)
  working -= 1
}

function lead(options: LeadOptions): readonly Promise<PromiseSettledResult<void>>[] {
  return clients.map(async (client) => {
    const [outcome] = await Promise.allSettled([client.lead('pump', work, options)])
    return outcome
  })
}

test('with onError retry one replica leads once the cause has passed, and all are healthy', async () => {
  const leading = lead({ onError: 'retry' })
  await clock.advance(outageMs - 1)
  const health = clients.map((client) => client.health())
  expect(health.map(({ isHealthy }) => isHealthy)).toEqual([true, true, true])
  expect(health.flatMap(({ roles }) => roles.map(({ lastError }) => lastError?.message))).toContain(
    'the database is away',
  )
  await clock.advance(6_000)
  expect(working).toBe(1)
  await clock.settle(Promise.all(clients.map((client) => client.close())))
  expect((await Promise.all(leading)).map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'fulfilled'])
})

test('without it each replica stops campaigning, and its health says so', async () => {
  const outcomes = await clock.settle(Promise.all(lead({})))
  expect(outcomes).toEqual(
    clients.map(() => ({ status: 'rejected', reason: expect.objectContaining({ message: 'the database is away' }) })),
  )
  await clock.advance(outageMs)
  expect(working).toBe(0)
  for (const client of clients) {
    expect(client.health()).toMatchObject({
      isHealthy: false,
      roles: [
        {
          role: 'pump',
          activity: 'stopped',
          problem: 'this process has left the election; see lastError, and call lead() or acquire() again',
          lastError: { message: 'the database is away' },
        },
      ],
    })
  }
})

test('a work that returns leaves a healthy client', async () => {
  const [client] = clients
  await clock.settle(client?.lead('pump', async () => 'done') ?? Promise.reject(new Error('no client')))
  expect(client?.health()).toMatchObject({ isHealthy: true, roles: [] })
})

test('a client whose work threw is healthy again once it leads again', async () => {
  const [client] = clients
  if (client === undefined) throw new Error('no client')
  await expect(clock.settle(client.lead('pump', work))).rejects.toThrow('the database is away')
  await clock.advance(outageMs)
  const leading = client.lead('pump', work)
  await clock.advance(1_000)
  expect(client.health()).toMatchObject({ isHealthy: true, roles: [{ activity: 'leading' }] })
  await clock.settle(client.close())
  await leading
})

test('a program without a logger hears of each throw that is tried again', async () => {
  const [client] = clients
  if (client === undefined) throw new Error('no client')
  const leading = client.lead('pump', work, { onError: 'retry' })
  await clock.advance(50)
  expect(warnings).toEqual([
    [
      "The leader's function for role 'pump' threw; this process has resigned, and rejoins the election by itself. Fix the cause if this repeats",
      { type: 'MandateWarning', detail: expect.stringContaining('the database is away') },
    ],
  ])
  await clock.settle(client.close())
  await leading
})
