/**
 * New observers: each is a fresh client that asks once who leads, and ends. `newcomer-checkers.ts` judges what they are told.
 *
 * They have a random stream of their own, and no rule of a fault counts their requests. So they shift nothing in the members' story.
 */
import { CoordinationClient, type LeadershipStatus } from '../../../src/index.js'
import { MemoryConnection } from '../../../src/testing/memory/connection.js'
import type { ServedName, ServedRequest, ServingCluster } from '../../../src/testing/memory/served.js'
import { seededRandom } from '../../../src/testing/seeded-random.js'
import { codeOf } from '../../support/code-of.js'
import { silentLogger } from '../../support/logger.js'
import { SimulatedProcess } from '../../support/simulated-process.js'
import { Counts } from './counts.js'
import { coordinationTopic, newcomerId } from './names.js'
import { ObservedConnection } from './observed-connection.js'
import { SimulatedNetwork } from './simulated-network.js'
import { stepMs, type World } from './world.js'

/** A role's transactional id, from `at` until its next entry. Times are true wall times. */
export interface IdEntry {
  readonly at: number
  readonly coordinator: number
  /** Undefined while the coordinator does not know the id. */
  readonly producerId: bigint | undefined
  /** The start of the last transaction; -1 if there is none. */
  readonly startedAt: number
}

/** A status that a new observer was told between the true wall times `from` and `to`. */
export interface Sighting {
  readonly name: string
  readonly call: (typeof calls)[number]
  readonly from: number
  readonly to: number
  /** The true time of `status.observedAt`. */
  readonly at: number
  readonly status: LeadershipStatus
  /** The high watermark of the role's partition at `from`. */
  readonly readableBelow: bigint
  /** The time that the holder of the status's token has left at `to`, by its own clock. */
  readonly holderLeftMs: number
  /** Whether the network was stormy, or a request about transactions failed. */
  readonly wasTroubled: boolean
}

const calls = ['describe', 'roles', 'watch'] as const
/** Right; off by less than a lease; by more than a lease; by up to an hour. */
const clockErrorsMs = [0, 2_000, 20_000, 3_600_000]

export class Newcomers {
  readonly sightings: Sighting[] = []
  /** By role. */
  readonly ids: ReadonlyMap<string, IdEntry[]>
  readonly #world: World
  readonly #random: () => number
  readonly #asking = new Set<SimulatedProcess>()
  #born = 0
  #hasEnded = false

  constructor(world: World) {
    this.#world = world
    this.#random = seededRandom(world.setting.seed ^ 0x6a09e667)
    this.ids = new Map(world.setting.roles.map((role) => [role, []]))
    // The oldest rule sees every request, also those of other ports. This one never applies.
    const when = (): boolean => {
      this.#trackIds()
      return false
    }
    world.cluster.rule({ when }, { do: 'drop' })
    this.#comeSoon()
  }

