/** The guides' recipes with timers, run as they are printed, in virtual time. */
import assert from 'node:assert/strict'
import { runInThisContext } from 'node:vm'
import ts from 'typescript'
import { describe, expect, test } from 'vitest'
import { defineEntity } from '../../../src/entities/index.js'
import * as fleet from '../../../src/fleet/index.js'
import * as mandate from '../../../src/index.js'
import * as testing from '../../../src/testing/index.js'
import { recordOf } from '../../support/input-topic.js'
import { clock, cluster, newClient, useCluster, values, watchedClient, withDelays } from '../../support/memory.js'
import { recipeOf } from './recipe-trial.js'

useCluster(withDelays)

function run(code: string, client?: mandate.CoordinationClient): Promise<void> {
  const known = { ...mandate, ...fleet, ...testing, defineEntity, assert, client }
  const compilerOptions = { target: ts.ScriptTarget.ES2022 }
  // In a block of its own, a recipe may declare one of these names itself.
  const source = `async ({ ${Object.keys(known)} }) => {{${code.replace(/^import .*\n/gm, '')}}}`
  return runInThisContext(ts.transpile(source, compilerOptions))(known)
}

test.each(['## Call `receive` directly', '## Let a timer fire'])('the test below "%s" passes', async (heading) => {
  await run(recipeOf('testing-messages.md', heading))
})

test("the giveUp of the guide to feeds empties a dead customer's queue", async () => {
  await run(`
    const fetch = async () => ({ ok: false, status: 503 })
    \n${recipeOf('feeds.md', '## When the entities fall behind').replace('export ', '')}
    const send = (_state, n, turn) => turn.send(Customer.message('acme').deliver(n))
    const Sender = defineEntity({ name: 'senders', initial: () => ({}), methods: { send } })
    const world = await testEntities([Customer, Sender])
    for (let n = 0; n < 20; n++) await world.of(Sender).get('a').send(n)
    await world.advance(70 * 60_000)
    assert.equal(world.sent('undelivered').length, 0)
    await world.advance(2 * 60_000)
    assert.equal(world.sent('undelivered').length, 20)
    await world.close()`)
})

describe('a timeout on input from a feed', { timeout: 120_000 }, () => {
  const recipe = recipeOf('feed-timeouts.md')
  const devices = Array.from({ length: 30 }, (_, index) => `device-${index}`)
  const [dead = '', ...healthy] = devices

  /** All devices but one go on sending while the service is down for longer than the timeout. */
  async function reportedAfterCrash(code: string): Promise<readonly string[]> {
    cluster.createTopic('heartbeats', { partitions: 12 })
    cluster.createTopic('silent-devices')
    const beat = async (names: readonly string[], times: number): Promise<void> => {
      for (let round = 0; round < times; round++) {
        for (const name of names) {
          cluster.append('heartbeats', devices.indexOf(name) % 12, { records: [recordOf('up', name)] })
        }
        await clock.advance(20_000)
      }
    }
    const link = cluster.link()
    run(code, watchedClient({ kafka: link, memberId: 'a' }).client).catch(() => undefined)
    await beat(devices, 1)
    link.cut()
    await beat(healthy, 4)
    const second = run(code, newClient({ memberId: 'b' }))
    await Promise.race([second, beat(healthy, 5)])
    return values('silent-devices')
  }

  test('reports only the device that is silent', async () => {
    expect(await reportedAfterCrash(recipe)).toEqual([dead])
  })

  test('reports healthy devices if the timer itself reports', async () => {
    const naive = recipe.replace(
      "'heartbeats', messages: [probe]",
      "'silent-devices', messages: [{ value: turn.name }]",
    )
    expect(await reportedAfterCrash(naive)).toEqual(expect.arrayContaining([dead, expect.toBeOneOf(healthy)]))
  })
})
