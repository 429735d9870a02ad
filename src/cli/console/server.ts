/**
 * Starts and ends the HTTP server of the console, which shows who leads and changes nothing.
 *
 * It has no log-in, so it listens on the loopback by default, and `host-check.ts` keeps other web sites from reading
 * it. The caller made the client and closes it.
 */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { addressOf } from '../../base/broker-list.js'
import { coordinationError, thrownMessage } from '../../base/errors.js'
import { linkedSignal, whenAborted } from '../../base/linked-signal.js'
import { type Runtime, systemRuntime, waitAtMost } from '../../base/runtime.js'
import { EventStreams } from './event-streams.js'
import { FleetRegistry } from './fleet-registry.js'
import { cachedHistories } from './histories.js'
import { hostName } from './host-check.js'
import { jobRuns } from './job-runs.js'
import { ConsoleObserver } from './observer.js'
import { pageFiles } from './page-files.js'
import { recentTerms } from './recent-terms.js'
import { roleJson } from './role-json.js'
import { RoleRegistry } from './role-registry.js'
import { type RouteServices, requestHandler } from './routes.js'
import type { ConsoleSource } from './source.js'
import { termsByRole } from './term-log.js'

export interface ConsoleOptions extends ConsoleSource {
  /** Shown on each page, so it must hold no credential. */
  readonly clusterName?: string
  /** The flags that each command on a page gets, such as `--brokers` and its value. They must hold no credential. */
  readonly clusterWords?: readonly string[]
  /** Name or address to listen on, such as `127.0.0.1`. */
  readonly host: string
  /** 0 takes a free port. */
  readonly port: number
  /** Names beside `host` under which browsers call the console, such as that of a proxy in front of it. */
  readonly allowedHosts?: readonly string[]
  /** Ends the console. */
  readonly signal: AbortSignal
  /** Default the clock and timers of the system. */
  readonly runtime?: Runtime
}

export interface RunningConsole {
  readonly url: string
  /** Resolves when the console has ended, by its signal or because the client was closed. */
  readonly closed: Promise<void>
  /** Drops all that is known, and reads from `source` instead. Open pages stay open, and the old client may close. */
  switchTo(source: ConsoleSource): void
}

/**
 * Starts the server, and resolves when it accepts requests.
 *
 * @throws `CONFIG` if it cannot listen on that host and port; the reason of the signal.
 */
export async function startConsole(options: ConsoleOptions): Promise<RunningConsole> {
  const { host, port, allowedHosts = [], runtime = systemRuntime } = options
  options.signal.throwIfAborted()
  const own = new AbortController()
  const { signal, unlink } = linkedSignal([options.signal, own.signal])
  const streams = new EventStreams(
    {
      beginning: { clusterWords: options.clusterWords ?? [] },
      roles: () => current.registry.roles(),
      role: (role) => current.roleJson(role),
      cluster: () => current.fleets.withUnserved({ ...current.observer.cluster, name: options.clusterName }),
    },
    runtime,
  )
  /** The open pages, each with the function that tells the current observer of its end. */
  const pages = new Set<{ closed: () => void }>()
  const shared: SharedServices = {
    allowedHosts: [host, ...allowedHosts].flatMap((name) => hostName(name) ?? []),
    streams,
    files: pageFiles(),
    pageOpened() {
      const page = { closed: current.observer.pageOpened() }
      pages.add(page)
      return () => {
        pages.delete(page)
        page.closed()
      }
    },
  }
  let current = observationOf(options, shared, runtime)
  const server = createServer((request, response) => void catchAs500(current.respond(request, response), response))
  server.maxConnections = maxConnections
  const listening = await listen(server, host, port).catch((error: unknown) => {
    unlink()
    throw error
  })

  const end = async (): Promise<void> => {
    own.abort(new Error('the console has ended'))
    current.stop()
    unlink()
    streams.close()
    await new Promise<void>((resolve) => {
      server.close(() => resolve())
      server.closeIdleConnections()
      // Requests that still wait for Kafka are cut off after a short grace.
      const late = runtime.setTimer(closeGraceMs, () => server.closeAllConnections())
      server.once('close', () => late.cancel())
    })
  }
  const ended = new Promise<void>((resolve) => {
    if (signal.aborted) resolve()
    else whenAborted(signal, resolve)
  })
  const run = (observation: Observation): void => {
    // The observation of a client that was closed ends by itself.
    void observation.run().then(() => observation === current && own.abort(new Error('the client is closed')))
  }
  run(current)

  function switchTo(source: ConsoleSource): void {
    if (signal.aborted) return
    const old = current
    current = observationOf(source, shared, runtime)
    old.stop()
    for (const role of old.registry.roles()) streams.changed(role)
    streams.clusterChanged()
    for (const page of pages) page.closed = current.observer.pageOpened()
    run(current)
  }

  return { url: `http://${addressOf({ host, port: listening })}/`, closed: ended.then(end), switchTo }
}

