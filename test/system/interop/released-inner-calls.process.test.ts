/** A message whose inner call fails moves between release 0.7.0 and this build, in virtual time. */
import { beforeAll, expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { defineEntity, type MethodTurn } from '../../../src/entities/index.js'
import { endpointOf } from '../../../src/entities/owner/endpoint.js'
import { CoordinationClient } from '../../../src/index.js'
import { RequestFailure } from '../../../src/kafka/requests/connection.js'
import { processOf, useAccounts } from '../../entities/accounts.js'
import { compiledProgram } from '../../support/child.js'
import { clock, cluster, pause } from '../../support/memory.js'
import { batchesRelease, buildOlder, olderPath } from './older-build.js'

useAccounts()

const current = { CoordinationClient, defineEntity, endpointOf, internalsOf }
const builds = { 'this build': current, '0.7.0': current }
type Build = keyof typeof builds

beforeAll(async () => {
  await buildOlder(batchesRelease)
  const load = (path: string) => import(compiledProgram(olderPath(batchesRelease, `src/${path}.js`)))
  const parts = ['index', 'entities/index', 'entities/endpoint', 'client/internals']
  builds['0.7.0'] = Object.assign({}, ...(await Promise.all(parts.map(load))))
  // The cluster in memory throws this build's class, which the release must take for its own.
  const released = (await load('kafka/requests/connection')).RequestFailure
  const value = (error: object) => error instanceof RequestFailure || {}.isPrototypeOf.call(released.prototype, error)
  Object.defineProperty(released, Symbol.hasInstance, { value })
})

function clientOf(build: Build, memberId: string): CoordinationClient {
  const own = builds[build]
  const skip = (): void => undefined
  const logger = { debug: skip, info: skip, warn: skip, error: skip }
  const options = { kafka: cluster, runtime: clock, memberId, leaseMs: 30_000, logger }
  const client = new own.CoordinationClient(options)
  own.endpointOf(own.internalsOf(client), endpointOf(internalsOf(processOf(`${memberId}-host`).client)).network)
  return client
}

function definitionsOf(build: Build, log: string[]) {
  const define: typeof defineEntity = builds[build].defineEntity
  const account = (name: string) =>
    define({
      name,
      partitions: 1,
      initial: () => ({ n: 0 }),
      methods: { add: (state, n: number) => (state.n += n), hang: () => new Promise<void>(() => undefined) },
      reads: { n: (state) => state.n },
    })
  const [X, Y] = [account('xs'), account('ys')]
  const Payer = define({
    name: 'payers',
    partitions: 1,
    initial: () => ({}),
    retry: { pausesMs: [20_000], giveUp: () => void log.push('given up') },
    methods: {
      order: (_state, credit: string, turn: MethodTurn): void => void turn.send(Payer.message('p').pay(credit)),
      async pay(_state, credit: string, turn: MethodTurn): Promise<void> {
        const [x, y] = [turn.of(X).get('x'), turn.of(Y).get('y')]
        log.push(build)
        await x.add(-10)
        if (credit === 'hangs') return y.hang()
        await y.add(10).catch(async (error: unknown) => {
          await x.add(10)
          throw error
        })
      },
    },
  })
  return { X, Y, Payer }
}

test.each<[Build, Build, Build, string, number[], string]>([
  ['this build', '0.7.0', 'this build', 'is down', [-10, 10], '0.7.0'],
  ['this build', 'this build', '0.7.0', 'is down', [-10, 10], 'this build'],
  ['this build', '0.7.0', 'this build', 'hangs', [-10, 0], '0.7.0'],
  ['0.7.0', 'this build', 'this build', 'hangs', [-10, 0], 'given up'],
  // An owner of 0.7.0 does not say that it is slow, so no attempt is used.
  ['this build', 'this build', '0.7.0', 'hangs', [-10, 0], 'this build'],
])('a payment moves from %s to %s, while its payee on %s %s', async (first, next, inner, credit, balances, last) => {
  const log: string[] = []
  const [{ X, Y }, client] = [definitionsOf(inner, log), clientOf(inner, 'inner')]
  const [xs, ys] = [await clock.settle(X.serve({ client })), await clock.settle(Y.serve({ client }))]
  const old = clientOf(first, 'a')
  const payers = await clock.settle(definitionsOf(first, log).Payer.serve({ client: old }))
  if (credit === 'is down') {
    await clock.settle(ys.fleet.leave())
    // Release 0.7.0 skips a call that it has undone itself, so its run must find the payee.
    void pause(40_000).then(() => ys.fleet.join())
  }
  await clock.settle(payers.get('p').order(credit))
  await clock.advance(31_000)
  await clock.settle(old.close())
  await clock.settle(definitionsOf(next, log).Payer.serve({ client: clientOf(next, 'b') }))
  await clock.advance(100_000)
  expect([await clock.settle(Promise.all([xs.get('x').n(), ys.get('y').n()])), log[0], log.at(-1)]).toEqual([
    balances,
    first,
    last,
  ])
})
