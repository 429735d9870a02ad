import { describe, expect, test } from 'vitest'
import { coordinationError } from '../../../src/base/errors.js'
import { RequestFailure } from '../../../src/kafka/requests/connection.js'
import { LookupFailure } from '../../../src/kafka/requests/epoch-bump.js'
import { transportError, Unanswered } from '../../../src/kafka/requests/failures.js'
import { TransactionFailure } from '../../../src/kafka/requests/transaction.js'

describe('transportError', () => {
  test.each([
    new RequestFailure('closed', 'the socket closed', { written: true }),
    new Unanswered('too late', { responseLost: false, mayBeApplied: false, lastErrorCode: 51 }, undefined),
    new LookupFailure('no look', undefined),
    new TransactionFailure({ kind: 'failed' }, 'no leader'),
  ])('wraps $name in a retriable TRANSPORT error', (failure) => {
    expect(transportError(failure)).toMatchObject({ code: 'TRANSPORT', retriable: true, cause: failure })
  })

  test.each([
    [
      'a-0 has no leader',
      'a-0 has no leader; try again, and if it persists, check that the brokers are up and reachable',
    ],
    ['the id is busy; try again', 'the id is busy; try again'],
    ['no Kafka response; check the port', 'no Kafka response; check the port'],
  ])('adds advice to "%s" only if it has none', (text, message) => {
    expect(transportError(new LookupFailure(text, undefined))).toMatchObject({ message })
  })

  test('leaves an error of ours as it is', () => {
    const error = coordinationError('CLOSED', 'closed', {})
    expect(transportError(error)).toBe(error)
  })

  test('leaves a programming error as it is, because no retry fixes it', () => {
    const fault = new TypeError('undefined is not a function')
    expect(transportError(fault)).toBe(fault)
  })
})
