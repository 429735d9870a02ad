// Starts pods and servers as child processes, which end with this process.
import { spawn, spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'

const running = new Set()
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1))

/** A loopback address for this run alone, where the system has many. Then no other program takes the port of a pod that starts or has died. */
const host = process.platform === 'linux' ? `127.2.${randomInt(256)}.${randomInt(1, 255)}` : '127.0.0.1'

export async function startPod(file, variables) {
  const port = await freePort()
  const path = fileURLToPath(new URL(`../${file}`, import.meta.url))
  const child = start(process.execPath, [path], { ...variables, POD_IP: host, PORT: port })
  child.stdout.pipe(process.stdout)
  return {
    address: `http://${host}:${port}`,
    signal: (signal) => child.kill(signal),
    async end(signal) {
      child.off('exit', giveUp).kill(signal)
      await once(child, 'exit')
    },
  }
}

export async function startDevBroker() {
  const cli = fileURLToPath(new URL('./cli/main.js', import.meta.resolve('mandate')))
  const [, brokers] = await lineOf(start(process.execPath, [cli, 'dev-broker', '--port', '0']), /^KAFKA_BROKERS=(.+)/)
  return brokers
}

export function hasRedis() {
  return spawnSync('redis-server', ['--version']).status === 0
}

export async function startRedis() {
  const port = await freePort()
  await lineOf(start('redis-server', ['--bind', host, '--port', String(port), '--save', '']), /Ready to accept/)
  return `redis://${host}:${port}`
}

function start(command, words, variables = {}) {
  const child = spawn(command, words, { env: { ...process.env, ...variables }, stdio: ['ignore', 'pipe', 'inherit'] })
  running.add(child)
  return child.on('exit', () => running.delete(child)).on('exit', giveUp)
}

function giveUp(code, signal) {
  console.error(`${this.spawnargs.join(' ')} has ended by itself, with ${signal ?? code}`)
  process.exit(1)
}

function lineOf(child, pattern) {
  return new Promise((resolve) => {
    createInterface({ input: child.stdout }).on('line', (line) => pattern.test(line) && resolve(pattern.exec(line)))
  })
}

const givenPorts = new Set()

async function freePort() {
  const server = createServer().listen(0, host)
  await once(server, 'listening')
  const { port } = server.address()
  await once(server.close(), 'close')
  if (givenPorts.has(port)) return await freePort()
  givenPorts.add(port)
  return port
}
