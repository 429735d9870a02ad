/** Lookups, epoch bumps and seals: one at a time on their channel, a plain bump never twice, seals first. */
import { describe, expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import type { TransactionDescription } from '../../../src/kafka/requests/api-table.js'
import { bumpExpecting, LookupFailure } from '../../../src/kafka/requests/epoch-bump.js'
import { Unanswered } from '../../../src/kafka/requests/failures.js'
import { lost, unreachable } from '../../support/scripted-connection.js'
import { idAndEpoch, node, otherNode, requestTimeoutMs, role, watched, world } from './support.js'

const deadline = { expiresAt: 60_000 }

function description(values: Partial<TransactionDescription> = {}): { transactions: TransactionDescription[] } {
  return {
    transactions: [
      {
        errorCode: 0,
        transactionalId: role,
        state: 'CompleteCommit',
        timeoutMs: 30_000,
        startTimeMs: -1n,
        ...idAndEpoch,
        topics: [{ topic: 'jobs', partitions: [0, 2] }],
        ...values,
      },
    ],
  }
}

describe('a plain epoch bump', () => {
  test('is sent once and synchronously, with producer id and epoch -1, only if the channel is idle', async () => {
    const { connection, epochBumps } = world()
    connection.next('InitProducerId', { errorCode: 0, producerId: 7n, producerEpoch: 4 })
    const lock = await epochBumps.takeLock(role, 'challenge', deadline)
    const bumped = lock.bump(30_000, 5_000)
    expect(connection.of('InitProducerId')).toHaveLength(1)
    expect(await bumped).toEqual({ kind: 'bumped', idAndEpoch: { producerId: 7n, producerEpoch: 4 } })
    expect(connection.of('InitProducerId')[0]).toMatchObject({
      node,
      channel: 'mint',
      request: { transactionalId: role, producerId: -1n, producerEpoch: -1, transactionTimeoutMs: 30_000 },
      options: { onlyIfIdle: true },
    })
  })

  test.each([
    ['a lost response', lost, { kind: 'failed', unknown: true }],
    ['no connection', unreachable, { kind: 'failed', unknown: false }],
    ['51', { errorCode: 51, producerId: -1n, producerEpoch: -1 }, { kind: 'repeat-lookup' }],
    ['14', { errorCode: 14, producerId: -1n, producerEpoch: -1 }, { kind: 'failed', unknown: false }],
    ['16', { errorCode: 16, producerId: -1n, producerEpoch: -1 }, { kind: 'failed', unknown: false }],
  ] as const)('is never repeated after %s', async (_name, step, outcome) => {
    const { connection, epochBumps, runtime } = world()
    connection.next('InitProducerId', step)
    const lock = await epochBumps.takeLock(role, 'challenge', deadline)
    const bumped = watched(lock.bump(30_000, 5_000))
    await runtime.advance(10_000)
    expect(bumped.now().value).toMatchObject(outcome)
    expect(connection.of('InitProducerId')).toHaveLength(1)
  })

  test('is not sent while the channel has a request in flight', async () => {
    const { connection, epochBumps, runtime } = world()
    connection.next('DescribeTransactions', 'silent')
    const lock = await epochBumps.takeLock(role, 'challenge', deadline)
    const described = watched(lock.describeTransaction(deadline))
    expect(await lock.bump(30_000, 5_000)).toMatchObject({ kind: 'failed', unknown: false })
    expect(connection.of('InitProducerId')).toEqual([])
    await runtime.advance(requestTimeoutMs)
    expect(described.now().error).toBeInstanceOf(LookupFailure)
  })

  test.each([
    [53, 'UNAUTHORIZED'],
    [50, 'CONFIG'],
  ])('turns error %d into %s', async (errorCode, code) => {
    const { connection, epochBumps } = world()
    connection.next('InitProducerId', { errorCode, producerId: -1n, producerEpoch: -1 })
    const lock = await epochBumps.takeLock(role, 'challenge', deadline)
    await expect(lock.bump(30_000, 5_000)).rejects.toMatchObject({ code })
  })

  test('names the request and the error of a refusal that may pass', async () => {
    const { connection, epochBumps } = world()
    connection.next('InitProducerId', { errorCode: 14, producerId: -1n, producerEpoch: -1 })
    const lock = await epochBumps.takeLock(role, 'challenge', deadline)
    const message = expect.stringMatching(/InitProducerId.*COORDINATOR_LOAD_IN_PROGRESS/)
    expect(await lock.bump(30_000, 5_000)).toMatchObject({ cause: { message } })
  })
})

describe('an epoch bump as a compare-and-swap', () => {
  test('retries with the same expected epoch until it gets the new epoch', async () => {
    const { connection, coordinators, runtime } = world()
    connection.next('InitProducerId', lost, { errorCode: 51, producerId: -1n, producerEpoch: -1 })
    connection.next('InitProducerId', { errorCode: 0, producerId: 7n, producerEpoch: 4 })
    const bumped = watched(bumpExpecting(coordinators, role, idAndEpoch, 30_000, deadline))
    await runtime.advance(200)
    expect(bumped.now().value).toEqual({ producerId: 7n, producerEpoch: 4 })
    expect(connection.of('InitProducerId').map(({ request }) => request.producerEpoch)).toEqual([3, 3, 3])
    expect(connection.of('InitProducerId').every(({ channel }) => channel === 'mint')).toBe(true)
  })

  test.each([47, 49, 90])('returns no epoch on error %d: another producer bumped the epoch', async (errorCode) => {
    const { connection, coordinators } = world()
    connection.next('InitProducerId', { errorCode, producerId: -1n, producerEpoch: -1 })
    expect(await bumpExpecting(coordinators, role, idAndEpoch, 30_000, deadline)).toBeUndefined()
  })

  test('rejects with Unanswered if no response comes by the deadline', async () => {
    const { connection, coordinators, runtime } = world()
    connection.always('InitProducerId', 'silent')
    const bumped = watched(
      bumpExpecting(coordinators, role, idAndEpoch, 30_000, { expiresAt: runtime.monotonicNow() + 1_500 }),
    )
    await runtime.advance(2_000)
    expect(bumped.now().error).toBeInstanceOf(Unanswered)
  })
})

describe('a lookup', () => {
  test('returns the transaction state, with the times of the request and the response', async () => {
    const { connection, epochBumps, runtime } = world()
    connection.next('DescribeTransactions', async () => {
      runtime.leap(4)
      return description()
    })
    const sentAt = runtime.monotonicNow()
    expect(await epochBumps.describeTransaction(role, deadline)).toEqual({
      found: true,
      state: 'CompleteCommit',
      ...idAndEpoch,
      partitions: ['jobs-0', 'jobs-2'],
      startTimeMs: -1n,
      sentAt,
      respondedAt: sentAt + 4,
    })
  })

  test('of an id that the coordinator does not know finds nothing, and is no error', async () => {
    const { connection, epochBumps, coordinators } = world()
    connection.next('DescribeTransactions', description({ errorCode: 105, producerId: -1n, producerEpoch: -1 }))
    expect(await epochBumps.describeTransaction(role, deadline)).toMatchObject({ found: false })
    expect(coordinators.lastErrorAt({ keyType: 'transaction', key: role })).toBeUndefined()
  })

  test.each([14, 15, 16])('is retried at the new coordinator after error %d', async (errorCode) => {
    const { connection, epochBumps, runtime } = world()
    connection.next('FindCoordinator', { errorCode: 0, errorMessage: null, node })
    connection.next('FindCoordinator', { errorCode: 0, errorMessage: null, node: otherNode })
    connection.next('DescribeTransactions', description({ errorCode }), description())
    const described = watched(epochBumps.describeTransaction(role, deadline))
    await runtime.advance(100)
    expect(described.now().value).toMatchObject({ found: true })
    expect(connection.of('DescribeTransactions').map((seen) => seen.node)).toEqual([node, otherNode])
  })

  test('fails with UNAUTHORIZED on error 53, and releases the lock', async () => {
    const { connection, epochBumps } = world()
    connection.next('DescribeTransactions', description({ errorCode: 53 }), description())
    await expect(epochBumps.describeTransaction(role, deadline)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    expect(await epochBumps.describeTransaction(role, deadline)).toMatchObject({ found: true })
  })

  test('fails at the deadline if no response comes', async () => {
    const { connection, epochBumps, runtime } = world()
    connection.always('DescribeTransactions', 'silent')
    const described = watched(epochBumps.describeTransaction(role, { expiresAt: runtime.monotonicNow() + 2_500 }))
    await runtime.advance(3_000)
    expect(described.now().error).toBeInstanceOf(LookupFailure)
    expect(runtime.pendingTimers).toBe(0)
  })
})

describe('the lock of the channel for epoch bumps', () => {
  test('are taken one at a time, seals before challenges, each kind in order', async () => {
    const { epochBumps, runtime } = world()
    const first = await epochBumps.takeLock(role, 'challenge', deadline)
    const order: string[] = []
    const wait = (name: string, priority: 'seal' | 'challenge'): void => {
      void epochBumps.takeLock(role, priority, deadline).then((lock) => {
        order.push(name)
        lock.release()
        lock.release()
      })
    }
    wait('challenge 1', 'challenge')
    await runtime.advance(0)
    wait('seal 1', 'seal')
    wait('challenge 2', 'challenge')
    wait('seal 2', 'seal')
    await runtime.advance(1)
    expect(order).toEqual([])
    first.release()
    await runtime.advance(1)
    expect(order).toEqual(['seal 1', 'seal 2', 'challenge 1', 'challenge 2'])
    expect(runtime.pendingTimers).toBe(0)
  })

  test('run only the next waiter’s prepare callback, when the current holder bumps the epoch', async () => {
    const { connection, epochBumps, runtime } = world()
    connection.always('InitProducerId', { errorCode: 0, ...idAndEpoch })
    const prepared: string[] = []
    const wait = (name: string) => watched(epochBumps.takeLock(role, 'challenge', deadline, () => prepared.push(name)))
    const first = await epochBumps.takeLock(role, 'challenge', deadline, () => prepared.push('nobody is in front'))
    const second = wait('second')
    wait('third')
    await runtime.advance(1)
    expect(prepared).toEqual([])
    await first.bump(30_000, deadline.expiresAt)
    expect(prepared).toEqual(['second'])
    first.release()
    await runtime.advance(1)
    expect(second.now().state).toBe('fulfilled')
    expect(prepared).toEqual(['second'])
  })

  test('time out at the deadline, and the next waiter is served', async () => {
    const { epochBumps, runtime } = world()
    const first = await epochBumps.takeLock(role, 'challenge', deadline)
    const late = watched(epochBumps.takeLock(role, 'challenge', { expiresAt: runtime.monotonicNow() + 100 }))
    const next = watched(epochBumps.takeLock(role, 'challenge', deadline))
    await runtime.advance(200)
    expect(late.now().error).toBeInstanceOf(LookupFailure)
    first.release()
    await runtime.advance(0)
    expect(next.now().state).toBe('fulfilled')
  })

  test('reject a waiter whose signal aborts before or during the wait', async () => {
    const { epochBumps, runtime } = world()
    await epochBumps.takeLock(role, 'challenge', deadline)
    const abort = new AbortController()
    const reason = new Error('enough')
    const waiting = watched(epochBumps.takeLock(role, 'challenge', { ...deadline, signal: abort.signal }))
    await runtime.advance(1)
    abort.abort(reason)
    const later = watched(epochBumps.takeLock(role, 'challenge', { ...deadline, signal: abort.signal }))
    await runtime.advance(1)
    expect(waiting.now().error).toBe(reason)
    expect(later.now().error).toBe(reason)
    expect(runtime.pendingTimers).toBe(0)
  })

  test('of different brokers do not wait for each other', async () => {
    const { connection, epochBumps } = world()
    connection.always('FindCoordinator', ({ request }) => ({
      errorCode: 0,
      errorMessage: null,
      node: request.key === role ? node : otherNode,
    }))
    await epochBumps.takeLock(role, 'challenge', deadline)
    await epochBumps.takeLock('another', 'challenge', deadline)
  })
})

test('the lock is passed on once, also if it is released twice just as the next waiter gives up', async () => {
  const { epochBumps, runtime } = world()
  const first = await epochBumps.takeLock(role, 'challenge', deadline)
  const abort = new AbortController()
  const waiters = [{ ...deadline, signal: abort.signal }, deadline, deadline].map((one) =>
    watched(epochBumps.takeLock(role, 'challenge', one)),
  )
  await runtime.advance(1)
  abort.abort()
  first.release()
  first.release()
  await runtime.advance(1)
  expect(waiters.map((one) => one.now().state)).toEqual(['rejected', 'fulfilled', 'pending'])
})

test('the fastest of the last three lookups of a broker is remembered until it fails', async () => {
  const { connection, epochBumps, runtime } = world()
  const lock = await epochBumps.takeLock(role, 'challenge', deadline)
  const fastest: (number | undefined)[] = []
  for (const ms of [30, 10, 700, 900, 800, 20]) {
    connection.next('DescribeTransactions', () => sleep(runtime, ms).then(() => description()))
    await runtime.settle(lock.describeTransaction(deadline))
    fastest.push(lock.fastestLookupMs)
  }
  expect(fastest).toEqual([30, 10, 10, 10, 700, 20])
  connection.next('DescribeTransactions', description({ transactionalId: 'other' }), lost)
  await expect(lock.describeTransaction(deadline)).rejects.toThrow("does not include 'orders'")
  await expect(lock.describeTransaction(deadline)).rejects.toThrow("'orders' did not respond: closed")
  expect(lock.fastestLookupMs).toBeUndefined()
})
