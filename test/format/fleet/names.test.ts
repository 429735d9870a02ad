/** What names a fleet, an entity and a shard, and how a refusal reads. */
import { describe, expect, it } from 'vitest'
import { isCoordinationError } from '../../../src/base/errors.js'
import { encodeFleetKey } from '../../../src/format/fleet/key.js'
import type { FleetName } from '../../../src/format/fleet/names.js'
import { entityRole, memberRole, parseEntityName, parseFleetName, shardName } from '../../../src/format/fleet/names.js'
import { parseMemberId } from '../../../src/format/names.js'

const orders = parseFleetName('orders')

function refusal(call: () => unknown): { option: string | undefined; message: string } {
  try {
    call()
  } catch (error) {
    if (isCoordinationError(error, 'CONFIG')) return { option: error.option, message: error.message }
    throw error
  }
  throw new Error('nothing was refused')
}

describe("a fleet's name", () => {
  it.each(['a', ' ', '\0', 'a?b#c', 'ä', 'n'.repeat(247)])('may be %j, unchanged', (text) => {
    expect(parseFleetName(text)).toBe(text)
  })

  it.each([
    ['', 'fleet name must not be empty'],
    ['a/b', 'fleet name "a/b" must not contain a slash'],
    ['n'.repeat(248), `fleet name "${'n'.repeat(248)}" is 248 bytes long; the limit is 247`],
  ])('may not be %j', (text, message) => {
    expect(refusal(() => parseFleetName(text))).toStrictEqual({ option: 'fleet', message })
  })
})

describe("an entity's name", () => {
  const limit = 'the limit is 242 (249 minus the prefix "orders/")'

  it('is taken as it is: seven names are seven keys', () => {
    const names = ['a b', 'a/b', 'a%2Fb', 'a?b#c', 'A', 'a', 'ä']
    const keys = names.map((name) =>
      encodeFleetKey({ kind: 'entity', fleet: orders, entity: parseEntityName(orders, name) }).join(),
    )
    expect(new Set(keys).size).toBe(7)
  })

  it.each([
    ['', 'entity name must not be empty'],
    [undefined as never, 'entity name must be a string, but is undefined'],
    ['/a', 'entity name "/a" must not begin with a slash'],
    ['ä'.repeat(122), `entity name "${'ä'.repeat(122)}" is 244 bytes long; ${limit}`],
    ['\ud83d', `entity name "\\ud83d" must be valid Unicode, but has a lone surrogate`],
  ])('may not be %j', (text, message) => {
    expect(refusal(() => parseEntityName(orders, text))).toStrictEqual({ option: 'entity', message })
  })

  it('has as many bytes as its fleet leaves', () => {
    const longest = parseFleetName('n'.repeat(247))
    expect(entityRole(longest, parseEntityName(longest, 'a'))).toBe(`${longest}/a`)
    expect(refusal(() => parseEntityName(longest, 'ab')).message).toContain('the limit is 1 (')
    expect(entityRole(orders, parseEntityName(orders, 'e'.repeat(242)))).toHaveLength(249)
  })
})

describe('a shard', () => {
  it('is named by its set and its number', () => {
    expect(shardName(orders, 'mail', 12)).toBe('/mail/12')
    expect(entityRole(orders, shardName(orders, 'mail', 12))).toBe('orders//mail/12')
  })

  it.each(['', 's'.repeat(240)])('has no set %j', (set) => {
    expect(refusal(() => shardName(orders, set, 0)).option).toBe('set')
  })

  it.each([-1, 0.5, 2 ** 31])('has no number %d', (shard) => {
    expect(() => shardName(orders, 'mail', shard)).toThrow(`${shard} is none`)
  })
})

describe("a member's role", () => {
  it('is its name behind that of the fleet', () => {
    expect(memberRole(orders, parseMemberId('node-1'))).toBe('orders/node-1')
  })

  it('has at most 249 bytes', () => {
    const member = parseMemberId('m'.repeat(243))
    expect(refusal(() => memberRole(orders, member))).toStrictEqual({
      option: 'memberId',
      message: `member id "${member}" is 243 bytes long; the limit is 242 (249 minus the prefix "orders/")`,
    })
    const fleet: FleetName = orders
    expect(refusal(() => encodeFleetKey({ kind: 'member', fleet, member })).option).toBe('memberId')
  })
})
