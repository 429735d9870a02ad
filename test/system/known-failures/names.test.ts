/** Failures of elections whose names overlap, or are longer than a limit in another unit. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { Stage } from './stage.js'

let stage: Stage

beforeEach(() => {
  stage = new Stage()
})
afterEach(async () => await stage.close())

test('roles with similar names, or very long ones, are led apart under their own transactional ids', async () => {
  const { cluster } = stage
  const { client } = stage.member('leader')
  const plain = ['a', 'ab', 'a/b', 'a.b', 'a-b', 'a:b', 'A']
  const longest = '👑'.repeat(62)
  const roles = [longest, ...plain, ...plain.map((name) => `n/${name}`), ...plain.map((name) => `n/a/${name}`)]
  const leaderships = await stage.settle(Promise.all(roles.map((role) => client.acquire(role))))
  for (const role of roles) expect(cluster.transactionalId(role)).toBeDefined()
  const tokens = roles.map((role) => String(cluster.transactionalId(role)?.producerId))
  expect(new Set(tokens).size).toBe(roles.length)

  await stage.settle(leaderships[0]?.resign() ?? Promise.reject(new Error('not led')))
  await stage.clock.advance(15_000)
  expect(leaderships.map(({ signal }) => signal.aborted)).toEqual(roles.map((_, index) => index === 0))
  const observer = stage.member('observer').client
  expect((await stage.settle(observer.roles())).map(({ role }) => String(role)).toSorted()).toEqual(
    roles.slice(1).toSorted(),
  )
})

test('two applications that use one role name fence each other, whatever their coordination topics', async () => {
  stage.cluster.createTopic('commands')
  const staging = stage.member('staging', { topic: 'staging-roles' }).client
  const production = stage.member('production', { topic: 'production-roles' }).client
  const first = await stage.settle(staging.acquire('orders'))
  const second = await stage.settle(production.acquire('orders'))
  await expect(stage.send(first, 'staging')).rejects.toMatchObject({ code: 'FENCED' })
  await stage.send(second, 'production')
  expect(stage.written()).toEqual(['production'])
})
