/** The first programs of the guides to a whole service and to failing messages, with their commands, on the dev broker. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { transformSync } from 'esbuild'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { startDevBroker } from '../../../src/testing/index.js'
import { bareEnvironment, mandate } from '../../cli/mandate.js'
import { freePort } from '../../support/free-ports.js'
import { failOnMistakes } from '../../support/mistakes.js'
import { ownLoopback } from '../../support/own-loopback.js'
import { projectPath } from '../../support/project-root.js'
import { textOf } from './pages.js'

/** Inside the project, where the name `mandate` leads to the build. */
const folder = mkdtempSync(projectPath('build', 'service-'))
afterAll(() => rmSync(folder, { recursive: true }))
const patient = { timeout: 120_000 }

/** Starts the dev broker with the topics that the guide names. `text` is the guide with that broker's address. */
async function brokerFor(guide: string) {
  const page = textOf(`docs/guides/${guide}`)
  const broker = await startDevBroker()
  onTestFinished(() => broker.close())
  for (const [, topic = ''] of page.matchAll(/--topic ([\w-]+)/g)) broker.cluster.createTopic(topic)
  const brokers = broker.bootstrap.join()
  return { brokers, text: page.replaceAll('localhost:9092', brokers) }
}

function startFirstProgram(text: string, environment: Record<string, string> = {}) {
  const [, name, code = ''] = /^```[jt]s\n\/\/ (\w+)\.m[jt]s\n(.*?)^```$/ms.exec(text) ?? []
  const file = `${name}.mjs`
  writeFileSync(join(folder, file), transformSync(code, { loader: 'ts' }).code)
  const program = spawn(process.execPath, [file], { cwd: folder, env: bareEnvironment(environment) })
  onTestFinished(() => void program.kill('SIGKILL'))
  failOnMistakes([program.stdout, program.stderr])
  return program
}

test("the service takes the guide's deposit once", async () => {
  const { text } = await brokerFor('service.md')
  const [HOST, PORT] = [ownLoopback(), String(await freePort())]
  const service = startFirstProgram(text, { HOST, PORT })
  const [command = ''] = /^curl .*\\\n.*/m.exec(text.replace('127.0.0.1:3000', `${HOST}:${PORT}`)) ?? []
  const options = { env: bareEnvironment({ no_proxy: '*' }) }
  const curl = async () => (await promisify(execFile)('sh', ['-c', command], options)).stdout

  await expect.poll(curl, patient).toBe('{"balance":25}')
  expect(await curl()).toBe('{"balance":25}')
  service.kill()
  expect(await once(service, 'close')).toEqual([0, null])
})

test('a failing event becomes a dead letter, and nothing that is printed has a word of the lower level', async () => {
  const keys: unknown[] = []
  const endpoint = createServer((request, response) => {
    keys.push(request.headers['idempotency-key'])
    response.writeHead(500).end()
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void endpoint.close())
  await once(endpoint, 'listening')
  const { brokers, text } = await brokerFor('failing-messages.md')
  const address = `127.0.0.1:${(endpoint.address() as AddressInfo).port}`

  let printed = ''
  const service = startFirstProgram(text.replace('localhost:3000', address))
  service.stderr.on('data', (bytes) => {
    printed += bytes
  })
  async function run(line: string) {
    const ended = await mandate(line.trim().split(' '), { environment: { KAFKA_BROKERS: brokers } })
    printed += ended.stdout + ended.stderr
    return ended
  }
  const command = (start: string) =>
    run(new RegExp(`(?<=^npx --no-install mandate )${start} [^#\n]+`, 'm').exec(text)?.[0] ?? '')

  await expect.poll(async () => (await command('fleet messages')).stdout, patient).toContain('Status 500')
  for (const line of ['fleet show customers', 'fleet state customers acme'])
    expect(await run(line)).toMatchObject({ code: 0 })
  async function lettersAfterRetry(): Promise<string> {
    expect(await command('fleet retry')).toMatchObject({ code: 0 })
    return (await command('read')).stdout
  }
  await expect.poll(lettersAfterRetry, patient).toContain('Status 500')
  expect(keys).toEqual(['e1', 'e1', 'e1'])

  service.kill()
  expect(await once(service, 'close')).toEqual([0, null])
  expect(printed).not.toContain('still alive')
  expect(printed).not.toMatch(/durable|shard|receiv|\bupdate|placement/i)
})
