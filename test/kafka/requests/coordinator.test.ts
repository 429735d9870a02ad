/** Requests to a coordinator: found once, found again when a response says so, repeated on the right schedule, bounded. */
import { describe, expect, test } from 'vitest'
import { coordinationError } from '../../../src/base/errors.js'
import { transportError, Unanswered } from '../../../src/kafka/requests/failures.js'
import { lost, unreachable } from '../../support/scripted-connection.js'
import type { World } from './support.js'
import { idAndEpoch, node, otherNode, requestTimeoutMs, role, watched, world } from './support.js'

const key = { keyType: 'transaction', key: role } as const
const attempted = { operation: 'Write', resource: `transactional id '${role}'` }
const identity = { transactionalId: role, ...idAndEpoch }

function ask(cluster: World, deadline: { expiresAt: number; signal?: AbortSignal } = { expiresAt: 60_000 }) {
  return watched(
    cluster.coordinators.ask<'EndTxn'>(
      key,
      'work',
      { api: 'EndTxn', ...identity, committed: true },
      ({ errorCode }) => errorCode,
      attempted,
      deadline,
    ),
  )
}

describe('finding a coordinator', () => {
  test('is done once and remembered', async () => {
    const cluster = world()
    const startedAt = cluster.runtime.monotonicNow()
    cluster.connection.always('EndTxn', { errorCode: 0 })
    for (let count = 0; count < 3; count++) ask(cluster)
    await cluster.runtime.advance(1)
    ask(cluster)
    await cluster.runtime.advance(1)
    expect(cluster.connection.of('EndTxn')).toHaveLength(4)
    expect(cluster.connection.of('FindCoordinator')).toHaveLength(1)
    expect(cluster.connection.of('FindCoordinator').every(({ at }) => at === startedAt)).toBe(true)
  })

  test('sends a separate request for a caller whose deadline is earlier than that of the request in flight', async () => {
    const cluster = world()
    cluster.connection.always('EndTxn', { errorCode: 0 })
    ask(cluster)
    ask(cluster, { expiresAt: cluster.runtime.monotonicNow() + 10 })
    await cluster.runtime.advance(1)
    expect(cluster.connection.of('FindCoordinator')).toHaveLength(2)
  })

  test.each([14, 15, 16])('is retried on error %d, which a new cluster returns for some seconds', async (errorCode) => {
    const cluster = world()
    const nobody = { errorCode, errorMessage: null, node: { id: -1, host: '', port: -1 } }
    cluster.connection.next('FindCoordinator', nobody, nobody).always('EndTxn', { errorCode: 0 })
    const asked = ask(cluster)
    await cluster.runtime.advance(200)
    expect(asked.now().state).toBe('fulfilled')
    expect(cluster.connection.of('FindCoordinator')).toHaveLength(3)
  })

  test('fails at once with UNAUTHORIZED on error 53', async () => {
    const cluster = world()
    cluster.connection.always('FindCoordinator', { errorCode: 53, errorMessage: null, node })
    const asked = ask(cluster)
    await cluster.runtime.advance(0)
    expect(asked.now().error).toMatchObject({ code: 'UNAUTHORIZED', kafkaCode: 53 })
  })

  test('fails at the deadline if no broker is reachable, and reports that nothing was applied', async () => {
    const cluster = world()
    cluster.connection.always('FindCoordinator', unreachable)
    const asked = ask(cluster, { expiresAt: cluster.runtime.monotonicNow() + 3_000 })
    await cluster.runtime.advance(3_000)
    expect(asked.now().error).toBeInstanceOf(Unanswered)
    expect(asked.now().error).toMatchObject({ mayBeApplied: false, answerLost: false })
    expect(cluster.runtime.pendingTimers).toBe(0)
  })
})

