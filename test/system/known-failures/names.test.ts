/** Failures of elections whose names overlap, or are longer than a limit in another unit. */
import { expect, test } from 'vitest'
import { clock, cluster } from '../../support/memory.js'
import { startProcess, useProcesses } from '../../support/memory-processes.js'
import { commands, sendCommand } from './commands.js'

useProcesses()

test('roles with similar names, or very long ones, are led apart under their own transactional ids', async () => {
  const { client } = startProcess('leader')
  const plain = ['a', 'ab', 'a/b', 'a.b', 'a-b', 'a:b', 'A']
  const longest = '👑'.repeat(62)
  const roles = [longest, ...plain, ...plain.map((name) => `n/${name}`), ...plain.map((name) => `n/a/${name}`)]
  const leaderships = await clock.settle(Promise.all(roles.map((role) => client.acquire(role))))
  for (const role of roles) expect(cluster.transactionalId(role)).toBeDefined()
  const tokens = roles.map((role) => String(cluster.transactionalId(role)?.producerId))
  expect(new Set(tokens).size).toBe(roles.length)

  await clock.settle(leaderships[0]?.resign() ?? Promise.reject(new Error('not led')))
  await clock.advance(15_000)
  expect(leaderships.map(({ signal }) => signal.aborted)).toEqual(roles.map((_, index) => index === 0))
  const observer = startProcess('observer').client
  expect((await clock.settle(observer.roles())).map(({ role }) => String(role)).toSorted()).toEqual(
    roles.slice(1).toSorted(),
  )
})

test('two applications that use one role name fence each other, whatever their coordination topics', async () => {
  cluster.createTopic('commands')
  const staging = startProcess('staging', { topic: 'staging-roles' }).client
  const production = startProcess('production', { topic: 'production-roles' }).client
  const first = await clock.settle(staging.acquire('orders'))
  const second = await clock.settle(production.acquire('orders'))
  await expect(sendCommand(first, 'staging')).rejects.toMatchObject({ code: 'FENCED' })
  await sendCommand(second, 'production')
  expect(commands()).toEqual(['production'])
})
