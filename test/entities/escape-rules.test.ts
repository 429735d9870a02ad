/** The table of what follows when an inner call's error escapes its method. */
import { expect, test } from 'vitest'
import { coordinationError, overloadError, retriableError } from '../../src/base/errors.js'
import {
  changedAfter,
  compensationIn,
  type InnerCall,
  type Obstacle,
  sequelOf,
} from '../../src/entities/owner/escape-rules.js'

const [late, overload] = [retriableError('late'), overloadError('full')]
const [closed, refused] = [
  coordinationError('CLOSED', 'stopping', {}),
  coordinationError('CONFIG', 'bad', { option: 'id' }),
]

/** The first letter of a digest names its entity. */
function call(digest: string, more: Partial<InnerCall> = {}): InnerCall {
  return {
    origin: digest,
    digest,
    target: digest.charAt(0),
    effect: 'committed',
    phase: 'ended',
    findings: [],
    ...more,
  }
}
const failed = (error: Error, more: Partial<InnerCall> = {}): InnerCall =>
  call('y+', { effect: 'none', failure: { error, begun: 2 }, ...more })
const timedOut = (...findings: Obstacle[]): InnerCall =>
  failed(late, { phase: 'timedOut', findings, outage: { since: undefined, longestMs: 2_000 } })
const outage = timedOut('outage', 'outage')

test.each<[string, InnerCall, InnerCall[], string]>([
  ['a refund in an outage', outage, [call('x+')], 'hasNewIds'],
  ['a refund after a slow call', timedOut('slow', 'slow'), [call('x+')], 'usesAttempt hasNewIds'],
  ['a refund after overload', failed(overload), [call('x+')], 'hasNewIds'],
  ['a refund in doubt', outage, [call('x+', { effect: 'possible' })], ''],
  [
    'a refund that is retried',
    outage,
    [{ ...timedOut('other'), digest: 'x+', target: 'x', failure: { error: overload, begun: 3 } }, call('x+')],
    'hasNewIds',
  ],
  ['a slow call', timedOut('slow', 'slow'), [], 'usesAttempt'],
  ['an outage', outage, [], 'repeatsCall'],
  ['an owner that has just come', timedOut('outage', 'slow'), [], 'repeatsCall'],
  ['an owner that has just gone silent', { ...timedOut('slow', 'slow'), isProbing: true }, [], 'repeatsCall'],
  ['a stopping process', failed(closed), [], 'repeatsCall'],
  ['a read after an outage', outage, [call('x?', { effect: 'none' })], ''],
  ['a call to a further entity', outage, [call('z+'), call('z-')], ''],
  ['a repeat of the failed call', { ...outage, digest: 'x2', target: 'x' }, [call('x2')], ''],
  ['an awaited log after an outage', { ...outage, failure: { error: late, begun: 2, hasAged: true } }, [], ''],
  ['a moment without a running method', { ...outage, outage: { since: 0, longestMs: 1_999 } }, [], ''],
  ['an owner of 0.7.0', timedOut('other', 'other'), [], ''],
  ['overload', failed(overload), [], ''],
  ['overload after an outage', failed(overload, { findings: ['outage'] }), [], ''],
  ['a refusal', failed(refused), [], 'usesAttempt hasNewIds'],
])('%s', (_, failing, later, wanted) => {
  const sequel = sequelOf([call('x-'), failing, ...later], failing.failure?.error, 30_000)
  expect(
    Object.entries(sequel ?? { none: true })
      .flatMap(([key, isSet]) => (isSet ? [key] : []))
      .join(' '),
  ).toBe(wanted)
})

test("a wrapped error and an inner method's own error are not in the table", () => {
  const own = new Error('No')
  expect([sequelOf([outage], new Error('No', { cause: late }), 30_000), sequelOf([failed(own)], own, 30_000)]).toEqual([
    undefined,
    undefined,
  ])
})

test.each<[string, InnerCall[], Error, boolean]>([
  ['a refund after a timeout', [outage, call('x+')], closed, true],
  ['a refund before an error of its own', [failed(overload), call('x+')], new Error('No'), true],
  ['a further change after a refusal', [failed(new Error('No')), call('x+')], closed, false],
  ['a further change after a retry', [outage, call('y+'), call('x+')], closed, false],
])('whether a run that is cut off has compensated: %s', (_, later, error, wanted) => {
  expect(compensationIn([call('x-'), ...later], error) !== undefined).toBe(wanted)
})

test.each<[string, InnerCall[], string | undefined]>([
  ['nothing', [], undefined],
  ['a read', [call('x?', { effect: 'none' })], undefined],
  ['a read of a definition that is known only by its type', [call('x?', { effect: 'possible' })], undefined],
  ['a retry', [call('y+')], undefined],
  ['a voucher', [call('z+')], 'z'],
  ['a voucher and a refund', [call('z+'), call('x+')], 'x'],
  ['a refund that is not awaited', [call('x+', { effect: 'possible', phase: 'open' })], 'x'],
  ['a refund in doubt', [call('x+', { effect: 'possible', failure: { error: overload, begun: 3 } })], 'x'],
])('the entity that is changed after a failure by %s', (_, later, wanted) => {
  expect(changedAfter([call('x-'), outage, ...later], late)).toBe(wanted)
})

test('the work for a run with many failures grows linearly', () => {
  let looks = 0
  const calls = Array.from({ length: 2_000 }, (_, at) => ({
    ...failed(overload, { digest: `z${at}`, failure: { error: overload, begun: at + 1 } }),
    get effect() {
      looks += 1
      return 'none' as const
    },
  }))
  expect(sequelOf([...calls, { ...outage, failure: { error: late, begun: 2_001 } }], late, 30_000)?.hasNewIds).toBe(
    false,
  )
  expect(looks).toBeLessThan(20 * calls.length)
})
