/** The callers of `call-remote`: that of a definition, and those of what users would take in its place. */
import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { Registry } from 'prom-client'
import type { EntityDefinition } from '../../../src/entities/index.js'
import { freePorts } from '../../../test/support/free-ports.js'
import { missingServer, postgresql, redis, type ServerKind, startServer } from '../../../test/support/servers.js'
import { defaultStage, memberClientOn } from '../durable/accounts.js'
import { type Bench, loadEntities, loadMetrics } from '../measure.js'
import type { Remote } from '../remote.js'
import { missingPackages, requireRival } from '../rivals/packages.js'
import type { Commands } from './owner.js'

export interface Way {
  readonly name: string
  readonly isMandate?: true
  missing?(): string | undefined
  /** Resolves with the function that deposits 1, and returns the balance. Servers end with this process. */
  connect(bench: Bench, owner: Remote<Commands>, accounts: number): Promise<(account: string) => Promise<unknown>>
}

type Accounts = EntityDefinition<object, { deposit(state: object, amount: number): number }, object>

const agent = new Agent({ keepAlive: true })

function post(url: string, body: string): Promise<unknown> {
  const headers = { 'content-type': 'application/json', 'idempotency-key': randomUUID() }
  return new Promise((resolve, reject) => {
    request(url, { method: 'POST', agent, headers }, (response) => {
      let text = ''
      response
        .on('data', (chunk) => (text += chunk))
        .on('end', () => (Number(response.statusCode) < 300 ? resolve(JSON.parse(text)) : reject(new Error(text))))
    })
      .on('error', reject)
      .end(body)
  })
}

function restate([adminPort, nodePort]: readonly number[]): ServerKind {
  const program = `@restatedev/restate-server-${process.platform}-${process.arch}/bin/restate-server`
  return {
    name: 'Restate',
    debianPackage: 'none',
    find: () => requireRival.resolve(program),
    prepare(port, folder) {
      const at = (one: number | undefined): string => `bind-address = "127.0.0.1:${one}"`
      const lines = [
        'disable-telemetry = true',
        'listen-mode = "tcp"',
        'advertised-host = "127.0.0.1"',
        at(nodePort),
        '[admin]',
        at(adminPort),
        '[ingress]',
        at(port),
      ]
      writeFileSync(join(folder, 'restate.toml'), lines.join('\n'))
      return ['--config-file', 'restate.toml', '--log-filter', 'warn,restate_ingress_http::server=info']
    },
    readyLine: /Ingress HTTP listening/,
    endSignal: 'SIGKILL',
  }
}

const mandate: Way = {
  name: 'mandate',
  isMandate: true,
  async connect(bench, owner) {
    const [stage, secret] = [await defaultStage(bench, 'partition'), randomUUID()]
    await owner.ask('mandate', stage, secret)
    const [client, { connect }, { collectMetrics }] = await Promise.all([
      memberClientOn(stage),
      loadEntities(stage.library),
      loadMetrics(stage.library),
    ])
    collectMetrics({ client, registry: new Registry() })
    const accounts = connect<Accounts>({ client, name: stage.fleet, secret })
    return (account) => accounts.get(account).deposit(1)
  },
}

export const ways: readonly Way[] = [
  mandate,
  { ...mandate, name: 'the same build again' },
  {
    name: 'a PostgreSQL function behind HTTP',
    missing: () => missingServer(postgresql),
    async connect(_bench, owner, accounts) {
      const url = await owner.ask('postgresql', accounts)
      return (account) => post(`${url}/${account}`, '1')
    },
  },
  {
    name: 'BullMQ',
    missing: () => missingServer(redis) ?? missingPackages(),
    async connect(_bench, owner) {
      const connection = { host: '127.0.0.1', port: Number((await startServer(redis)).address.split(':')[1]) }
      const { Queue, QueueEvents } = requireRival('bullmq')
      const [queue, events] = [
        new Queue('deposits', { connection }).setMaxListeners(0),
        new QueueEvents('deposits', { connection }),
      ]
      await Promise.all([owner.ask('bullmq', connection.port), events.waitUntilReady()])
      return async (account) => (await queue.add(account, 1, { jobId: randomUUID() })).waitUntilFinished(events)
    },
  },
  {
    name: 'Restate',
    missing: missingPackages,
    async connect(_bench, owner) {
      const [uri, ports] = [await owner.ask('restate'), await freePorts(2)]
      const { address } = await startServer(restate(ports))
      const deposit = (account: string) => post(`http://${address}/accounts/${account}/deposit`, '1')
      // The server listens before its partitions have leaders.
      for (let left = 60; ; await setTimeout(500)) {
        try {
          await post(`http://127.0.0.1:${ports[0]}/deployments`, JSON.stringify({ uri }))
          await deposit('first')
          return deposit
        } catch (error) {
          if (--left === 0) throw error
        }
      }
    },
  },
]
