/**
 * A `ClusterConnection` whose responses a test writes in advance for each API. It keeps every request.
 *
 * Deadlines, the reset of a channel after a timeout, and `onlyIfIdle` work as on a real connection. A request without a
 * scripted response goes to the cluster behind the script, and rejects if there is none.
 */

import type { Runtime } from '../../src/base/runtime.js'
import type { ApiName, ApiRequest, ApiResponse, Node } from '../../src/kafka/requests/api-table.js'
import type {
  ChannelName,
  ClusterConnection,
  ConnectableCluster,
  RequestFailureKind,
  RequestOptions,
} from '../../src/kafka/requests/connection.js'
import { RequestFailure } from '../../src/kafka/requests/connection.js'

/** A request as it came. */
export interface SeenRequest<A extends ApiName = ApiName> {
  readonly node: Node | 'seed'
  readonly channel: ChannelName
  readonly request: ApiRequest<A>
  readonly options: RequestOptions
  readonly at: number
}

/** How a request fails instead of getting a response. */
export interface Failing {
  readonly fails: RequestFailureKind
  readonly written: boolean
}

/**
 * A response; a failure; `'silent'`: written but without a response, so that its deadline ends it; or a function of the request that
 * gives one of these. `pass` lets the cluster behind the script respond.
 */
export type Step<A extends ApiName> =
  | ApiResponse<A>
  | Failing
  | 'silent'
  | ((seen: SeenRequest<A>, pass: () => Promise<ApiResponse<A>>) => Reply<A>)
type Settled<A extends ApiName> = ApiResponse<A> | Failing | 'silent'
type Reply<A extends ApiName> = Settled<A> | Promise<Settled<A>>

interface Pending {
  readonly node: Node | 'seed'
  readonly channel: ChannelName
  readonly fail: (kind: RequestFailureKind) => void
}

/** A response was lost: the request left this process and its connection broke. */
export const lost: Failing = { fails: 'closed', written: true }
/** No connection: the request never left this process. */
export const unreachable: Failing = { fails: 'unreachable', written: false }

export class ScriptedConnection implements ClusterConnection {
  readonly seen: SeenRequest[] = []
  readonly resets: { readonly node: number | 'seed'; readonly channel: ChannelName }[] = []
  readonly #runtime: Runtime
  readonly #behind: ClusterConnection | undefined
  readonly #steps = new Map<ApiName, Step<ApiName>[]>()
  readonly #standing = new Map<ApiName, Step<ApiName>>()
  readonly #pending = new Set<Pending>()
  #closed = false

  constructor(runtime: Runtime, behind?: ConnectableCluster) {
    this.#runtime = runtime
    this.#behind = behind?.connectCluster(runtime)
  }

  /** Responds to the next requests of `api`, one step each. */
  next<A extends ApiName>(api: A, ...steps: Step<A>[]): this {
    const queue = this.#steps.get(api) ?? []
    queue.push(...(steps as unknown as Step<ApiName>[]))
    this.#steps.set(api, queue)
    return this
  }

  /** Responds to every request of `api` for which there is no next step. */
  always<A extends ApiName>(api: A, step: Step<A>): this {
    this.#standing.set(api, step as unknown as Step<ApiName>)
    return this
  }

  /** The requests of one API that came, in order. */
  of<A extends ApiName>(api: A): readonly SeenRequest<A>[] {
    return this.seen.filter(({ request }) => request.api === api) as unknown as readonly SeenRequest<A>[]
  }

  /** The APIs in the order in which they came, without those that only look something up. */
  get order(): readonly ApiName[] {
    const lookups: readonly ApiName[] = ['Metadata', 'FindCoordinator', 'ApiVersions']
    return this.seen.map(({ request }) => request.api).filter((api) => !lookups.includes(api))
  }

  /** Requests that have no outcome yet. */
  get inFlight(): number {
    return this.#pending.size
  }

  request<A extends ApiName>(
    node: Node | 'seed',
    channel: ChannelName,
    request: ApiRequest<A> & { readonly api: A },
    options: RequestOptions,
  ): Promise<ApiResponse<A>> {
    if (this.#closed) return Promise.reject(failure({ fails: 'closed', written: false }))
    const isBusy = [...this.#pending].some((other) => isSame(other, node, channel))
    if (options.onlyIfIdle === true && isBusy) return Promise.reject(failure({ fails: 'not-idle', written: false }))
    const seen: SeenRequest<A> = { node, channel, request, options, at: this.#runtime.monotonicNow() }
    this.seen.push(seen as unknown as SeenRequest)
    if (options.expiresAt <= this.#runtime.monotonicNow()) {
      return Promise.reject(failure({ fails: 'timeout', written: false }))
    }
    const step = (this.#steps.get(request.api)?.shift() ?? this.#standing.get(request.api)) as unknown as
      | Step<A>
      | undefined
    const pass = (): Promise<ApiResponse<A>> =>
      this.#behind?.request<A>(node, channel, request, options) ??
      Promise.reject(new Error(`the script has no response to ${request.api}`))
    if (step === undefined) return pass()
    return new Promise((resolve, reject) => {
      const settle = (finish: () => void): void => {
        if (!this.#pending.delete(pending)) return
        timer.cancel()
        finish()
      }
      const pending: Pending = {
        node,
        channel,
        fail: (kind) => settle(() => reject(failure({ fails: kind, written: true }))),
      }
      const timer = this.#runtime.setTimer(options.expiresAt - this.#runtime.monotonicNow(), () => {
        settle(() => {
          if (node !== 'seed') this.reset(node, channel)
          reject(failure({ fails: 'timeout', written: true }))
        })
      })
      this.#pending.add(pending)
      const take = (reply: Settled<A>): void => {
        if (reply === 'silent') return
        if (isFailing(reply)) settle(() => reject(failure(reply)))
        else settle(() => resolve(reply))
      }
      Promise.resolve(typeof step === 'function' ? step(seen, pass) : step).then(take, (error: unknown) =>
        settle(() => reject(error)),
      )
    })
  }

  leaveSeed(): void {
    this.resets.push({ node: 'seed', channel: 'work' })
    this.#behind?.leaveSeed()
  }

  reset(node: Node, channel: ChannelName): void {
    this.resets.push({ node: node.id, channel })
    this.#behind?.reset(node, channel)
    for (const pending of [...this.#pending]) if (isSame(pending, node, channel)) pending.fail('closed')
  }

  close(): void {
    this.#closed = true
    this.#behind?.close()
    for (const pending of [...this.#pending]) pending.fail('closed')
  }
}

function isSame(pending: Pending, node: Node | 'seed', channel: ChannelName): boolean {
  const idOf = (one: Node | 'seed'): number | 'seed' => (one === 'seed' ? one : one.id)
  return pending.channel === channel && idOf(pending.node) === idOf(node)
}

function isFailing(reply: object): reply is Failing {
  return 'fails' in reply
}

function failure({ fails, written }: Failing): RequestFailure {
  return new RequestFailure(fails, `${fails} by script`, { written })
}
