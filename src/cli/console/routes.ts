/**
 * Serves the HTTP requests of the console: the page's files, roles and fleets as JSON, the event stream, and health.
 *
 * The routes accept only GET and HEAD. Every response has headers that keep the name of a role from running as a
 * script, and other sites from framing or caching the page.
 */

import type { IncomingMessage, ServerResponse } from 'node:http'
import { isCoordinationError } from '../../base/errors.js'
import { methodIn } from '../../format/fleet/method-body.js'
import { isForgetMember } from '../forget-member.js'
import { versioned } from '../output/results.js'
import type { ReadableRuns } from '../readable-runs.js'
import type { EventStreams } from './event-streams.js'
import type { FleetRegistry, ObservedFleet } from './fleet-registry.js'
import { type HistoryOf, timelineOf } from './histories.js'
import { hostName, mayCall } from './host-check.js'
import type { JobRuns } from './job-runs.js'
import type { ConsoleClient, ConsoleObserver } from './observer.js'
import type { PageFile } from './page-files.js'
import { problemText } from './problem-text.js'
import type { RecentTerms } from './recent-terms.js'
import type { RoleRegistry } from './role-registry.js'
import { runsJson } from './runs-json.js'

export interface RouteServices {
  readonly client: ConsoleClient
  /** Names under which the console may be called, in lower case. */
  readonly allowedHosts: readonly string[]
  readonly registry: RoleRegistry
  readonly fleets: FleetRegistry
  readonly roleJson: (role: string) => object
  readonly observer: ConsoleObserver
  readonly streams: EventStreams
  /** A page is open until the returned function is called. */
  readonly pageOpened: () => () => void
  readonly historyOf: HistoryOf
  readonly recent: RecentTerms
  readonly jobs: JobRuns
  /** Counts the terms and reads the runs of all roles, but does not wait long for that. */
  readonly readDetails: () => Promise<unknown>
  readonly runsOf: (role: string) => Promise<ReadableRuns>
  readonly files: ReadonlyMap<string, PageFile>
  /** Ms since 1970. */
  readonly startedAt: number
}

const safety = {
  'content-security-policy':
    "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; object-src 'none'",
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-store',
} as const

const json = 'application/json; charset=utf-8'
const eventStream = 'text/event-stream'
const oneRole = '/api/roles/'

type FleetRoute = (fleet: ObservedFleet, query: URLSearchParams, signal: AbortSignal) => Promise<object>

/** The JSON of a fleet, by path. Names stand in the query, because browsers remove `.` and `..` from a path. */
const fleetRoutes: ReadonlyMap<string, FleetRoute> = new Map<string, FleetRoute>([
  ['/api/fleet/members', async (fleet, _, signal) => ({ members: await fleet.members({ signal }) })],
  [
    '/api/fleet/entities',
    (fleet, query, signal) => {
      const { owner, contains, after } = Object.fromEntries(query)
      return fleet.entities({ owner, contains, after, signal })
    },
  ],
  ['/api/fleet/entity', (fleet, query, signal) => fleet.describe(query.get('entity') ?? '', { signal })],
  [
    '/api/fleet/history',
    async (fleet, query, signal) => ({ owners: await fleet.history(query.get('entity') ?? '', { signal }) }),
  ],
  [
    '/api/fleet/messages',
    async (fleet, query, signal) => {
      const { total, messages } = await fleet.messages(query.get('entity') ?? '', { signal })
      // The console has no authentication, so it gives no body away.
      return {
        total,
        messages: messages.map(({ id, dueAt, sender, body, error, reason, held }) => ({
          ...{ id, dueAt, sender, method: methodIn(body) },
          ...{ error, reason, held },
        })),
      }
    },
  ],
])

