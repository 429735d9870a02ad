/** The WebSocket recipes of the guide as printed, in three processes behind a balancer without sticky sessions. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import { connect } from 'node:net'
import { isDeepStrictEqual, promisify } from 'node:util'
import { io, type Socket } from 'socket.io-client'
import ts from 'typescript'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { Fleet } from '../../../src/fleet/index.js'
import { pairsOf } from '../../../src/fleet/routing/headers.js'
import { CoordinationClient } from '../../../src/index.js'
import { startDevBroker } from '../../../src/testing/index.js'
import { recipeOf } from '../../project/docs/recipe-trial.js'
import { eventually } from '../../support/eventually.js'
import { freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { ownLoopback } from '../../support/own-loopback.js'
import { Program } from '../../support/program.js'
import { projectPath } from '../../support/project-root.js'
import { listen } from './http-members.js'

/** The recipes listen on this port, so each pod has a loopback address of its own, and that as its member id. */
const port = 3000
const preamble = `
import { Kafka, logLevel } from 'kafkajs'
import { CoordinationClient } from 'mandate'
const kafka = new Kafka({ brokers: process.env.KAFKA_BROKERS.split(','), logLevel: logLevel.NOTHING })
const client = new CoordinationClient({ kafka, memberId: process.env.POD_IP })
`

async function deploy(
  guide: string,
  heading: string,
  name: string,
): Promise<{ url: string; hosts: string[]; fleet: Fleet }> {
  const broker = await startDevBroker({ port: 0 })
  onTestFinished(() => broker.close())
  const { outputText } = ts.transpileModule(`${preamble}${recipeOf(guide, heading)}console.log('joined')`, {
    compilerOptions: { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ES2022 },
  })
  const path = `build/${freshName('recipe')}.mjs`
  mkdirSync(projectPath('build'), { recursive: true })
  writeFileSync(projectPath(path), outputText)
  onTestFinished(() => rmSync(projectPath(path)))
  const hosts = [ownLoopback(), ownLoopback(), ownLoopback()]
  const programs = hosts.map((host) => new Program(path, broker.bootstrap, [], { POD_IP: host }))
  for (const program of programs) onTestFinished(() => program.end())
  await Promise.all(programs.map((program) => program.line(/^joined$/)))
  const client = new CoordinationClient({ kafka: kafkaAt(broker.bootstrap) })
  onTestFinished(() => client.close())
  return { url: await balancer(hosts), hosts, fleet: new Fleet({ client, name }) }
}

/** Sends each request and each upgrade to the next pod. */
function balancer(hosts: readonly string[]): Promise<string> {
  let turn = 0
  const next = (): string => hosts[turn++ % hosts.length] ?? ''
  const server = createServer((incoming, response) => {
    const { method, url: path, headers } = incoming
    const outgoing = request({ host: next(), port, method, path, headers, agent: false }, (answer) => {
      answer.on('error', () => response.destroy()).pipe(response.writeHead(answer.statusCode ?? 502, answer.headers))
    })
    incoming.pipe(outgoing.on('error', () => response.destroy()))
    response.once('close', () => outgoing.destroy())
  })
  server.on('upgrade', ({ method, url, rawHeaders }, socket, head) => {
    const pod = connect(port, next())
    const lines = pairsOf(rawHeaders).map(([field, value]) => `${field}: ${value}\r\n`)
    pod.write(`${method} ${url} HTTP/1.1\r\n${lines.join('')}\r\n`)
    pod.write(head)
    socket.on('error', () => pod.destroy()).pipe(pod)
    pod.on('error', () => socket.destroy()).pipe(socket)
  })
  return listen(server)
}

/** A partition that moves closes its sockets, and the tests' clients do not reconnect. */
async function spread(fleet: Fleet): Promise<void> {
  await eventually(async () =>
    expect((await fleet.members()).map(({ partitions }) => partitions).toSorted()).toEqual([10, 11, 11]),
  )
}

async function moveAway(fleet: Fleet, hosts: readonly string[], room: string): Promise<void> {
  const { owner } = await fleet.describe(room)
  const to = hosts.find((host) => host !== owner)
  await fleet.move(room, { to })
  await eventually(async () => (await fleet.describe(room)).owner === to)
}