describe('a request to a coordinator', () => {
  test.each([15, 16])('is retried at the new coordinator after error %d', async (errorCode) => {
    const cluster = world()
    cluster.connection.next('FindCoordinator', { errorCode: 0, errorMessage: null, node })
    cluster.connection.next('FindCoordinator', { errorCode: 0, errorMessage: null, node: otherNode })
    cluster.connection.next('EndTxn', { errorCode }, { errorCode: 0 })
    const asked = ask(cluster)
    await cluster.runtime.advance(100)
    expect(asked.now()).toMatchObject({ state: 'fulfilled', value: { appliedBefore: true, responseLost: false } })
    expect(cluster.connection.of('EndTxn').map((seen) => seen.node)).toEqual([node, otherNode])
  })

  test('looks up the coordinator again after a broken connection, and reports the lost response', async () => {
    const cluster = world()
    cluster.connection.next('EndTxn', lost, unreachable, { errorCode: 0 })
    const asked = ask(cluster)
    await cluster.runtime.advance(200)
    expect(asked.now()).toMatchObject({ state: 'fulfilled', value: { responseLost: true, appliedBefore: true } })
    expect(cluster.connection.of('FindCoordinator')).toHaveLength(3)
    expect(cluster.coordinators.lastErrorAt(key)).toBeLessThanOrEqual(cluster.runtime.monotonicNow())
  })

  test('is not marked as lost or already applied if its first attempt was never sent', async () => {
    const cluster = world()
    cluster.connection.next('EndTxn', unreachable, { errorCode: 0 })
    const asked = ask(cluster)
    await cluster.runtime.advance(200)
    expect(asked.now()).toMatchObject({ state: 'fulfilled', value: { responseLost: false, appliedBefore: false } })
  })

  test('gives each attempt the request timeout, capped by the deadline', async () => {
    const cluster = world()
    cluster.connection.always('EndTxn', 'silent')
    const deadline = cluster.runtime.monotonicNow() + 2_500
    const asked = ask(cluster, { expiresAt: deadline })
    await cluster.runtime.advance(3_000)
    expect(asked.now().error).toMatchObject({ answerLost: true, mayBeApplied: true })
    const waits = cluster.connection.of('EndTxn').map(({ at, options }) => options.expiresAt - at)
    expect(Math.max(...waits)).toBe(requestTimeoutMs)
    expect(Math.max(...cluster.connection.of('EndTxn').map(({ options }) => options.expiresAt))).toBe(deadline)
  })

  test('retries error 51 until the deadline, and then reports that code', async () => {
    const cluster = world()
    cluster.connection.always('EndTxn', { errorCode: 51 })
    const asked = ask(cluster, { expiresAt: cluster.runtime.monotonicNow() + 1_000 })
    await cluster.runtime.advance(1_100)
    expect(asked.now().error).toMatchObject({ lastErrorCode: 51, mayBeApplied: false })
    // 0, 1, 1, 2, 5, 10, then every 20 ms: a request is what moves a quiet coordinator on, and no more than that.
    expect(cluster.connection.of('EndTxn').length).toBeGreaterThan(45)
    expect(cluster.connection.of('EndTxn').length).toBeLessThan(65)
  })

  test('stops at once when its signal aborts, with the reason', async () => {
    const cluster = world()
    cluster.connection.always('EndTxn', unreachable)
    const abort = new AbortController()
    const asked = ask(cluster, { expiresAt: 60_000, signal: abort.signal })
    await cluster.runtime.advance(50)
    const reason = new Error('enough')
    abort.abort(reason)
    await cluster.runtime.advance(0)
    expect(asked.now().error).toBe(reason)
    expect(cluster.runtime.pendingTimers).toBe(0)
  })

  test.each([
    ['authentication', 'UNAUTHORIZED'],
    ['unsupported', 'UNSUPPORTED'],
  ] as const)('turns a permanent connection failure (%s) into %s at once', async (fails, code) => {
    const cluster = world()
    cluster.connection.always('EndTxn', { fails, written: false })
    const asked = ask(cluster)
    await cluster.runtime.advance(0)
    expect(asked.now().error).toMatchObject({ code })
  })
})

test('a request without a response is reported with the error that ended its retries', () => {
  const refusal = coordinationError('UNAUTHORIZED', 'no', { operation: 'Write', resource: 'x' })
  const sendings = { responseLost: true, mayBeApplied: true, lastErrorCode: undefined }
  expect(transportError(new Unanswered('no', sendings, refusal))).toBe(refusal)
  expect(transportError(new Unanswered('late', { ...sendings, lastErrorCode: 51 }, undefined))).toMatchObject({
    code: 'TRANSPORT',
    retriable: true,
    kafkaCode: 51,
  })
})

test('a coordinator is busy from its first error 51 until another response', async () => {
  const cluster = world()
  const { connection, coordinators, runtime } = cluster
  const startedAt = runtime.monotonicNow()
  connection.always('EndTxn', { errorCode: 51 })
  ask(cluster)
  await runtime.advance(100)
  expect(coordinators.busySince(key)).toBe(startedAt)
  connection.always('EndTxn', { errorCode: 0 })
  await runtime.advance(100)
  expect(coordinators.busySince(key)).toBeUndefined()
})

test('a coordinator is forgotten with its broker, and its errors only with its key', async () => {
  const cluster = world()
  const { connection, coordinators, runtime } = cluster
  connection.next('EndTxn', { errorCode: 14 }).always('EndTxn', { errorCode: 51 })
  ask(cluster, cluster.deadline(1))
  await runtime.advance(requestTimeoutMs)
  const kept = () =>
    [coordinators.known(key), coordinators.lastErrorAt(key), coordinators.busySince(key)].map(
      (one) => one !== undefined,
    )
  coordinators.forgetNode(otherNode.id)
  expect(kept()).toEqual([true, true, true])
  coordinators.forgetNode(node.id)
  expect(kept()).toEqual([false, true, true])
  coordinators.forgetAllOf(key)
  expect(kept()).toEqual([false, false, false])
})

test('a search that times out names the key, the last code and the last failure', async () => {
  const cluster = world()
  const { connection, coordinators, runtime } = cluster
  const startedAt = runtime.monotonicNow()
  connection.next('FindCoordinator', { errorCode: 15, errorMessage: null, node }).always('FindCoordinator', 'silent')
  const asked = ask(cluster, cluster.deadline(1))
  await runtime.advance(requestTimeoutMs)
  expect(asked.now().error).toMatchObject({
    message: expect.stringMatching(/transaction 'orders', last error COORDINATOR_NOT_AVAILABLE \(15\): .+; check/),
    lastErrorCode: 15,
    cause: { kind: 'timeout' },
  })
  expect(coordinators.refusalSince(startedAt)).toMatchObject({ kafkaCode: 15 })
  expect(coordinators.refusalSince(startedAt + 1)).toBeUndefined()
})
