/** A process whose client has worked before, and has been idle since. It records each sign that what it knows is stale. */
import { internalsOf } from '../../../src/client/internals.js'
import type { CoordinatorKey } from '../../../src/kafka/requests/coordinator.js'
import type { Passage } from '../../../src/testing/memory/channel.js'
import { code } from '../../../src/testing/memory/codes.js'
import type { KafkaRequest, ServedName, ServedOutcome, ServedRequest } from '../../../src/testing/memory/served.js'
import { cluster } from '../../support/memory.js'
import { type Launch, type Sender, TrialProcess } from './trial-process.js'

const staleCodes: readonly unknown[] = [
  code.notLeaderOrFollower,
  code.fencedLeaderEpoch,
  code.coordinatorLoadInProgress,
  code.coordinatorNotAvailable,
  code.notCoordinator,
]

function hasStaleCode(part: unknown): boolean {
  if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return false
  return Object.entries(part).some(([name, value]) =>
    name === 'errorCode' ? staleCodes.includes(value) : name !== 'batches' && hasStaleCode(value),
  )
}

/** The connection to the seed is also named `work`. Only its requests tell it from the other one. */
function connectionOf({ nodeId, channel, api }: Passage): string {
  return `${nodeId} ${channel} ${/^(Metadata|FindCoordinator|ApiVersions|DescribeConfigs)/.test(api)}`
}

export class IdleProcess extends TrialProcess {
  /** The coordinators that it has asked for, by name. */
  readonly keys: Map<string, CoordinatorKey> = new Map()
  /** Refused and closed connections, and responses with one of `staleCodes`. */
  setbacks = 0
  /** Called when a preparation has ended, which is where the row's next call begins. */
  onPrepared: (() => Promise<void>) | undefined
  readonly #open = new Set<string>()
  #closed = new Set<string>()

  constructor(launch: Launch) {
    super(launch)
    const connect = this.link.connectCluster.bind(this.link)
    // A subcommand makes its own client, which has no old connections.
    this.link.connectCluster = (runtime) => {
      this.#closed.clear()
      return connect(runtime)
    }
    const carry = this.link.carry.bind(this.link)
    this.link.carry = (passage) => {
      const connection = connectionOf(passage)
      this.#open.add(connection)
      if (passage.direction === 'toClient' || !this.#closed.delete(connection)) return carry(passage)
      this.setbacks += 1
      passage.cut()
    }
  }

  get requestTimeoutMs(): number {
    return internalsOf(this.client).services.cluster.requestTimeoutMs
  }

  /** Fills the client's caches and opens its connections, as earlier calls of the same kind would have. */
  async learn(keys: Iterable<CoordinatorKey>, topics: readonly string[]): Promise<void> {
    const { coordinators, metadata, connection, deadline } = internalsOf(this.client).services.cluster
    for (const topic of topics) await metadata.fetchMetadata(topic, deadline(1))
    for (const key of keys) {
      coordinators.forget(key)
      await coordinators.find(key, { operation: 'Describe', resource: key.key }, deadline(1))
    }
    const request = { api: 'DescribeTransactions', transactionalIds: [] } as const
    for (const node of cluster.nodes) {
      for (const channel of ['work', 'mint'] as const) await connection.request(node, channel, request, deadline(1))
    }
  }

  closeConnections(): void {
    this.#closed = new Set(this.#open)
  }

  override async uncut<T>(work: () => Promise<T>): Promise<T> {
    const result = await super.uncut(work)
    if (!this.isPreparing) await this.onPrepared?.()
    return result
  }

  protected override accepts(nodeId: number): boolean {
    const accepts = super.accepts(nodeId)
    if (!accepts) this.setbacks += 1
    return accepts
  }

  protected override async serve<A extends ServedName>(
    nodeId: number,
    request: ServedRequest<A>,
    from: Sender,
  ): Promise<ServedOutcome<A>> {
    const asked = request as KafkaRequest
    if (asked.api === 'FindCoordinator' || asked.api === 'FindCoordinators') {
      const { keyType } = asked
      for (const key of 'keys' in asked ? asked.keys : [asked.key]) this.keys.set(`${keyType} ${key}`, { keyType, key })
    }
    const outcome = await super.serve(nodeId, request, from)
    if (hasStaleCode(outcome)) this.setbacks += 1
    return outcome
  }
}