type SharedServices = Pick<RouteServices, 'allowedHosts' | 'streams' | 'files' | 'pageOpened'>

/** All that the console knows through one client. */
interface Observation extends Pick<RouteServices, 'registry' | 'fleets' | 'observer' | 'roleJson'> {
  respond(request: IncomingMessage, response: ServerResponse): Promise<void>
  /** Observes until `stop` is called or the client is closed. */
  run(): Promise<void>
  stop(): void
}

function observationOf(source: ConsoleSource, shared: SharedServices, runtime: Runtime): Observation {
  const { client, fleetOf, durableFleets } = source
  const { streams } = shared
  const stopped = new AbortController()
  const { signal } = stopped
  const registry = new RoleRegistry(runtime, (role) => streams.changed(role))
  const fleets = new FleetRegistry(fleetOf, (role) => streams.changed(role), {
    durableFleets,
    runtime,
    unservedChanged: () => streams.clusterChanged(),
  })
  const observer = new ConsoleObserver(client, registry, fleets, {
    runtime,
    signal,
    clusterChanged: () => streams.clusterChanged(),
  })
  const recent = recentTerms(registry, source.termLog ?? termsByRole(client), runtime, signal)
  const jobs = jobRuns(source, registry, runtime, signal)
  const readDetails = () =>
    Promise.all([recent.refresh(registry.statuses().filter((status) => !fleets.placeOf(status))), jobs.refresh()])
  const jsonOf = (role: string): object => roleJson(role, registry.view(role), fleets, runtime.monotonicNow())
  const parts = { registry, fleets, observer, roleJson: jsonOf }
  return {
    ...parts,
    respond: requestHandler({
      ...shared,
      ...parts,
      client,
      historyOf: cachedHistories(client, runtime, signal),
      recent,
      jobs,
      readDetails: () => waitAtMost(runtime, longestDetailsMs, readDetails()),
      runsOf: source.runsOf ?? (async () => ({ runs: [] })),
      startedAt: runtime.wallNow(),
    }),
    run: () => observer.run(() => void readDetails()),
    stop: () => stopped.abort(new Error('the console has stopped reading from this client')),
  }
}

const longestDetailsMs = 1_000
const closeGraceMs = 500
/** Four for each of the 50 pages that may be open. Node closes further connections at once. */
const maxConnections = 200

/** Turns an exception into a response with status 500, so that it does not end the console. */
async function catchAs500(responding: Promise<void>, response: ServerResponse<IncomingMessage>): Promise<void> {
  try {
    await responding
  } catch {
    if (!response.headersSent) response.writeHead(500)
    response.end()
  }
}

async function listen(server: Server, host: string, port: number): Promise<number> {
  if (!Number.isInteger(port) || port < 0 || port > 65_535) {
    const message = `port is ${port}, but must be a whole number from 0 to 65535; 0 picks a free port`
    throw coordinationError('CONFIG', message, { option: 'port' })
  }
  // With an empty host Node would listen on every address.
  if (host === '')
    throw coordinationError('CONFIG', "host is '', but must be an address or a name, such as 127.0.0.1", {
      option: 'host',
    })
  try {
    await once(server.listen(port, host), 'listening')
  } catch (error) {
    const reason = thrownMessage(error)
    const message = `The console cannot listen on ${host}, port ${port}: ${reason}. Choose another port, or 0 for a free one, and check that the host is an address of this machine`
    throw coordinationError('CONFIG', message, { option: 'port' }, { cause: error })
  }
  const address = server.address()
  if (address === null || typeof address === 'string') throw new Error('a listening server has no port')
  return address.port
}
