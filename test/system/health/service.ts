/**
 * A service on the cluster in memory: a gateway, two fleet members, a leader, a job and a lease store, each in its
 * own process. Its callers use only the public API. HTTP is replaced by a stand-in for the global `fetch`.
 */
import { vi } from 'vitest'
import { withSignal } from '../../../src/base/linked-signal.js'
import { sleep } from '../../../src/base/runtime.js'
import { Fleet } from '../../../src/fleet/index.js'
import type { CoordinationClient, Leadership } from '../../../src/index.js'
import { LeaseStore } from '../../../src/leases/index.js'
import type { MemoryLink } from '../../../src/testing/memory/connection.js'
import { silentLogger } from '../../support/logger.js'
import { clock, cluster, freshCluster, newClient, withOrders } from '../../support/memory.js'

export const memberIds = ['one', 'two'] as const
export const processNames = ['gateway', 'one', 'two', 'leader', 'job', 'store'] as const
export type ProcessName = (typeof processNames)[number]

export interface Process {
  readonly client: CoordinationClient
  readonly link: MemoryLink
  readonly fleet: Fleet
  readonly store: LeaseStore
  isKilled: boolean
}

export interface Caller {
  readonly name: string
  /** Whose health has to tell of its failures. */
  readonly process: ProcessName
  call(): Promise<unknown>
}

/** The member has responded with an error, so its health has to tell, and not the gateway's. The message is the step that failed. */
export class AnsweredWithError extends Error {}
class SendFailed extends Error {}

const ignore = (): void => undefined
const jobPeriodMs = 1_000

export class Service {
  readonly leaseMs: number
  readonly operator: Fleet
  readonly ids: Record<(typeof memberIds)[number], string> = { one: 'one', two: 'two' }
  start: 'works' | 'throws' | 'hangs' = 'works'
  servers: 'answer' | 'refuse' | 'reset' | 'hang' = 'answer'
  /** With this, the members report full load. */
  isLoaded = false
  restarts = 0
  readonly #processes = new Map<ProcessName, Process>()
  readonly #hanging: (() => void)[] = []
  #leadership: Leadership | undefined
  #ranAt = 0
  #names = 0