async function expectPlainRoute(url: string): Promise<void> {
  const { stdout } = await promisify(execFile)('curl', [
    '-qsS',
    '--noproxy',
    '*',
    '--http2',
    '-d',
    'x',
    `${url}/health`,
  ])
  expect(stdout).toBe('Your other routes')
}

test('a WebSocket is told to reconnect when its room moves, and curl --http2 reaches the other routes', async () => {
  const { url, hosts, fleet } = await deploy('routing.md', '## Serve WebSockets', 'polls')
  await spread(fleet)
  await expectPlainRoute(url)
  const dial = async () => {
    const webSocket = new WebSocket(`${url}/polls/a`)
    const closed = new Promise((resolve) => webSocket.on('close', resolve))
    onTestFinished(() => webSocket.terminate())
    return { webSocket, closed, greeting: String(await once(webSocket, 'message').then(([data]) => data)) }
  }
  const sockets = [await eventually(dial), await dial(), await dial()]
  expect(new Set(sockets.map(({ greeting }) => greeting)).size).toBe(1)
  const voter = await dial()
  const counted = new Promise<void>((resolve) =>
    voter.webSocket.on('message', (data) => {
      if (JSON.parse(String(data)).votes === 1) resolve()
    }),
  )
  voter.webSocket.send('yes')
  await counted
  await moveAway(fleet, hosts, 'a')
  expect(await Promise.all(sockets.map(({ closed }) => closed))).toEqual([1012, 1012, 1012])
  expect(JSON.parse((await eventually(dial)).greeting)).toMatchObject({ votes: 1 })
})

test('clients on any pod get the state when they connect, after each vote, and after a timer', async () => {
  const { url, fleet } = await deploy('routing.md', '## Serve WebSockets', 'polls')
  await spread(fleet)
  const dial = async () => {
    const webSocket = new WebSocket(`${url}/polls/a`)
    onTestFinished(() => webSocket.terminate())
    const states: unknown[] = []
    webSocket.on('message', (data) => states.push(JSON.parse(String(data))))
    await once(webSocket, 'message')
    return { webSocket, states }
  }
  const clients = [await eventually(dial), await eventually(dial), await eventually(dial)]
  expect(clients.map(({ states }) => states[0])).toEqual(Array(3).fill({ votes: 0, isOpen: true }))
  clients[1]?.webSocket.send('yes')
  const closed = { votes: 1, isOpen: false }
  await eventually(() => clients.every(({ states }) => isDeepStrictEqual(states.at(-1), closed)))
  for (const { states } of clients) expect(states).toContainEqual({ votes: 1, isOpen: true })
  expect((await dial()).states).toEqual([closed])
})

test('socket.io clients of each transport hear their own room, also after it has moved', async () => {
  const { url, hosts, fleet } = await deploy('routing.md', '## Serve socket.io', 'chat')
  await expectPlainRoute(url)
  const kinds = [['polling'], ['polling', 'websocket'], ['websocket']]
  const clients = ['a', 'b'].flatMap((room) =>
    [...kinds, ...kinds, ...kinds, ...kinds].map((transports) => {
      const socket: Socket = io(url, { query: { room }, transports, forceNew: true, reconnectionDelay: 100 })
      onTestFinished(() => void socket.disconnect())
      const client = { room, socket, transport: transports.at(-1), heard: [] as string[], connects: 0 }
      socket.on('said', (text: string) => client.heard.push(text)).on('connect', () => client.connects++)
      return client
    }),
  )
  async function talk(connectsOf: (room: string) => number): Promise<void> {
    await eventually(() =>
      clients.every(
        ({ room, socket, transport, connects }) =>
          socket.connected && connects >= connectsOf(room) && socket.io.engine.transport.name === transport,
      ),
    )
    for (const [index, { room, socket }] of clients.entries()) socket.emit('say', `${room}${index}`)
    await eventually(() => clients.every(({ heard }) => heard.length >= clients.length / 2))
    for (const { room, heard } of clients) {
      const said = clients.flatMap((client, index) => (client.room === room ? [`${room}${index}`] : []))
      expect(heard.splice(0).toSorted()).toEqual(said.toSorted())
    }
  }
  await talk(() => 1)
  await moveAway(fleet, hosts, 'a')
  await talk((room) => (room === 'a' ? 2 : 1))
  expect(clients.filter(({ room, connects }) => room === 'b' && connects > 1)).toEqual([])
})
