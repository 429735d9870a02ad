/**
 * A member whose entities use real CPU time. `POST /ENTITY` with a `Job` as its body responds with the owner's name. The
 * entity `ticking` works on an interval that its `start` sets.
 */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { type Runtime, systemRuntime } from '../../../src/base/runtime.js'
import { Fleet } from '../../../src/fleet/index.js'
import { tickMs } from '../../../src/fleet/placement/saturation.js'
import { CoordinationClient } from '../../../src/index.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { ownLoopback } from '../../support/own-loopback.js'
import { compute, type Job, type WorkingPodTask } from '../balance/work.js'

const task: WorkingPodTask = JSON.parse(process.argv[2] ?? '')
const server = createServer((request, response) => {
  serve(request, response).catch((error: unknown) => response.writeHead(500).end(String(error)))
})
server.keepAliveTimeout = 0
const host = ownLoopback()
await once(server.listen(0, host), 'listening')
const address = `http://${host}:${(server.address() as AddressInfo).port}`
const runtime: Runtime = {
  ...systemRuntime,
  setTimer: (ms, callback) => systemRuntime.setTimer(ms === tickMs ? task.tickMs : ms, callback),
}
const kafka = kafkaAt(task.brokers)
const client = new CoordinationClient({ kafka, memberId: task.memberId, leaseMs: 120_000, runtime })
const fleet = new Fleet({
  client,
  name: task.name,
  address,
  placement: 'here',
  idleMs: 3_600_000,
  start: ({ name }) => {
    console.log(JSON.stringify({ event: 'started', name }))
    return name === 'ticking' ? setInterval(() => compute(20), 1) : undefined
  },
  finish: ({ state }) => clearInterval(state),
})

async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const name = request.url?.slice(1) ?? ''
  if (await fleet.forward(name, request, response)) return
  const { waitMs, cpuMs } = (await json(request)) as Job
  await using _ = await fleet.open(name)
  if (waitMs > 0) await delay(waitMs)
  compute(cpuMs)
  if (waitMs > 0) await delay(waitMs)
  response.end(task.memberId)
}

process.stdin.resume().once('end', () => process.exit())
await fleet.join()
console.log(JSON.stringify({ event: 'listening', address }))