  constructor(seed: number, leaseMs: number) {
    freshCluster({ ...withOrders, seed })
    this.leaseMs = leaseMs
    const client = newClient({ logger: silentLogger })
    this.operator = new Fleet({ client, name: 'tenants' })
    // As the real one, it rejects when its signal aborts, even while the server is busy.
    vi.stubGlobal('fetch', (url: string | URL, init: RequestInit) =>
      withSignal(this.#serve(new URL(url), init.signal), init.signal ?? undefined),
    )
  }

  process(name: ProcessName): Process {
    const process = this.#processes.get(name)
    if (process === undefined) throw new Error(`${name} was not started`)
    return process
  }

  kill(name: ProcessName): void {
    const process = this.#processes.get(name)
    if (process === undefined) return
    process.isKilled = true
    process.link.cut()
    void process.client.close({ timeoutMs: 0 })
  }

  restart(name: ProcessName): void {
    this.kill(name)
    this.restarts += 1
    const isMember = name === 'one' || name === 'two'
    const link = cluster.link()
    const memberId = isMember ? this.ids[name] : name
    const client = newClient({ kafka: link, memberId, leaseMs: this.leaseMs, logger: silentLogger })
    const fleet = new Fleet({
      client,
      name: 'tenants',
      address: `http://${name}.invalid`,
      idleMs: 500,
      start: (entity) => this.#start(entity.name),
      load: () => Number(this.isLoaded),
    })
    this.#processes.set(name, { client, link, fleet, store: new LeaseStore({ client }), isKilled: false })
    if (isMember) fleet.join().catch(ignore)
    if (name === 'leader') client.lead('orders', (leadership) => this.#lead(leadership)).catch(ignore)
    if (name === 'job') client.schedule('report', '* * * * * *', async () => this.#run()).catch(ignore)
  }

  /** What every `health()` of a process finds. A bad one without a reason gives an empty text. */
  problemsOf(name: ProcessName): readonly string[] {
    const { client, fleet, store, isKilled } = this.process(name)
    if (isKilled) return []
    const roles = client.health().roles.map(({ isHealthy, problem, lastError }) => ({
      isHealthy,
      problem: problem && `${problem} (${lastError?.message})`,
    }))
    const all = [...roles, fleet.health(), store.health()]
    return all.filter(({ isHealthy }) => !isHealthy).map(({ problem }) => problem ?? '')
  }

  endHangs(): void {
    for (const end of this.#hanging.splice(0)) end()
  }

  get callers(): readonly Caller[] {
    const heartbeat = (): Promise<unknown> =>
      this.process('store').store.heartbeat('workers', 'node-1', 'node-1.invalid', 60_000)
    return [
      { name: 'one tenant', process: 'gateway', call: () => this.#fetch('acme') },
      { name: 'another tenant', process: 'gateway', call: () => this.#fetch('globex') },
      { name: 'new tenants', process: 'gateway', call: () => this.#fetch(`new-${this.#names++}`) },
      { name: 'sends', process: 'leader', call: () => this.#send() },
      { name: 'runs', process: 'job', call: () => this.#checkRun() },
      { name: 'heartbeats', process: 'store', call: heartbeat },
    ]
  }

  async #start(entity: string): Promise<undefined> {
    if (entity !== 'acme' || this.start === 'works') return
    if (this.start === 'throws') throw new Error('the database is away')
    await new Promise<void>((resolve) => this.#hanging.push(resolve))
  }

  async #lead(leadership: Leadership): Promise<void> {
    this.#leadership = leadership
    await new Promise((resolve) => leadership.signal.addEventListener('abort', resolve))
  }

  async #send(): Promise<unknown> {
    if (this.#leadership === undefined) throw new Error('nobody leads')
    return await this.#leadership.send({ topic: 'orders', messages: [{ value: 'of the leader' }] })
  }

  #run(): void {
    this.#ranAt = clock.monotonicNow()
  }

  async #checkRun(): Promise<void> {
    const isLate = (): boolean => clock.monotonicNow() - this.#ranAt > 2 * jobPeriodMs
    // A job that has just won its role back is healthy before its next run.
    if (isLate() && this.problemsOf('job').length === 0) await sleep(clock, 2 * jobPeriodMs)
    if (isLate()) throw new Error('the job has not run')
  }

  async #fetch(entity: string): Promise<void> {
    const timeout = new AbortController()
    const timer = clock.setTimer(3_000, () => timeout.abort(new DOMException('timed out', 'TimeoutError')))
    try {
      const response = await this.process('gateway').fleet.fetch(entity, `/${entity}`, { signal: timeout.signal })
      if (!response.ok) throw new AnsweredWithError(response.statusText)
    } finally {
      timer.cancel()
    }
  }

  async #serve(url: URL, signal: AbortSignal | null | undefined): Promise<Response> {
    const name = memberIds.find((id) => url.hostname === `${id}.invalid`)
    if (name === undefined || this.process(name).isKilled || this.servers === 'refuse') {
      throw fetchFailed('ECONNREFUSED', 'connect')
    }
    if (this.servers === 'reset') throw fetchFailed('ECONNRESET', 'read')
    if (this.servers === 'hang') await sleep(clock, 3_600_000, signal ?? undefined)
    try {
      await this.#write(name, url.pathname.slice(1), signal ?? undefined)
      return new Response(null)
    } catch (error) {
      signal?.throwIfAborted()
      return new Response(null, { status: 500, statusText: error instanceof SendFailed ? 'send' : 'open' })
    }
  }

  /** As `forward` would, a member passes the call on to the owner that `open` names. */
  async #write(name: ProcessName, entity: string, signal: AbortSignal | undefined, hops = 0): Promise<void> {
    let isOpen = false
    try {
      const handle = await this.process(name).fleet.open(entity, { signal })
      isOpen = true
      await handle.send({ topic: 'orders', messages: [{ value: entity }] }).finally(() => void handle.close())
    } catch (error) {
      const owner = memberIds.find((id) => this.ids[id] === Object(error).owner)
      if (owner === undefined || hops > 1) throw isOpen ? new SendFailed() : error
      await this.#write(owner, entity, signal, hops + 1)
    }
  }
}

function fetchFailed(code: string, syscall: string): TypeError {
  return new TypeError('fetch failed', { cause: Object.assign(new Error(`${syscall} ${code}`), { code, syscall }) })
}
