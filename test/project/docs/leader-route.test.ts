/** The `/leader` routes of the guide to roles. The clock stands still during each request, so a route that waits for Kafka never responds. */
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { CoordinationClient } from '../../../src/index.js'
import { clock, cluster, failure, useCluster, watchedClient } from '../../support/memory.js'
import { recipeOf } from './recipe-trial.js'
import { run } from './run-in-memory.js'

useCluster()

const clientOf = (memberId: string): CoordinationClient => watchedClient({ memberId }).client

/** Runs the block as printed, but on a free port. */
async function serve(heading: string, client: CoordinationClient) {
  const server = createServer()
  onTestFinished(() => void server.close())
  const onFreePort = (route: RequestListener) => ({ listen: () => server.on('request', route).listen(0, '127.0.0.1') })
  const ended = run(recipeOf('roles.md', `### ${heading}`), client, { createServer: onFreePort })
  await once(server, 'listening')
  async function ask(): Promise<readonly [number, unknown]> {
    const { port } = server.address() as AddressInfo
    const response = await fetch(`http://127.0.0.1:${port}/leader`, { headers: { connection: 'close' } })
    return [response.status, await response.json()]
  }
  return { ask, ended }
}

describe.each([
  ['frozen', () => cluster.pauseBroker(1), () => cluster.resumeBroker(1)],
  ['killed', () => cluster.killBroker(1), () => cluster.startBroker(1)],
])('while Kafka is %s', (_, stopKafka, startKafka) => {
  test('a leader and a standby name the leader until its lease expires', async () => {
    const [leader, standby] = [clientOf('a'), clientOf('b')]
    await clock.settle(leader.acquire('controller'))
    const next = standby.acquire('controller')
    await clock.advance(1_000)
    const routes = await Promise.all([leader, standby].map((client) => serve('In a process that competes', client)))
    const ask = () => Promise.all(routes.map((route) => route.ask()))

    stopKafka()
    await clock.advance(5_000)
    expect(await ask()).toEqual([
      [200, { holder: 'a', isSelf: true }],
      [200, { holder: 'a', isSelf: false }],
    ])
    await clock.advance(30_000)
    expect(await ask()).toEqual([
      [503, { isSelf: false }],
      [503, { isSelf: false }],
    ])
    startKafka()
    await clock.settle(next)
    expect((await ask())[1]).toEqual([200, { holder: 'b', isSelf: true }])
  })

  test('an observer names no leader, and the true one afterwards', async () => {
    await clock.settle(clientOf('a').acquire('controller'))
    const observer = clientOf('observer')
    const { ask, ended } = await serve('In any other process', observer)
    await clock.advance(1_000)

    stopKafka()
    await clock.advance(60_000)
    expect(await ask()).toMatchObject([503, { state: 'unknown' }])
    startKafka()
    await clock.advance(60_000)
    expect(await ask()).toMatchObject([503, { state: 'expired', holder: 'a' }])
    expect(await failure(Promise.all([ended, observer.close()]))).toMatchObject({ code: 'CLOSED' })
  })

  test('an observer that starts then responds with 503', async () => {
    stopKafka()
    const { ask } = await serve('In any other process', clientOf('observer'))
    await clock.advance(60_000)
    expect(await ask()).toEqual([503, { state: 'unknown' }])
  })
})
