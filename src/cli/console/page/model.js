/**
 * Keeps the roles and the state of the cluster up to date from the console's event stream, and reconnects when the
 * stream breaks.
 *
 * A hidden page has no stream: browsers allow six connections to a host, and each stream keeps one, so a seventh page
 * would stay blank.
 *
 * It changes no element of the page. Its listener does that.
 */
import { setClusterWords } from './commands.js'
import { wordingOf } from './findings.js'

/**
 * @typedef {{ readonly code: string, readonly severity: 'error' | 'warning' | 'info' }} Finding
 * @typedef {{
 *   readonly entity: string,
 *   readonly id: string,
 *   readonly method?: string,
 *   readonly attempts: number,
 *   readonly reason?: string,
 *   readonly error: string,
 * }} StuckMessage
 * @typedef {{ readonly entity: string, readonly due: number }} PausedEntity
 * @typedef {{
 *   readonly pending: number,
 *   readonly overdueMs: number,
 *   readonly stuck: number,
 *   readonly stopped: number,
 *   readonly paused?: number,
 *   readonly pausedEntities?: readonly PausedEntity[],
 *   readonly stuckMessages: readonly StuckMessage[],
 * }} Messages
 * @typedef {{
 *   readonly memberId: string,
 *   readonly state: string,
 *   readonly owned: number,
 *   readonly weight: number,
 *   readonly address?: string,
 *   readonly version?: string,
 *   readonly shape?: number,
 *   readonly location?: string,
 *   readonly heardAt?: number,
 *   readonly load: number,
 *   readonly isStranded: boolean,
 *   readonly hottest?: string,
 *   readonly blocked?: string,
 *   readonly isSaturated: boolean,
 *   readonly bytesPerSecond: number,
 *   readonly unserved?: string,
 *   readonly partitions?: number,
 *   readonly isBarred?: true,
 *   readonly silentMs?: number,
 *   readonly isLate: boolean,
 *   readonly isStale?: boolean,
 *   readonly messages?: Messages,
 * }} Member The page sets `isStale` while it gets no news of the member.
 * @typedef {{
 *   readonly role: string,
 *   readonly state: string,
 *   readonly holder?: string,
 *   readonly token?: string,
 *   readonly term?: string,
 *   readonly termExact: boolean,
 *   readonly beganAt?: string,
 *   readonly authority: string,
 *   readonly coordinatorToken?: string,
 *   readonly lease?: { readonly grantedAt: string, readonly deadline: string, readonly expiresInMs?: number },
 *   readonly roster: readonly { readonly memberId: string, readonly rank: number, readonly isUnconfirmed?: true }[],
 *   readonly observedAt: number,
 *   readonly changedAt?: number,
 *   readonly findings: readonly Finding[],
 *   readonly fleet?: string,
 *   readonly member?: Member,
 *   readonly recentTerms?: number,
 * }} RoleStatus
 * @typedef {{
 *   readonly status: RoleStatus,
 *   readonly receivedAt: number,
 * }} Known `receivedAt` is in ms of `performance.now()`.
 * @typedef {{
 *   readonly state: 'starting' | 'reachable' | 'away' | 'no-topic',
 *   readonly heardAt: number,
 *   readonly problem?: string,
 *   readonly unservedFleets?: readonly string[],
 *   readonly name?: string,
 * }} Cluster
 * @typedef {{ readonly role: string, readonly isGone: true }} Gone
 */

/** The console sends a heartbeat every 10 s. */
const longestSilenceMs = 30_000
const openAgainMs = 5_000
/** Renewals are listed every 2 s, so the countdown of a shorter lease would run low while its holder is well. */
const shortestCountedLeaseMs = 12_000
/** A rolling deploy begins at most one term for each replica. */
const maxCalmTerms = 10

