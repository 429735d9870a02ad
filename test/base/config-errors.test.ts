/** How a refused value is told: what it is, without what it holds. */
import { describe, expect, test } from 'vitest'
import { badValueError, unknownNameError } from '../../src/base/config-errors.js'

describe('a refusal', () => {
  test.each([
    ['30s', '"30s"'],
    ['x'.repeat(61), `"${'x'.repeat(60)}"...`],
    [[], 'an empty list'],
    [['secret'], 'a list'],
    [{ password: 'secret' }, 'an object'],
    [() => 'secret', 'a function'],
    [-1, '-1'],
    ['5000', '"5000"'],
    [Number.NaN, 'NaN'],
    [null, 'null'],
    [undefined, 'undefined'],
  ])('shows %j as %s', (value, shown) => {
    const error = badValueError('leaseMs', value, 'a number')
    expect(error.message).toBe(`leaseMs is ${shown}, wanted a number`)
    expect(error).toMatchObject({ code: 'CONFIG', option: 'leaseMs' })
  })

  test('of a name says the nearest one, or else all', () => {
    const error = unknownNameError('leaseMS', 'option leaseMS', new Set(['leaseMs', 'signal']))
    expect(error.message).toBe('Unknown option leaseMS. Did you mean leaseMs?')
    expect(unknownNameError('ttl', 'option ttl', new Set(['leaseMs', 'signal'])).message).toBe(
      'Unknown option ttl. Allowed: leaseMs, signal',
    )
    expect(error).toMatchObject({ code: 'CONFIG', option: 'leaseMS' })
  })
})
