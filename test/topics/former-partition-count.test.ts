/** Roles that were written while the coordination topic had another partition count. */
import { describe, expect, test } from 'vitest'
import { parseRole, rolePartition } from '../../src/index.js'
import { formerCountOf } from '../../src/topics/former-partition-count.js'

const roles = Array.from({ length: 200 }, (_, index) => parseRole(`role-${index}`))
const rolesOf = (partition: number, partitions: number) =>
  roles.filter((role) => rolePartition(role, partitions) === partition)

describe('the former partition count', () => {
  test.each([
    [10, 12],
    [8, 16],
    [1, 3],
  ])('is inferred as %d from role placement after the topic grew to %d partitions', (former, present) => {
    for (let partition = 0; partition < former; partition += 1) {
      expect(formerCountOf(rolesOf(partition, former), partition, present)).toMatchObject({ partitions: former })
    }
  })

  test('is reported with the misplaced role if that is the only role', () => {
    const [role] = rolesOf(3, 10).filter((one) => rolePartition(one, 12) !== 3)
    expect(formerCountOf(role === undefined ? [] : [role], 3, 12)).toMatchObject({ role })
  })

  test('is undefined if no role is misplaced, or only one among many', () => {
    const [stray = parseRole('stray')] = rolesOf(5, 12)
    for (const strays of [[], [stray]]) {
      expect(formerCountOf([...rolesOf(3, 12), ...strays], 3, 12)).toBeUndefined()
    }
    expect(formerCountOf([], 3, 12)).toBeUndefined()
  })
})
