/** `fairShare`, followed by all nodes from any state. */
import assert from 'node:assert/strict'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { fairShare } from '../../src/leases/index.js'

const member = (node: string, group = 'g') => ({ node, address: '', groups: [group] })
const leasesOf = (owners: readonly (string | undefined)[], group = 'g') =>
  owners.flatMap((owner, partition) =>
    owner === undefined ? [] : [{ group, partition, owner, epoch: 0n, toJSON: () => ({}) }],
  )

test('two rounds make the shares even, and no partition is released twice or wanted by two nodes', () => {
  const nodes = ['a', 'b', 'c', 'd', 'e']
  const states = fc.array(fc.constantFrom(undefined, ...nodes), { maxLength: 40, size: 'max' })
  fc.assert(
    fc.property(states, fc.shuffledSubarray(nodes, { minLength: 1 }), (start, living) => {
      const owners = [...start]
      for (const round of [0, 1]) {
        const leases = leasesOf(owners)
        for (const node of nodes) {
          const members = living.map((name) => member(name))
          const share = fairShare(node, 'g', owners.length, members, leases)
          assert.deepEqual(fairShare(node, 'g', owners.length, members.toReversed(), leases.toReversed()), share)
          assert.ok(share.release.every((partition) => round === 0 && owners[partition] === node))
          assert.ok(share.acquire.every((partition) => owners[partition] === undefined))
          for (const partition of share.release) owners[partition] = undefined
          for (const partition of share.acquire) owners[partition] = node
        }
      }
      const counts = living.map((node) => owners.filter((owner) => owner === node).length)
      expect(counts.reduce((sum, count) => sum + count)).toBe(owners.length)
      expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1)
    }),
  )
})

test('the node that holds most keeps the odd partition', () => {
  expect(fairShare('b', 'g', 3, [member('a'), member('b')], leasesOf(['b', 'b', 'b']))).toEqual({
    release: [2],
    acquire: [],
  })
})

test('other groups do not count, and partitions beyond the number are released', () => {
  const leases = [...leasesOf(['b'], 'other'), ...leasesOf([undefined, 'a', 'a'])]
  expect(fairShare('a', 'g', 2, [member('a'), member('b', 'other')], leases)).toEqual({ release: [2], acquire: [0] })
})

test('bad arguments are named', () => {
  expect(() => fairShare('a', 'g', 1e9, [], [])).toThrow(
    'partitions is 1000000000, wanted a whole number from 0 to 100000',
  )
  expect(() => fairShare('a', 'g', 1, Promise.resolve([]) as never, [])).toThrow('members is an object')
  expect(() => fairShare('a', 'g', 1, ['a'] as never, [])).toThrow('members[0] is "a"')
  expect(() => fairShare('a', 'g', 1, [], [undefined] as never)).toThrow('leases[0] is undefined')
  expect(() => fairShare('a', 'g', 1, [], [member('a')] as never)).toThrow('leases[0] is an object')
})
