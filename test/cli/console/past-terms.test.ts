/** The console's count of recent terms, a role that everybody has left, and exit notices, with real clients on a `MemoryCluster`. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { closableRuntime } from '../../../src/base/closable-runtime.js'
import { systemRuntime } from '../../../src/base/runtime.js'
import { recentTerms } from '../../../src/cli/console/recent-terms.js'
import { RoleRegistry } from '../../../src/cli/console/role-registry.js'
import { startConsole } from '../../../src/cli/console/server.js'
import { termsByPartition, termsByRole } from '../../../src/cli/console/term-log.js'
import { internalsOf } from '../../../src/client/internals.js'
import { FencingToken } from '../../../src/format/token.js'
import { type ClientOptions, CoordinationClient } from '../../../src/index.js'
import { ManualClock } from '../../../src/testing/clock.js'
import { MemoryCluster } from '../../../src/testing/index.js'
import { silentLogger } from '../../support/logger.js'
import { FakeClient, pastTerm, statusOf } from './fake-client.js'

function setUp() {
  const kafka = new MemoryCluster()
  const stop = new AbortController()
  onTestFinished(() => stop.abort())
  function clientOf(options: Partial<ClientOptions> = {}) {
    const client = new CoordinationClient({ kafka, logger: silentLogger, ...options })
    onTestFinished(() => client.close({ timeoutMs: 0 }))
    return client
  }
  async function open() {
    const client = clientOf()
    const termLog = termsByPartition(internalsOf(client))
    const { url } = await startConsole({ client, termLog, host: '127.0.0.1', port: 0, signal: stop.signal })
    return async (path: string) => {
      const response = await fetch(`${url}api/roles${path}`)
      return { status: response.status, ...JSON.parse(await response.text()) }
    }
  }
  return { clientOf, open }
}

const patience = { timeout: 10_000 }

test('a new console counts earlier terms, and finds a role that was scaled to zero', async () => {
  const { clientOf, open } = setUp()
  const client = clientOf()
  for (let count = 0; count < 12; count++) await (await client.acquire('failing')).resign()
  await client.acquire('failing')
  await (await client.acquire('left')).resign()
  const get = await open()
  const roles = [{ role: 'failing', recentTerms: 13, findings: [{ code: 'no-standby' }] }]
  await vi.waitFor(async () => expect(await get('')).toMatchObject({ roles }), patience)
  expect(await get('/left')).toMatchObject({ state: 'vacant', history: { terms: [{ ending: 'vacated' }] } })
  for (const name of ['misspelt', 'r'.repeat(999)]) expect(await get(`/${name}`)).toMatchObject({ status: 404 })
})

test('counts skipped and compacted terms for five minutes, and reads an unchanged role once', async () => {
  const clock = new ManualClock()
  const client = new FakeClient()
  const registry = new RoleRegistry(clock, () => undefined)
  const recent = recentTerms(registry, termsByRole(client), clock, new AbortController().signal)
  async function countWith(...epochs: number[]) {
    const beganAt = BigInt(clock.wallNow())
    const terms = epochs.map((epoch) => pastTerm({ holder: 'a', token: FencingToken.parse(`7:${epoch}`), beganAt }))
    client.histories.set('role', terms)
    registry.putWatched(statusOf('role', { token: `7:${epochs.at(-1)}` }))
    await recent.refresh(registry.statuses())
    return registry.view('role')?.recent?.starts.size
  }
  expect(await countWith(0, 1)).toBe(2)
  await clock.advance(300_000)
  expect(await countWith(3, 5, 7)).toBe(5)
  await clock.advance(60_000)
  expect(await countWith(7)).toBe(3)
  expect(client.read).toBe(2)
})

test('an exit notice shows as expired at once, and the term has no silence before it', async () => {
  const { clientOf, open } = setUp()
  const acts = new Set<() => void>()
  const atExit = (act: () => void) => {
    acts.add(act)
    return () => void acts.delete(act)
  }
  const runtime = { ...closableRuntime(systemRuntime, new AbortController().signal), atExit }
  await clientOf({ runtime, exitNotice: true, leaseMs: 300_000 }).acquire('role')
  const get = await open()
  await get('/role')
  const exitedAt = Date.now()
  for (const act of acts) act()
  const expired = { state: 'expired', lease: { expiresInMs: 0 }, findings: [{ code: 'expired' }] }
  await vi.waitFor(async () => expect(await get('/role')).toMatchObject(expired), patience)
  const [term] = (await get('/role')).history.terms
  expect(term.ending).toBe('expired')
  expect(Number(term.silentSince)).toBeGreaterThanOrEqual(exitedAt)
  await clientOf().acquire('role')
  const [, first] = (await (await open())('/role')).history.terms
  expect(first.ending).toBe('succeeded')
  expect(first).not.toHaveProperty('silentSince')
})

test('reads each of many released locks once, and again when the watch reports it', async () => {
  const clock = new ManualClock()
  const client = new FakeClient()
  const registry = new RoleRegistry(clock, () => undefined)
  const recent = recentTerms(registry, termsByRole(client), clock, new AbortController().signal)
  const release = (role: string) => registry.putWatched(statusOf(role, { state: 'vacant' }))
  for (let index = 0; index < 200; index++) release(`lock-${index}`)
  for (let poll = 0; poll < 60; poll++) await recent.refresh(registry.statuses())
  expect(client.read).toBe(200)
  registry.putWatched(statusOf('lock-50'))
  release('lock-50')
  await recent.refresh(registry.statuses())
  expect(client.read).toBe(201)
})