  /** The names of those whose call has not settled. */
  get unsettled(): readonly string[] {
    return [...this.#asking].map(({ name }) => name)
  }

  /** Nobody else comes. */
  end(): void {
    this.#hasEnded = true
  }

  /** A lease is seldom expired for long, so more observers come while a role has no leader. */
  #comeSoon(): void {
    const { clock, setting } = this.#world
    clock.setTimer(this.#random() * stepMs, () => {
      if (this.#hasEnded) return
      const leaderless = setting.roles.find((role) => this.#leftMs(role) === 0)
      if (this.#random() < (leaderless === undefined ? 0.06 : 0.3))
        void this.#ask(leaderless ?? this.#pick(setting.roles))
      this.#comeSoon()
    })
  }

  async #ask(role: string): Promise<void> {
    const world = this.#world
    const { clock, cluster, setting, counts } = world
    this.#born += 1
    const [name, call] = [`${newcomerId}/${this.#born}`, this.#pick(calls)]
    const wallOffsetMs = Math.round((2 * this.#random() - 1) * this.#pick(clockErrorsMs))
    const seed = Math.floor(this.#random() * 2 ** 31)
    const process = new SimulatedProcess(name, clock, { seed, wallOffsetMs })
    const chance = this.#random() < 0.15 ? 0.05 : 0
    const network = new SimulatedNetwork({
      clock,
      cluster,
      process,
      random: seededRandom(seed + 1),
      // Kept apart, or these storms would help the members' faults to reach their minimums.
      counts: new Counts(),
      weather: { latencyMs: [0.1, 1.5], breaks: chance, late: chance, lateMs: 4_000, pollMs: 0, fleetPollMs: 0 },
    })
    let withoutResponse = 0
    const isOfTransactions = (api: string): boolean => api === 'DescribeTransactions' || api === 'ListTransactions'
    const connection = new ObservedConnection(
      new MemoryConnection({ cluster: asNewcomer(cluster), network, runtime: process }),
      (request) => {
        if (isOfTransactions(request.api)) withoutResponse += 1
        if (/^(InitProducerId|Produce|AddPartitionsToTxn|EndTxn)$/.test(request.api)) {
          world.history.violations.push(`${name} sent ${request.api} for ${call}`)
        }
        return request
      },
      ({ api }, response) => {
        if (isOfTransactions(api) && !hasError(response)) withoutResponse -= 1
      },
    )
    const client = new CoordinationClient({
      kafka: { connectCluster: () => connection },
      runtime: process,
      topic: coordinationTopic,
      requestTimeoutMs: setting.requestTimeoutMs,
      logger: silentLogger,
    })
    const from = clock.wallNow()
    const readable = new Map(
      setting.roles.map((one) => [one, cluster.position(coordinationTopic, world.partitionOf(one)).highWatermark]),
    )
    this.#trackIds()
    this.#asking.add(process)
    try {
      for (const status of await statusesOf(client, call, role)) {
        this.#trackIds()
        const { state, token, lease } = status
        world.tell(
          `${name}, ${wallOffsetMs} ms ahead, learns by ${call} after ${(clock.wallNow() - from).toFixed(0)} ms: ${status.role} ${state} ${token ?? ''} ${lease?.expiresInMs ?? ''}`,
        )
        this.sightings.push({
          name,
          call,
          from,
          to: clock.wallNow(),
          at: status.observedAt - wallOffsetMs,
          status,
          readableBelow: readable.get(status.role) ?? 0n,
          holderLeftMs: this.#leftMs(status.role, String(token)),
          wasTroubled: chance > 0 || withoutResponse > 0,
        })
      }
    } catch (error) {
      counts.note(`newcomer: ${call} gave ${codeOf(error)}`)
      if (codeOf(error) !== 'TRANSPORT')
        world.history.violations.push(`the ${call} of ${name} failed: ${String(error)}`)
    }
    await client.close()
    process.kill()
    this.#asking.delete(process)
  }

  /** The clock of a suspended machine stands still, so it tells nothing. */
  #leftMs(role: string, token?: string): number {
    const handles = this.#world.living.flatMap((life) =>
      life.process.isSuspended ? [] : (life.leadership(role) ?? []),
    )
    const meant = handles.filter((handle) => token === undefined || String(handle.token) === token)
    return Math.max(0, ...meant.map((handle) => handle.remainingMs()))
  }

  #trackIds(): void {
    const { cluster, clock } = this.#world
    for (const [role, entries] of this.ids) {
      const { producerId, startedAtMs: startedAt = -1 } = cluster.transactionalId(role) ?? {}
      const coordinator = cluster.coordinatorOf(role)
      const last = entries.at(-1)
      if (last?.coordinator === coordinator && last.producerId === producerId && last.startedAt === startedAt) continue
      entries.push({ at: clock.wallNow(), coordinator, producerId, startedAt })
    }
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.#random() * choices.length)] as T
  }
}

async function statusesOf(
  client: CoordinationClient,
  call: Sighting['call'],
  role: string,
): Promise<readonly LeadershipStatus[]> {
  if (call === 'describe') return [await client.describe(role)]
  if (call === 'roles') return await client.roles()
  for await (const status of client.watch(role)) return [status]
  throw new Error('The watch ended without a status')
}

function hasError(response: object): boolean {
  const parts: readonly object[] = [
    response,
    ...('transactions' in response ? (response.transactions as object[]) : []),
  ]
  return parts.some((part) => 'errorCode' in part && part.errorCode !== 0)
}

function asNewcomer(cluster: ServingCluster): ServingCluster {
  return {
    nodes: cluster.nodes,
    accepts: (nodeId) => cluster.accepts(nodeId),
    onBrokers: (listener) => cluster.onBrokers(listener),
    serve: <A extends ServedName>(nodeId: number, request: ServedRequest<A>, { version }: { version: number }) =>
      cluster.serve<A>(nodeId, request, { version, clientId: newcomerId }),
  }
}
