/** Which subcommands learn the age of a lease from the coordinator's clock, on a dev broker. */
import { spawn } from 'node:child_process'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { type DevBroker, MemoryCluster, startDevBroker } from '../../src/testing/index.js'
import { silentLogger } from '../support/logger.js'
import { bareEnvironment, endRunningAfterEach, mandate, program, startMandate } from './mandate.js'

const cluster = new MemoryCluster()
const link = cluster.link()
const living = new CoordinationClient({ kafka: cluster, memberId: 'living', logger: silentLogger })
const dead = new CoordinationClient({ kafka: link, memberId: 'dead', logger: silentLogger })
let broker: DevBroker

const words = (typed: string): readonly string[] =>
  typed.replace(/(?= -- )|$/, ` -b ${broker.bootstrap.join()}`).split(' ')

async function run(typed: string) {
  const { code, stdout } = await mandate(words(typed))
  return { code, ...JSON.parse(stdout) }
}

beforeAll(async () => {
  broker = await startDevBroker({ cluster })
  await living.acquire('quiet', { leaseMs: 900_000 })
  await living.acquire('busy', { leaseMs: 900_000, renewIntervalMs: 300 })
  await dead.acquire('just-died', { leaseMs: 900_000 })
  await dead.acquire('expired', { leaseMs: 2_000 })
  link.cut()
  for await (const { state } of living.watch('expired')) if (state === 'expired') break
})

afterAll(async () => {
  await Promise.all([living.close(), dead.close({ timeoutMs: 100 })])
  await broker?.close()
})
endRunningAfterEach()

test.each([
  ['describe quiet', 0, 'held'],
  ['describe just-died --wait-ms 0', 0, 'held'],
  ['describe expired', 3, 'expired'],
  ['describe just-died --wait-ms 300', 3, 'unproven'],
  ['describe busy --wait-ms 60000', 0, 'held'],
  ['describe expired --wait-ms 60000', 3, 'expired'],
])('%s exits with %i and says %s', async (typed, code, state) => {
  expect(await run(typed)).toMatchObject({ code, roles: [{ state, beganAt: expect.stringMatching(/^\d{13}$/) }] })
})

test.each([
  ['roles', 'held'],
  ['roles --wait-ms 300', 'unproven'],
])('%s calls a quiet leader %s', async (typed, state) => {
  const roles = expect.arrayContaining([expect.objectContaining({ role: 'quiet', state })])
  expect(await run(typed)).toMatchObject({ code: 0, roles })
})

test('the prompt of depose calls a quiet leader held', async () => {
  const command = [process.execPath, program, ...words('depose quiet')].map((word) => `'${word}'`).join(' ')
  // `script` of util-linux gives the command a terminal.
  const terminal = spawn('script', ['-qefc', command, '/dev/null'], { env: bareEnvironment() })
  terminal.stdin.write('n\r')
  expect((await terminal.stdout.toArray()).join('')).toMatch(/state +held.*End this term/s)
})

test('the first line of watch tells an expired lease', async () => {
  const line = await startMandate(words('watch expired')).line(() => true)
  expect(JSON.parse(line)).toMatchObject({ state: 'expired', holder: 'dead' })
})

test.each([
  ['describe quiet', 0, true],
  ['describe quiet --wait-ms 1', 3, false],
  ['roles --wait-ms 1', 0, false],
  ['fleet list', 0, false],
  ['depose nobody --yes', 3, false],
  ['run just-died --wait-ms 3000 -- true', 4, false],
])('%s exits with %i, and probes the clock: %s', async (typed, code, probes) => {
  let hasProbed = false
  const when = (): boolean => {
    hasProbed = true
    return false
  }
  const rule = cluster.rule({ api: 'ListTransactions', when }, { do: 'answer', errorCode: 15 })
  const finished = await mandate(words(typed))
  rule.remove()
  expect([finished.code, hasProbed], finished.stderr).toEqual([code, probes])
})

test.each(['describe quiet --wait-ms 1', 'roles --wait-ms 1'])('%s refuses a timeout of 0', async (typed) => {
  expect(await mandate(words(`${typed} --timeout-ms 0`))).toMatchObject({ code: 2, stdout: '' })
})

test('describe does not doubt the name of a vacant role that the coordinator knows', async () => {
  await (await living.acquire('left')).resign()
  const { code, stdout } = await mandate(words('describe left -o table'))
  expect([code, stdout]).toEqual([3, expect.not.stringContaining('misspelt')])
})
