/** The fair share as a pure function. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Recipient } from '../../src/base/share.js'
import { share } from '../../src/base/share.js'

type Owners = readonly (number | undefined)[]

/** Some of the owners are no recipients. */
const anyOwners = fc.array(fc.option(fc.nat(9), { nil: undefined }), { minLength: 1, maxLength: 100, size: 'max' })
const anyRecipients = fc
  .array(fc.constantFrom(0.1, 1, 1, 1, 2, 3.5), { minLength: 1, maxLength: 8 })
  .map((weights) => weights.map((weight, id) => ({ id, weight })))
const countOf = (owners: Owners, id: number): number => owners.filter((owner) => owner === id).length
const moves = (before: Owners, after: Owners): number => before.filter((owner, shard) => owner !== after[shard]).length
const equals = (length: number): Recipient<number>[] => Array.from({ length }, (_, id) => ({ id, weight: 1 }))
const settled = (shards: number, members: number): Owners =>
  share(
    Array.from({ length: shards }, () => undefined),
    equals(members),
  )

test('gives every shard to a recipient, and each recipient less than one shard beside its part', () => {
  fc.assert(
    fc.property(anyOwners, anyRecipients, (owners, recipients) => {
      const targets = share(owners, recipients)
      const total = recipients.reduce((sum, { weight }) => sum + weight, 0)
      expect(targets.every((target) => recipients.some(({ id }) => id === target))).toBe(true)
      for (const { id, weight } of recipients)
        expect(Math.abs(countOf(targets, id) - (owners.length * weight) / total)).toBeLessThan(1)
    }),
  )
})

test.each([false, true])('stays the same while members carry it out in any order; in a deploy: %s', (isDeploy) => {
  fc.assert(
    fc.property(anyOwners, anyRecipients, fc.infiniteStream(fc.boolean()), (owners, weighted, coins) => {
      const recipients = weighted.map((recipient) => ({
        ...recipient,
        isNew: isDeploy ? recipient.id % 2 === 0 : undefined,
      }))
      const targets = share(owners, recipients)
      const halfway = owners.map((owner, shard) => (coins.next().value ? targets[shard] : owner))
      expect(share(halfway, recipients)).toEqual(targets)
    }),
    { numRuns: 500 },
  )
})

test('moves only the shards of a newcomer, or of a member that left', () => {
  const before = settled(1_000, 3)
  expect(moves(before, share(before, equals(4)))).toBe(250)
  expect(moves(before, share(before, equals(2)))).toBe(333)
})

test('names no owner where there is no recipient', () => {
  expect(share([1, undefined], [])).toEqual([undefined, undefined])
})

test('moves each shard once in a deploy with a surge pod, in whatever order the old pods go', () => {
  const anyOrder = fc
    .integer({ min: 1, max: 12 })
    .chain((pods) => fc.shuffledSubarray(equals(pods), { minLength: pods }))
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 200 }), anyOrder, (shards, old) => {
      let owners = settled(shards, old.length)
      let moved = 0
      const run = (gone: number, come: number): void => {
        const recipients = [...old.slice(gone), ...equals(come).map(({ id }) => ({ id: 100 + id, weight: 1 }))]
        const next = share(
          owners,
          recipients.map((recipient) => ({ ...recipient, isNew: gone < old.length ? recipient.id >= 100 : undefined })),
        )
        moved += moves(owners, next)
        owners = next
      }
      for (let pod = 1; pod <= old.length; pod++) {
        run(pod - 1, pod)
        run(pod, pod)
      }
      expect(moved).toBe(shards)
    }),
  )
})

test('gives the first new pod no more than its part', () => {
  const recipients = [0, 1, 100].map((id) => ({ id, weight: 1, isNew: id === 100 }))
  expect(countOf(share(settled(60, 10), recipients), 100)).toBe(20)
})