export function requestHandler(
  services: RouteServices,
): (request: IncomingMessage, response: ServerResponse) => Promise<void> {
  const { client, allowedHosts, registry, fleets, roleJson, observer, streams, historyOf, files, startedAt } = services

  async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    for (const [name, value] of Object.entries(safety)) response.setHeader(name, value)
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      response.setHeader('allow', 'GET, HEAD')
      return refuse(response, 405, 'the console is read-only; use the command line to change anything')
    }
    // `URL` would resolve a role named `..` as a step upwards.
    const [path = '', ...behind] = (request.url ?? '').split('?')
    const { host } = request.headers
    if (!mayCall(host, allowedHosts)) {
      // Load balancers probe under any name. A stranger learns no more than whether the console works.
      if (path === '/healthz') return respondWithHealth(response, {})
      const name = JSON.stringify(hostName(host ?? '') ?? host)
      const why = `the console does not accept requests for the host ${name}; allow it with --allow-host`
      return refuse(response, 421, why)
    }
    // Question marks behind the first one belong to the query.
    const query = behind.join('?')
    const file = files.get(path)
    if (file !== undefined) return send(response, 200, file.contentType, file.body)
    if (path === '/healthz') {
      // The response does not wait for the cluster. This request starts a refresh, and the next probe gets its result.
      void observer.refreshed()
      return respondWithHealth(response, { ...client.health().toJSON(), cluster: observer.cluster })
    }
    if (path === '/api/runs') return await respondWithRuns(response, new URLSearchParams(query).get('role'))
    if (path === '/api/events') return streamEvents(request, response)
    if (path === '/api/roles' || path.startsWith(oneRole)) {
      const role = roleIn(path, query)
      if (role === 'malformed') return refuse(response, 400, 'the role is not percent-encoded UTF-8; write % as %25')
      return role === undefined ? await respondWithRoles(response) : await respondWithRole(response, role)
    }
    const fleetRoute = fleetRoutes.get(path)
    if (fleetRoute !== undefined) return await respondWithFleet(response, fleetRoute, new URLSearchParams(query))
    return refuse(response, 404, 'there is nothing at this path; try / or /api/roles')
  }

  async function respondWithFleet(response: ServerResponse, ask: FleetRoute, query: URLSearchParams): Promise<void> {
    const name = query.get('fleet') ?? ''
    const gone = new AbortController()
    response.once('close', () => gone.abort())
    try {
      // The list of roles shows which fleets exist, and which members are late.
      await observer.refreshed()
      const fleet = fleets.known(name)
      const unknown = `the console knows no fleet ${JSON.stringify(name)}; check the name and the console's --topic`
      const { state, problem } = observer.cluster
      if (fleet === undefined && state === 'away') return refuse(response, 503, `Kafka is unreachable: ${problem}`)
      if (fleet === undefined) return refuse(response, 404, unknown)
      const unserved = fleets.unserved.includes(name) && { isUnserved: true }
      send(response, 200, json, textOf({ fleet: name, ...unserved, ...(await ask(fleet, query, gone.signal)) }))
    } catch (error) {
      if (!isCoordinationError(error)) throw error
      refuse(response, error.code === 'CONFIG' ? 400 : 503, problemText(error.message))
    }
  }

  function respondWithHealth(response: ServerResponse, details: object): void {
    const { isHealthy } = client.health()
    send(response, isHealthy ? 200 : 503, json, textOf({ isHealthy, ...details }))
  }

  async function respondWithRoles(response: ServerResponse): Promise<void> {
    await observer.refreshed()
    if (observer.cluster.state === 'reachable') await services.readDetails()
    const roles = [...registry.roles()].sort().map(roleJson)
    send(response, 200, json, textOf(fleets.withUnserved({ startedAt, cluster: observer.cluster, roles })))
  }

  async function respondWithRole(response: ServerResponse, role: string): Promise<void> {
    if (registry.view(role) === undefined) await observer.refreshed()
    // Neither a list nor a new watch has a role that all its members have left.
    const isUnlisted = registry.view(role) === undefined && observer.cluster.state === 'reachable'
    const found = isUnlisted ? await historyOf(role, registry.dropped) : undefined
    const last = found?.problem === undefined ? found?.terms.at(-1) : undefined
    if (last !== undefined && !isForgetMember(last.holder)) {
      const status = await client.describe(role)
      if (registry.view(role) === undefined) registry.putWatched(status)
    }
    if (registry.view(role) === undefined)
      return refuse(response, 404, `the console knows no role ${JSON.stringify(role)}; see /api/roles for the names`)
    const [read] = await Promise.all([found ?? historyOf(role, registry.view(role)?.changedAt), observer.refreshed()])
    services.recent.take(role, read)
    const terms = timelineOf(registry.withEarlierTerms(role, read.terms), registry.terms(role))
    const history = { startedAt, ...read, terms }
    send(response, 200, json, textOf({ ...roleJson(role), cluster: observer.cluster, history }))
  }

  async function respondWithRuns(response: ServerResponse, role: string | null): Promise<void> {
    if (role === null) return refuse(response, 400, 'name the role, as in /api/runs?role=nightly-report')
    const { state, problem: outage } = observer.cluster
    // A reading would hold the response up until its timeout.
    if (state === 'away') void observer.refreshed()
    const { runs, problem } = state === 'away' ? { runs: [], problem: outage } : await services.runsOf(role)
    const known = runsJson(problem === undefined ? runs : services.jobs.known(role), registry.view(role)?.status)
    send(
      response,
      200,
      json,
      textOf({ role, ...known, ...(problem !== undefined && { problem: problemText(problem) }) }),
    )
  }

  function streamEvents(request: IncomingMessage, response: ServerResponse): void {
    if (streams.isFull) refuse(response, 503, 'too many console pages are open; close one')
    else if (request.method === 'HEAD') send(response, 200, eventStream, '')
    else {
      response.writeHead(200, { 'content-type': eventStream })
      streams.open(response, services.pageOpened())
    }
  }

  return respond
}

function textOf(document: object): string {
  return `${JSON.stringify(versioned(document))}\n`
}

function refuse(response: ServerResponse, status: number, error: string): void {
  send(response, status, json, textOf({ error }))
}

function send(response: ServerResponse, status: number, contentType: string, body: string | Buffer): void {
  response.writeHead(status, { 'content-type': contentType, 'content-length': Buffer.byteLength(body) })
  response.end(body)
}

/** The role in the path, or in `?role=`. Browsers remove a role named `.` or `..` from a path, but not from a query. */
function roleIn(path: string, query: string): string | undefined | 'malformed' {
  const encoded = path.startsWith(oneRole) ? path.slice(oneRole.length) : /(?:^|&)role=([^&]*)/.exec(query)?.[1]
  if (encoded === undefined) return undefined
  try {
    return decodeURIComponent(encoded)
  } catch {
    return 'malformed'
  }
}
