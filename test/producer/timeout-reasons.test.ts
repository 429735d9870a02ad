/** The message of a write that has timed out names the reason. */
import { expect, test } from 'vitest'
import type { ClientOptions, Leadership } from '../../src/index.js'
import { clock, cluster, failure, newClient, record, useCluster, withOrders } from '../support/memory.js'

useCluster(withOrders)

async function lead(options: Partial<ClientOptions> = {}): Promise<Leadership> {
  const leadership = await clock.settle(newClient(options).acquire('pump'))
  await clock.settle(leadership.send(record('first'), { note: 'first' }))
  await clock.settle(leadership.renew())
  return leadership
}

const offsets = { consumerGroupId: 'g', topics: [{ topic: 'orders', partitions: [{ partition: 0, offset: '1' }] }] }

const writes: Record<string, (leadership: Leadership) => Promise<unknown>> = {
  send: (leadership) => leadership.send(record('x')),
  note: (leadership) => leadership.note('x'),
}

function innermostMessage(error: unknown): string {
  if (!(error instanceof Error)) throw new Error(`${String(error)} is no error`)
  return error.cause === undefined ? error.message : innermostMessage(error.cause)
}

test.each(Object.entries(writes))('%s names a cut network, and advises no longer lease', async (_, write) => {
  const link = cluster.link()
  const leadership = await lead({ kafka: link })
  link.cut()
  const error = await failure(write(leadership))
  expect(error).toMatchObject({
    code: 'TRANSACTION_ABORTED',
    message: expect.stringContaining(innermostMessage(error)),
  })
  expect(String(error)).toMatch(/brokers are up and reachable$/)
})

test('a send names the failure of a coordinator that is found, and closes each connection', async () => {
  const leadership = await lead()
  cluster.rule({ api: 'AddOffsetsToTxn', times: 1e6 }, { do: 'cut' })
  const error = await failure(leadership.send([], { offsets }))
  expect(String(error)).toContain(innermostMessage(error))
  expect(String(error)).not.toContain('leaseMs')
})

const advice = /timed out after 5000 ms because requestTimeoutMs is set.* 12000 ms/

test('a commit that requestTimeoutMs cuts short says so', async () => {
  const leadership = await lead({ requestTimeoutMs: 5_000 })
  cluster.rule({ api: 'EndTxn', times: 1e6 }, { do: 'delayAnswer', ms: 7_000 })
  expect(await failure(leadership.send(record('x')))).toMatchObject({
    code: 'COMMIT_UNKNOWN',
    message: expect.stringMatching(advice),
  })
})

const ends: Record<string, (leadership: Leadership) => Promise<unknown>> = {
  commit: (leadership) => leadership.send(record('x')),
  renewal: (leadership) => leadership.renew(),
  abort: (leadership) =>
    leadership.transact(async (transaction) => {
      await transaction.send(record('x'))
      throw new Error('of the callback')
    }),
}

test.each(Object.entries(ends))('a term that ends for one slow %s names requestTimeoutMs', async (_, end) => {
  const leadership = await lead({ requestTimeoutMs: 5_000 })
  cluster.rule({ api: 'EndTxn' }, { do: 'delayAnswer', ms: 7_000 })
  await failure(end(leadership))
  expect(leadership.signal.reason).toMatchObject({ code: 'TERM_ENDED', message: expect.stringMatching(advice) })
})

test.each([
  ['is not set', {}, 'dropAnswer'],
  ['is as long as the default', { requestTimeoutMs: 12_000 }, 'dropAnswer'],
  ['had not passed', { requestTimeoutMs: 5_000 }, 'cutAnswer'],
] as const)('a lost commit does not blame a requestTimeoutMs that %s', async (_, options, fault) => {
  const leadership = await lead(options)
  cluster.rule({ api: 'EndTxn', times: 1e6 }, { do: fault })
  const error = await failure(leadership.send(record('x')))
  expect(error).toMatchObject({ code: 'COMMIT_UNKNOWN' })
  expect(`${error} ${leadership.signal.reason}`).not.toContain('requestTimeoutMs')
})
