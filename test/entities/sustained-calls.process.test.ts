/** Each call leaves an id for `idMs`, so a busy entity grows for ten minutes. It must not grow after them. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { defineEntity } from '../../src/entities/index.js'
import { RememberedIds } from '../../src/fleet/durable/turns/remembered-ids.js'
import { internalsOfFleet } from '../../src/fleet/internals.js'
import { tell } from '../support/form.js'
import { clock, cluster, newClient } from '../support/memory.js'
import { network, stateTopic, useAccounts } from './accounts.js'

useAccounts()

const callsPerSecond = 500
const tickMs = 100
/** All balances have seven digits, so all results have one size. */
const opening = 1_000_000

const Account = defineEntity({
  name: 'accounts',
  initial: () => ({ balance: opening }),
  methods: { deposit: (state, amount: number) => (state.balance += amount) },
})

async function member() {
  const client = newClient()
  network.attach(client)
  return { client, accounts: await clock.settle(Account.serve({ client })) }
}

/** A load reads the newest record of each of the entity's keys that is not deleted. */
function workOfLoad(): { recordsToLoad: number; bytesToLoad: number } {
  const newest = new Map(cluster.committed(stateTopic).map(({ key, value }) => [String(key), value]))
  const sizes = [...newest].flatMap(([key, value]) => (key.endsWith('carol') && value ? value.length : []))
  return { recordsToLoad: sizes.length, bytesToLoad: sizes.reduce((sum, size) => sum + size, 0) }
}

test('an entity takes 500 calls a second for 20 minutes with the defaults, and stops growing', async () => {
  const writes = vi.spyOn(RememberedIds.prototype, 'write')
  onTestFinished(() => writes.mockRestore())
  const idsInMemory = (): RememberedIds => writes.mock.contexts.at(-1) as RememberedIds
  const { client, accounts } = await member()
  const carol = accounts.get('carol')
  const refusals = new Set<string>()
  let [calls, results] = [0, 0]

  async function sizesAfter(minutes: number): Promise<Readonly<Record<string, number | undefined>>> {
    for (let ms = 0; ms < minutes * 60_000; ms += tickMs) {
      writes.mockClear()
      for (let left = (callsPerSecond * tickMs) / 1_000; left > 0; left--, calls++) {
        carol.deposit(1).then(
          () => results++,
          (error: unknown) => refusals.add(String(error)),
        )
      }
      await clock.advance(tickMs)
    }
    expect([...refusals]).toEqual([])
    expect(results).toBe(calls)
    const { count: ids, characters } = idsInMemory()
    const { indexedKeys, cachedBytes } = internalsOfFleet(accounts.fleet).participation.parts?.entities.stats ?? {}
    const sizes = { ids, characters, indexedKeys, cachedBytes, ...workOfLoad() }
    tell(`after ${calls} calls: ${JSON.stringify(sizes)}`)
    return sizes
  }

  const [half, full, ...later] = [await sizesAfter(5), await sizesAfter(6), await sizesAfter(4), await sizesAfter(5)]
  for (const [name, size = 0] of Object.entries(full)) {
    expect(size, name).toBeGreaterThan(1.5 * (half[name] ?? 0))
    for (const sizes of later) expect(sizes[name], name).toBeLessThan(1.02 * size)
  }

  await clock.settle(client.close())
  const successor = await member()
  expect(await clock.settle(successor.accounts.get('carol').deposit(1))).toBe(opening + 600_001)
  tell(`the next owner has loaded ${idsInMemory().count} ids`)
  expect(idsInMemory().count / (full.ids ?? 0)).toBeCloseTo(1, 1)
})
