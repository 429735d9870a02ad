/** A pod as in `examples/kubernetes/fleet.mjs`, on `node:http` and on any build. `POST /NAME` makes a deposit. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type Account, type DurableStage, deposit, exampleLeaseMs, newAccount } from '../durable/accounts.js'
import { Link } from '../link.js'
import { loadFleet, loadLibrary } from '../measure.js'
import { obey } from '../remote.js'

export interface Setup {
  readonly stage: DurableStage
  readonly version: string
  readonly stopMs: number
}

const { stage, version, stopMs }: Setup = JSON.parse(process.argv[2] ?? '')
const { CoordinationClient, gracefulShutdown } = await loadLibrary(stage.library)
const { Fleet } = await loadFleet(stage.library)
const link = new Link(stage.brokers)

const server = createServer({ keepAliveTimeout: 65_000 })
await once(server.listen(0, '127.0.0.1'), 'listening')
const { port } = server.address() as AddressInfo
const client = new CoordinationClient({
  kafka: { brokers: [...stage.brokers] },
  topic: stage.coordinationTopic,
  partitions: 1,
  leaseMs: exampleLeaseMs,
})
const fleet = new Fleet<undefined, Account>({
  client,
  name: stage.fleet,
  address: `http://127.0.0.1:${port}`,
  version,
  placement: 'partition',
  durable: { initial: newAccount, partitions: stage.partitions },
})

async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const name = request.url?.slice(1) ?? ''
  if (await fleet.forward(name, request, response)) return
  response.end(String(await deposit(fleet, stage, name, String(request.headers['idempotency-key']))))
}

server.on('request', (request, response) => void serve(request, response).catch(() => response.writeHead(503).end()))
gracefulShutdown({ client, server, timeoutMs: stopMs })
// The input of the commands would keep the process alive after its shutdown.
process.once('SIGTERM', () => process.stdin.unref())

const commands = {
  /** Resolves with the port. */
  async join(): Promise<number> {
    await fleet.join()
    return port
  },

  limit: (megabits: number): void => link.limit(megabits),

  /** How many partitions each member owns. */
  shares: async (): Promise<readonly number[]> => (await fleet.members()).map(({ owned }) => owned),
}

export type Commands = typeof commands

await obey(commands)
