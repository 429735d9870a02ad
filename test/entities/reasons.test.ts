/** The errors of real `fetch` calls keep their reason in calls, messages, timers, feeds, health and warnings. */
import { once } from 'node:events'
import { createServer as createTlsServer } from 'node:https'
import { createServer, type Server } from 'node:net'
import { describe, expect, test } from 'vitest'
import type { FailedMethod, MethodTurn } from '../../src/entities/index.js'
import { selfSignedCertificate } from '../support/certificate.js'
import { freePort } from '../support/free-ports.js'
import { createTopics, write } from '../support/input-topic.js'
import { clock, cluster, record, values } from '../support/memory.js'
import {
  Account,
  type Accounts,
  defineAccount,
  processOf,
  script,
  served,
  useAccounts,
  type Wallet,
} from './accounts.js'

useAccounts()

async function fetchError(server: Server, origin: string, isClosed = false): Promise<unknown> {
  const port = await freePort()
  if (!isClosed) await once(server.listen(port, '127.0.0.1'), 'listening')
  const error: unknown = await fetch(`${origin}:${port}/`).catch((thrown: unknown) => thrown)
  server.close()
  return error
}

const resetting = createServer((socket) => socket.once('data', () => socket.resetAndDestroy()))
const untrusted = createTlsServer(selfSignedCertificate('webhook'))
const refusedLocalhost = await fetchError(createServer(), 'http://localhost', true)
const unreadable = (): never => {
  throw new Error('not readable')
}
const inputs: readonly (readonly [name: string, thrown: unknown, error: unknown, reason: RegExp])[] = [
  [
    'a refusal',
    await fetchError(createServer(), 'http://127.0.0.1', true),
    'fetch failed',
    /^connect ECONNREFUSED 127/,
  ],
  ['a refusal at localhost', refusedLocalhost, 'fetch failed', /^connect ECONNREFUSED /],
  ['its bare cause', new AggregateError([Object(refusedLocalhost).cause]), expect.stringMatching(/REFUSED/), /REFUSED/],
  ['a reset', await fetchError(resetting, 'http://127.0.0.1'), 'fetch failed', /ECONNRESET/],
  [
    'a bad certificate',
    await fetchError(untrusted, 'https://127.0.0.1'),
    'fetch failed',
    /^DEPTH_ZERO\w+: self.signed/,
  ],
  ['an object', { code: 'E_QUOTA', message: 'Too many', cause: 'plan' }, 'Too many', /^E_QUOTA; plan$/],
  ['a password', new Error('No', { cause: 'at https://me:pw@hook' }), 'No', /^at https:\/\/me:\*\*\*@hook$/],
  [
    'bad getters',
    Object.defineProperties(new Error('No', { cause: 'why' }), { code: { get: unreadable } }),
    'No',
    /^why$/,
  ],
]

async function send(accounts: Accounts, failing: number, afterMs = 0): Promise<void> {
  const sending = script((_, turn) => turn.send(Account.message('bob', { afterMs }).run(failing)))
  await clock.settle(accounts.get('carol').run(sending))
  await clock.advance(10_000)
}

describe.each(inputs)('%s', (_name, thrown, error, pattern) => {
  const reason = expect.stringMatching(pattern)
  const failing = (): number => script(() => Promise.reject(thrown))

  test('reaches the caller of a method, and through it the caller of an outer method', async () => {
    const [accounts, inner] = [await served(), failing()]
    const outer = script((_, turn) => turn.of(Account).get('bob').run(inner))
    for (const one of [inner, outer]) {
      const caught = Object(await clock.settle(accounts.get('carol').run(one).catch(Object)))
      expect([caught.message, caught.reason ?? caught.message]).toEqual([error, reason])
    }
  })

  test.each([0, 2_000])('reaches giveUp and the warning after %i ms', async (afterMs) => {
    const owner = processOf('a')
    const Patient = defineAccount({
      retry: {
        pausesMs: [1_000],
        giveUp: (_state: Wallet, failed: FailedMethod, turn: MethodTurn) => turn.send(record(JSON.stringify(failed))),
      },
    })
    await send(await served(owner, {}, Patient), failing(), afterMs)
    const [failed] = values().map((text) => JSON.parse(text))
    expect(failed).toMatchObject({ attempts: 2, error, reason })
    for (const part of [failed.error, failed.reason]) expect(owner.warnings.at(-1)).toContain(part)
  })

  test('is shown for a stuck message', async () => {
    const accounts = await served()
    await send(accounts, failing())
    await clock.advance(60_000)
    expect(await clock.settle(accounts.get('bob').inbox())).toMatchObject({ error, reason })
    expect(await clock.settle(accounts.fleet.messages('bob'))).toMatchObject({ messages: [{ error, reason }] })
    const { reason: stored } = await clock.settle(accounts.get('bob').inbox())
    expect(accounts.fleet.health().problem).toContain(stored)
  })
})

test('a dead letter has the reason in a header of its own, and no credential', async () => {
  createTopics(1)
  const secret = 'the-secret-of-these-entities-0123456789'
  const { feed } = await served(undefined, { secret })
  write(0, ['bad'])
  const thrown = Object.assign(new Error('Bad amount', { cause: new Error(`signed by ${secret}`) }), {
    retriable: false,
  })
  void feed('in', () => Promise.reject(thrown), { deadLetters: 'out', from: 'earliest' })
  await clock.advance(10_000)
  const headers = Object.entries(cluster.committed('out')[0]?.headers ?? {}).map(([name, value]) => [
    name,
    String(value),
  ])
  expect(Object.fromEntries(headers)).toMatchObject({
    'mandate-error': 'Bad amount',
    'mandate-reason': 'signed by ***',
  })
})
