/** The control plane in a project of its own, installed and started by the commands that its guide prints. */
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer, type IncomingMessage } from 'node:http'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest'
import { deferred } from '../../../src/base/deferred.js'
import { eventually } from '../../support/eventually.js'
import { freePort } from '../../support/free-ports.js'
import { sectionOf } from '../docs/pages.js'
import { packed } from '../install/packed.js'

type Variables = Readonly<Record<string, string>>

export interface Started {
  readonly process: ChildProcess
  readonly ended: Promise<unknown>
  readonly output: () => string
}

/** The guide's blocks of shell commands under this heading. */
export function blocksOf(heading: string): readonly string[] {
  return [...sectionOf('docs/guides/dispatching.md', heading).matchAll(/```sh\n(.*?)```/gs)].map(
    ([, block = '']) => block,
  )
}

const [install = '', createTopics = '', starts = ''] = blocksOf('## Run it')
const [deviceLine = '', , replicaLine = ''] = starts.split('\n')

/** The folder in which the example is installed for the tests of this file. */
export function useProject(): string {
  const project = mkdtempSync(join(tmpdir(), 'control-plane-'))
  beforeAll(async () => {
    const offline = { npm_config_prefer_offline: 'true', npm_config_audit: 'false' }
    // An install by name would test the last release in place of this checkout.
    const fromTarball = install.replace('npm install mandate ', 'npm install PATH/mandate-*.tgz ')
    await runIn(project, fromTarball.replace('PATH', dirname((await packed()).tarball)), offline)
  })
  afterAll(() => rmSync(project, { recursive: true, force: true }))
  return project
}

export async function createTopicsAt(project: string, KAFKA_BROKERS: string): Promise<void> {
  await runIn(project, createTopics, { KAFKA_BROKERS })
}

const environmentWith = (more: Variables) => ({
  ...process.env,
  PATH: `${dirname(process.execPath)}:${process.env.PATH}`,
  ...more,
})

export async function runIn(project: string, script: string, variables: Variables = {}): Promise<string> {
  const options = { cwd: project, env: environmentWith(variables) }
  const { stdout } = await promisify(execFile)('sh', ['-ec', script], options).catch((error) => {
    throw new Error(`${error.message}${error.stdout}`)
  })
  return stdout
}

export function startIn(project: string, line: string, variables: Variables = {}): Started {
  const child = spawn('sh', ['-c', `exec env ${line}`], { cwd: project, env: environmentWith(variables) })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (chunk: string) => {
      output += chunk
    })
  }
  onTestFinished(() => void child.kill('SIGKILL'))
  return { process: child, ended: once(child, 'exit').then(([code]) => code), output: () => output }
}

export async function untilReady({ output }: Started, port: number): Promise<void> {
  await eventually(async () => expect((await fetch(`http://127.0.0.1:${port}/ready`)).status, output()).toBe(200))
}

export async function startDevice(project: string, port: number): Promise<Started> {
  const device = startIn(project, deviceLine.replace('8081 pump', `${port} device-${port}`))
  await eventually(() => expect(device.output()).toContain('listens'))
  return device
}

export async function startReplica(project: string, port: number, variables: Variables): Promise<Started> {
  const replica = startIn(project, replicaLine.replace('3001', String(port)), variables)
  await untilReady(replica, port)
  return replica
}

export function post(port: number | undefined, body: RequestInit['body'], timeoutMs = 60_000): Promise<Response> {
  const request = { method: 'POST', body, duplex: 'half', signal: AbortSignal.timeout(timeoutMs) } as RequestInit
  return fetch(`http://127.0.0.1:${port}/commands`, request)
}

export const obeyedBy = ({ output }: Started): readonly string[] => output().match(/(?<=^obeys )\S+/gm) ?? []

interface HeldRequest {
  readonly sender: number
  readonly id: string
  release(): void
}

/** Forwards `/SENDER/PORT` to the device on that port, and can delay a request for any time. */
export async function startNetwork(): Promise<{ readonly url: string; holdNext(): Promise<HeldRequest> }> {
  let hold: ((sender: number, id: string) => Promise<void>) | undefined

  async function forward(request: IncomingMessage): Promise<[status: number, body: string]> {
    const [, sender, port] = String(request.url).split('/')
    const names = ['mandate-term', 'command-offset', 'command-id']
    const headers = Object.fromEntries(names.map((name) => [name, String(request.headers[name])]))
    const body = await text(request)
    await hold?.(Number(sender), String(headers['command-id']))
    const response = await fetch(`http://127.0.0.1:${port}`, { method: 'POST', headers, body })
    return [response.status, await response.text()]
  }

  const server = createServer((request, response) => {
    forward(request).then(
      ([status, body]) => response.writeHead(status).end(body),
      () => response.destroy(),
    )
  })
  const port = await freePort()
  await once(server.listen(port, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())

  /** Resolves at the next request, which then waits for `release`. Only the leader sends any. */
  function holdNext(): Promise<HeldRequest> {
    const released = deferred<void>()
    return new Promise((resolve) => {
      hold = (sender, id) => {
        hold = undefined
        resolve({ sender, id, release: () => released.resolve() })
        return released.promise
      }
    })
  }
  return { url: `http://127.0.0.1:${port}`, holdNext }
}
