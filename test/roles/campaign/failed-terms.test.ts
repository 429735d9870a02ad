/** The remains of a term whose function has thrown. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import type { Leadership } from '../../../src/index.js'
import { silentLogger } from '../../support/logger.js'
import { clock, failure, newClient, pause, until, useCluster } from '../../support/memory.js'

useCluster()

const broken = new Error('broken')
const never = (): Promise<never> => new Promise(() => {})

test('failed terms do not stay in memory', async () => {
  const tables: WeakRef<object>[] = []
  const work = async (leadership: Leadership): Promise<never> => {
    if (tables.length === 40) return await never()
    const table = new Map()
    tables.push(new WeakRef(table))
    // Until someone reads its stack, an error holds the functions on that stack, and what they can reach.
    const step = (): never => {
      throw new Error(`${table.size} rows in term ${leadership.term}`)
    }
    return step()
  }
  const client = newClient({ logger: silentLogger })
  void client.lead('r', work, { onError: 'retry' })
  await until(() => tables.length === 40, 400_000)
  await clock.advance(100_000)
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
  expect(tables.filter((table) => table.deref() !== undefined).length).toBeLessThanOrEqual(2)
  expect(client.health().roles).toMatchObject([{ lastError: { message: expect.stringContaining('0 rows') } }])
})

test.each<[string, () => Promise<unknown>]>([
  ['thrown', () => Promise.reject(broken)],
  ['returned', async () => broken],
])('the progress timeout ends a transact that hangs after the function has %s', async (_, end) => {
  const client = newClient({ leaseMs: 600_000, logger: silentLogger })
  let transacted: Promise<unknown> = never()
  const work = (leadership: Leadership): Promise<unknown> => {
    transacted = leadership.transact(never).catch((error: unknown) => error)
    return pause(100).then(end)
  }
  const leading = client.lead('r', work, { progressTimeoutMs: 2_000 }).catch((error: unknown) => error)
  expect(await clock.settle(leading, { withinMs: 3_000 })).toBe(broken)
  expect(await transacted).toMatchObject({ name: 'TimeoutError' })
  expect(await clock.settle(client.describe('r'))).toMatchObject({ state: 'vacant' })
})

test('a transact that ends in time after the function has thrown is not cut off', async () => {
  let transacted: Promise<unknown> = never()
  const work = (leadership: Leadership): Promise<never> => {
    transacted = leadership.transact(() => pause(1_000).then(() => 'committed'))
    return Promise.reject(broken)
  }
  expect(await failure(newClient().lead('r', work, { progressTimeoutMs: 2_000 }))).toBe(broken)
  expect(await transacted).toBe('committed')
})