export class Model {
  /** @type {Map<string, Known>} */
  roles = new Map()
  /** @type {Cluster | undefined} */
  cluster = undefined
  /**
   * When the stream was lost, in ms since 1970.
   * @type {number | undefined}
   */
  lostAt = undefined
  /** Whether every role has been received once. */
  isComplete = false
  /** Whether `roles` has every role that exists. */
  get isSettled() {
    return this.isComplete && this.cluster?.state === 'reachable'
  }
  /** Whether no news can come, because the console or Kafka is unreachable. */
  get isCutOff() {
    return this.lostAt !== undefined || this.cluster?.state === 'away'
  }
  /**
   * The role for people. While no news can come, nobody can say that its lease is live or its token the newest.
   * @param {string} role
   * @returns {Known | undefined}
   */
  shown(role) {
    const known = this.roles.get(role)
    if (known === undefined || !this.isCutOff) return known
    const { lease, roster } = known.status
    const status = {
      ...known.status,
      ...(lease && { lease: { grantedAt: lease.grantedAt, deadline: lease.deadline } }),
      state: 'unknown',
      authority: 'unknown',
      roster: roster.map((member) => ({ ...member, isUnconfirmed: /** @type {const} */ (true) })),
    }
    return { ...known, status }
  }
  /**
   * Up to when the status is known to be true, in ms since 1970; undefined while it is kept up to date.
   * @param {RoleStatus} status
   */
  staleSince({ state, observedAt }) {
    if (this.cluster?.problem !== undefined) return Math.max(this.cluster.heardAt, observedAt)
    return state === 'unknown' ? observedAt : this.lostAt
  }
  /** @type {{ changed(roles: readonly string[]): void, connectionChanged(): void }} */
  #listener
  /**
   * The roles received on this stream; undefined when all have been received.
   * @type {Set<string> | undefined}
   */
  #received = undefined
  #heardAt = 0
  /** @type {EventSource | undefined} */
  #stream = undefined

  /** @param {{ changed(roles: readonly string[]): void, connectionChanged(): void }} listener */
  constructor(listener) {
    this.#listener = listener
  }

