/** The first program of the guide to dispatching, run as printed on a dev broker, with the example's device. */
import { once } from 'node:events'
import * as fs from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { gracefulShutdown } from '../../../src/index.js'
import { type MemoryCluster, type RequestMatch, startDevBroker } from '../../../src/testing/index.js'
import { eventually } from '../../support/eventually.js'
import { textOf } from './pages.js'
import { recipeOf } from './recipe-trial.js'
import { run } from './run-in-memory.js'

/** Runs a program whose server takes the port 0, and finds the port that it gets. */
async function serve(code: string, given: object, isOnline = () => true) {
  const server = createServer()
  onTestFinished(() => server.close().closeAllConnections())
  const withRoute = (route: RequestListener) =>
    server.on('request', (request, response) => (isOnline() ? route(request, response) : response.destroy()))
  const ended = run(code, undefined, { ...given, text, createServer: withRoute })
  await once(server, 'listening')
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, ended }
}

async function startDevice(isOnline: () => boolean) {
  const folder = fs.mkdtempSync(join(tmpdir(), 'device-'))
  onTestFinished(() => fs.rmSync(folder, { recursive: true }))
  const lines: string[] = []
  const { closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, writeFileSync } = fs
  const given = {
    ...{ closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, writeFileSync, dirname },
    process: { argv: ['node', 'device.mts', '0', join(folder, 'device.json')] },
    console: { log: (line: string) => lines.push(line) },
  }
  const { url } = await serve(textOf('examples/control-plane/device.ts'), given, isOnline)
  return { url, decisions: () => lines.slice(1) }
}

async function startReplica(env: Readonly<Record<string, string>>) {
  const errors: unknown[] = []
  let shutDown: ReturnType<typeof gracefulShutdown> | undefined
  const { url, ended } = await serve(recipeOf('dispatching.md'), {
    delay,
    process: { env: { ...env, PORT: '0' } },
    console: { error: (error: unknown) => errors.push(error) },
    // A signal would end the test's process.
    gracefulShutdown(options: Parameters<typeof gracefulShutdown>[0]) {
      shutDown = gracefulShutdown({ ...options, signals: [] })
    },
  })
  const stop = async () => (await Promise.all([shutDown?.(), ended]))[0]
  onTestFinished(async () => void (await stop()))
  const post = async (body: string) => (await fetch(url, { method: 'POST', body })).status
  return { post, stop, errors }
}

async function startSite(isOnline: () => boolean) {
  const broker = await startDevBroker()
  onTestFinished(() => broker.close())
  broker.cluster.createTopic('pump')
  const device = await startDevice(isOnline)
  return { cluster: broker.cluster, device, env: { KAFKA_BROKERS: String(broker.bootstrap), DEVICE: device.url } }
}

const [invalidTxnState, invalidRecord] = [48, 87]

const ofPump: RequestMatch = {
  api: 'Produce',
  when: ({ request }) => request.api === 'Produce' && request.topics.some(({ topic }) => topic === 'pump'),
}

function refuseRecord(cluster: MemoryCluster): void {
  cluster.rule(ofPump, { do: 'answer', errorCode: invalidRecord })
}

/** Kafka commits the next command. The response is lost, and the leader's retry of the commit fails. */
function hideCommit(cluster: MemoryCluster): void {
  const { treated } = cluster.rule(ofPump, { do: 'delay', ms: 0 })
  const commit: RequestMatch = { api: 'EndTxn', when: () => treated.length > 0 }
  cluster.rule(commit, { do: 'cutAnswer' })
  cluster.rule(commit, { do: 'answer', errorCode: invalidTxnState })
}

test.each([
  ['the outcome of its commit is unknown', hideCommit, 502],
  ['Kafka refuses its record', refuseRecord, 503],
])('a caller that retries each 503 stores its command once if %s', async (_, disturb, expected) => {
  const { cluster, device, env } = await startSite(() => true)
  const { post } = await startReplica(env)
  await eventually(async () => (await post('open')) === 202)

  disturb(cluster)
  const status = await post('toggle')
  if (status === 503) await eventually(async () => (await post('toggle')) === 202)
  await eventually(async () => (await post('close')) === 202)
  expect(cluster.committed('pump').map(({ value }) => String(value))).toEqual(['open', 'toggle', 'close'])
  expect(status).toBe(expected)

  // A new term can repeat a batch, which the device ignores.
  const obeyed = () => device.decisions().filter((line) => line.startsWith('obeys'))
  await eventually(() => obeyed().length >= 3)
  expect(obeyed().map((line) => line.split(': ')[1])).toEqual(['open', 'toggle', 'close'])
})

test('a standby responds with 503, and then delivers in order what the former leader could not', async () => {
  let isOnline = true
  const { device, env } = await startSite(() => isOnline)

  const first = await startReplica(env)
  await eventually(async () => (await first.post('open')) === 202)
  const second = await startReplica(env)
  expect([await second.post('close'), await first.post('x'.repeat(16_385))]).toEqual([503, 400])
  await eventually(() => device.decisions().length === 1)

  isOnline = false
  expect([await first.post('lock'), await first.post('close')]).toEqual([202, 202])
  await eventually(() => first.errors.length > 0)
  expect(await first.stop()).toMatchObject({ isClean: true })
  await eventually(async () => (await second.post('unlock')) === 202)
  isOnline = true

  await eventually(() => device.decisions().length >= 4)
  expect(device.decisions().map((line) => line.replace(/ command \d+( in term \d+)?/, ''))).toEqual([
    'obeys: open',
    'obeys: lock',
    'refuses: the device is locked',
    'obeys: unlock',
  ])
  const [before = 0, after = 0] = device.decisions().map((line) => Number(/term (\d+)/.exec(line)?.[1]))
  expect(after).toBeGreaterThan(before)
})
