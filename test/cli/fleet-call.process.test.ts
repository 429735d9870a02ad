/** `mandate fleet call` against members of this process, on a dev broker. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { CoordinationClient } from '../../src/index.js'
import { type DevBroker, startDevBroker } from '../../src/testing/index.js'
import { Account, defineAccount, script } from '../entities/accounts.js'
import { eventually } from '../support/eventually.js'
import { endRunningAfterEach, mandate } from './mandate.js'

const secret = 'the secret of the vaults'
let broker: DevBroker
let client: CoordinationClient

async function call(typed: string, environment: Record<string, string> = {}) {
  const ended = await mandate(['fleet', 'call', '-b', broker.bootstrap.join(), ...typed.split(' ')], { environment })
  return { ...ended, json: ended.stdout === '' ? undefined : JSON.parse(ended.stdout) }
}

beforeAll(async () => {
  broker = await startDevBroker()
  client = new CoordinationClient({ kafka: broker.cluster })
  await Account.serve({ client })
  await defineAccount({ name: 'vaults' }).serve({ client, secret })
  await defineAccount({ name: 'patient', timeoutMs: 100_000, idMs: 600_000 }).serve({ client })
  await client.prepareTopic({ durable: ['empty'], statePartitions: 1, placement: 'partition' })
  await new Fleet({
    client,
    name: 'plain',
    placement: 'partition',
    durable: { initial: () => ({}), partitions: 1 },
  }).join()
})

afterAll(async () => {
  await client?.close()
  await broker?.close()
})
endRunningAfterEach()

test('prints the result, and applies an id once', async () => {
  const json = {
    schemaVersion: 1,
    fleet: 'accounts',
    entity: 'carol',
    method: 'deposit',
    outcome: 'returned',
    result: -25,
  }
  expect(await call('accounts carol deposit -25 --id a')).toMatchObject({ code: 0, json, stderr: '' })
  expect(await call('accounts carol deposit -25 --id a -o table')).toMatchObject({ code: 0, stdout: '-25\n' })
})

test('--text passes the input as a string', async () => {
  expect(await call('accounts carol echo --text 25')).toMatchObject({ json: { result: '25' } })
})

test("prints a method's error", async () => {
  const error = { name: 'RangeError', message: 'Not enough money', code: 'POOR' }
  expect(await call('accounts dave withdraw 1')).toMatchObject({ code: 1, json: { outcome: 'threw', error } })
})

test('takes the secret from a file, or else from the variable', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'mandate-secret-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'secret'), `${secret}\n`)
  const wrong = { MANDATE_SECRET: 'the secret of somebody else' }
  expect(await call('vaults a deposit 1', wrong)).toMatchObject({ code: 7 })
  expect(await call(`vaults a balance --secret-file ${folder}/secret`, wrong)).toMatchObject({ json: { result: 0 } })
})

test('a timeout says whether the call may have taken effect', async () => {
  const held = new Promise<void>((resolve) => onTestFinished(() => resolve()))
  const calls = [`accounts slow run ${script(() => held)}`, 'plain a deposit 1']
  expect(await Promise.all(calls.map((typed) => call(`${typed} --timeout-ms 4000`)))).toMatchObject([
    { code: 4, stderr: expect.stringContaining('may have taken effect') },
    { code: 6, stderr: expect.stringContaining('had no effect') },
  ])
})

test("without --timeout-ms, a call waits for longer than that flag's default of 15 s", async () => {
  let release = (): void => undefined
  const held = new Promise<void>((resolve) => (release = resolve))
  onTestFinished(release)
  let isRunning = false
  const hold = script(() => {
    isRunning = true
    return held
  })
  const first = call(`patient acme run ${hold}`)
  await eventually(() => isRunning)
  const behind = call('patient acme deposit 1')
  expect(await call('patient acme echo 1 --timeout-ms 17000')).toMatchObject({ code: 4 })
  release()
  expect(await Promise.all([first, behind])).toMatchObject([{ code: 0 }, { code: 0, json: { result: 1 } }])
})

test.each([
  ['acounts carol balance', 8, "no fleet 'acounts'"],
  ['empty carol balance', 3, 'has no member'],
  ['accounts carol deposti 1', 2, 'deposit'],
  ['accounts carol echo hello', 2, '--text'],
  ['vaults a balance', 2, 'MANDATE_SECRET'],
])('%s exits with %i', async (typed, code, told) => {
  expect(await call(typed)).toMatchObject({ code, stdout: '', stderr: expect.stringContaining(told) })
})

test.each(['750727362669608961', '{"order":{"ids":[1,-750727362669608961]}}'])(
  'refuses the input %s, whose digits would change',
  async (input) => {
    const { code, stdout, stderr } = await call(`accounts rounded deposit ${input}`)
    expect([code, stdout]).toEqual([2, ''])
    expect(stderr).toMatch(/would round; quote it as a JSON string, "-?750727362669608961"/)
  },
)