  open() {
    this.#connectWhileVisible()
    document.addEventListener('visibilitychange', () => this.#connectWhileVisible())
    setInterval(() => this.#check(), 1_000)
  }

  /** Connects while the page can be seen. */
  #connectWhileVisible() {
    if (!document.hidden) {
      if (this.#stream === undefined) this.#connect()
      return
    }
    this.#stream?.close()
    this.#stream = undefined
    // What is known ages meanwhile, so it must not be shown as live when the page is seen again.
    this.cluster = undefined
    this.#listener.connectionChanged()
  }

  #connect() {
    const stream = new EventSource('/api/events')
    this.#stream = stream
    this.#heardAt = performance.now()
    /**
     * @param {string} name
     * @param {(data: any) => void} take
     */
    const on = (name, take) => {
      stream.addEventListener(name, (event) => {
        this.#heardAt = performance.now()
        take(JSON.parse(event.data))
      })
    }
    on('begin', ({ clusterWords }) => {
      setClusterWords(clusterWords)
      this.#received = new Set()
      this.lostAt = undefined
      this.#listener.connectionChanged()
    })
    on('roles', ({ roles }) => this.#take(roles))
    on('complete', () => this.#complete())
    on('cluster', (cluster) => {
      this.cluster = cluster
      this.#listener.connectionChanged()
    })
    on('heartbeat', () => undefined)
    on('end', () => this.#lost())
    stream.addEventListener('error', () => this.#lost())
  }

  /** @param {readonly (RoleStatus | Gone)[]} statuses */
  #take(statuses) {
    const receivedAt = performance.now()
    for (const status of statuses) {
      this.#received?.add(status.role)
      if ('isGone' in status) this.roles.delete(status.role)
      else this.roles.set(status.role, { status, receivedAt })
    }
    this.#listener.changed(statuses.map(({ role }) => role))
  }

  /** Removes the roles of an earlier stream that this stream did not send: they are gone. */
  #complete() {
    const received = this.#received
    this.#received = undefined
    this.isComplete = true
    const gone = [...this.roles.keys()].filter((role) => received?.has(role) === false)
    for (const role of gone) this.roles.delete(role)
    this.#listener.changed(gone)
    this.#listener.connectionChanged()
  }

  #lost() {
    this.lostAt ??= Date.now()
    this.#listener.connectionChanged()
  }

  /** Reconnects where the browser does not: after a response with an error status, and when a connection is silent. */
  #check() {
    if (this.#stream === undefined) return
    const silentMs = performance.now() - this.#heardAt
    const isGivenUp = this.#stream.readyState === EventSource.CLOSED && silentMs > openAgainMs
    if (!isGivenUp && silentMs <= longestSilenceMs) return
    this.#lost()
    this.#stream.close()
    this.#connect()
  }
}

/**
 * How long the lease still lasts, in ms; undefined if there is no lease, or if its age is not known.
 * @param {Known} known
 */
export function leaseLeft({ status, receivedAt }) {
  const left = status.lease?.expiresInMs
  if (left === undefined) return undefined
  const isCounted = status.state !== 'held' || leaseLength(status) >= shortestCountedLeaseMs
  return isCounted ? Math.max(0, left - (performance.now() - receivedAt)) : left
}

/**
 * The state for people: a live lease whose token the broker refuses has no leader, and a failing job is not well.
 * @param {RoleStatus} status
 */
export function shownState({ state, authority, findings }) {
  if (state !== 'held' && state !== 'unproven') return state
  if (authority === 'superseded') return 'fenced'
  return findings.map(({ code }) => wordingOf(code).jobState).find(Boolean) ?? state
}

/**
 * When the role last changed, in ms since 1970. The console may see a term long after its start, as after an outage.
 * @param {RoleStatus} status
 */
export function lastChange({ state, beganAt, changedAt }) {
  return (state === 'held' || state === 'unproven') && beganAt !== undefined ? Number(beganAt) : changedAt
}

/** @param {RoleStatus} status */
export function hasUnconfirmedStandbys({ roster }) {
  return roster.some(({ isUnconfirmed }) => isUnconfirmed)
}

/** @param {RoleStatus} status */
export function hasManyTerms({ recentTerms = 0 }) {
  return recentTerms > maxCalmTerms
}

/**
 * The role's findings, with the page's own warning of many terms.
 * @param {RoleStatus} status
 * @returns {readonly Finding[]}
 */
export function allFindings(status) {
  return hasManyTerms(status) ? [{ code: 'many-terms', severity: 'warning' }, ...status.findings] : status.findings
}

/**
 * The findings for banners, worst first. Those of a job are always among them. An error hides the others, because they
 * are its effects or describe a past leader.
 * @param {RoleStatus} status
 * @returns {readonly Finding[]}
 */
export function shownFindings(status) {
  const error = status.findings.find(({ severity }) => severity === 'error')
  // `forget` removes only a role that nobody leads, so only that banner has its command.
  const isUnled = status.state === 'vacant' && status.roster.length === 0
  return allFindings(status)
    .filter((one) => error === undefined || one === error || wordingOf(one.code).isOfJob)
    .map((one) => (isUnled && wordingOf(one.code).jobState === 'failing' ? { ...one, code: 'job-unled' } : one))
    .sort((a, b) => rankOf(a) - rankOf(b))
}

/**
 * Errors come first. A job that does not run as scheduled comes before a warning of what may happen.
 * @param {Finding} finding
 */
export function rankOf({ code, severity }) {
  if (severity === 'error') return 0
  if (wordingOf(code).isOfJob) return 1
  return severity === 'warning' ? 2 : 3
}

/**
 * The whole length of the lease, in ms.
 * @param {RoleStatus} status
 */
export function leaseLength({ lease }) {
  return lease === undefined ? 0 : Math.max(1, Number(lease.deadline) - Number(lease.grantedAt))
}
