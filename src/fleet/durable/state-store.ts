/** Reads the records of entities from a fleet's state topic. Each partition is indexed when it is first needed. */
import { type CoordinationError, coordinationError, isCoordinationError } from '../../base/errors.js'
import { type Services, statePartitions, stateRunbook, stateTopicSpec } from '../../client/internals.js'
import type { FleetName } from '../../format/fleet/names.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { type Follower, retentionSetting } from '../../topics/read/follower.js'
import { type FoundRecord, RecordLookup } from '../../topics/read/record-lookup.js'
import type { DurableSettings } from './options.js'
import { StateIndex } from './state-index.js'

/**
 * Finds or makes the topic, and checks it.
 *
 * @throws `TOPIC`, `UNAUTHORIZED`, `UNSUPPORTED`, `CLOSED`; the signal's reason; `TRANSPORT` at the deadline.
 */
export async function openStateStore(
  services: Services,
  fleet: FleetName,
  { partitions, timeoutMs }: DurableSettings,
  deadline: Deadline,
): Promise<StateStore> {
  const spec = stateTopicSpec(services.settings, fleet, true, partitions)
  const follower = await services.follow(spec, `state ${fleet}`, deadline, true)
  try {
    const count = await statePartitions(services.cluster, follower, partitions, deadline)
    return new StateStore(services, follower, count, timeoutMs)
  } catch (error) {
    follower.close()
    throw error
  }
}

export class StateStore {
  readonly topic: string
  readonly partitionCount: number
  readonly #services: Services
  readonly #follower: Follower
  readonly #timeoutMs: number
  readonly #indexes = new Map<number, StateIndex>()
  readonly #closed = new AbortController()
  readonly #lookup: RecordLookup
  #ended: CoordinationError | undefined

  constructor(services: Services, follower: Follower, partitionCount: number, timeoutMs: number) {
    this.topic = follower.topic
    this.partitionCount = partitionCount
    this.#services = services
    this.#follower = follower
    this.#timeoutMs = timeoutMs
    this.#lookup = new RecordLookup(services.cluster, this.topic, this.#closed.signal)
  }

  /** Set once the topic is no longer the one that was checked. Nothing may be read or written then. */
  get ended(): CoordinationError | undefined {
    return this.#ended
  }

  get indexedKeys(): number {
    return [...this.#indexes.values()].reduce((sum, { size }) => sum + size, 0)
  }

  /** The deadline of a load that begins now. It moves while an index is being built. */
  loadDeadline(): Deadline {
    return this.#services.firstReads.deadline(this.#timeoutMs, {})
  }

  get indexedPartitions(): readonly number[] {
    return [...this.#indexes.keys()]
  }

  idRecordDatesOf(partition: number): StateIndex['idRecordDates'] {
    return this.#indexes.get(partition)?.idRecordDates
  }

  /** The key's newest committed record as of this call. Undefined only if a complete index has none. */
  async newest(partition: number, key: Uint8Array, deadline: Deadline): Promise<FoundRecord | undefined> {
    const index = this.#indexOf(partition)
    let missed: bigint | undefined
    for (;;) {
      const offset = await index.newestOffsetOf(key, deadline)
      if (offset === undefined) return undefined
      if (offset === missed) {
        const message = `The record at offset ${offset} of ${this.topic}-${partition} was deleted, and not by compaction; ${stateRunbook}`
        throw coordinationError('TOPIC', message, { topic: this.topic })
      }
      const record = await this.#lookup.find(partition, offset, deadline.expiresAt)
      if (record !== undefined) return record
      // Compaction may have removed it for a newer record, which another producer has written meanwhile.
      missed = offset
    }
  }

  /** As `newest`, for a key that was committed no later than one which `newest` has just returned. */
  async committed(partition: number, key: Uint8Array, deadline: Deadline): Promise<FoundRecord | undefined> {
    const offset = this.#indexOf(partition).offsetOf(key)
    const record = offset === undefined ? undefined : await this.#lookup.find(partition, offset, deadline.expiresAt)
    return record ?? (await this.newest(partition, key, deadline))
  }

  close(): void {
    this.#closed.abort(coordinationError('CLOSED', `This process has left the fleet of '${this.topic}'`, {}))
    this.#follower.close()
    this.#indexes.clear()
  }

  #indexOf(partition: number): StateIndex {
    if (this.#ended !== undefined) throw this.#ended
    this.#closed.signal.throwIfAborted()
    const { runtime } = this.#services
    const ended = (error: CoordinationError): void => this.#end(error)
    const index =
      this.#indexes.get(partition) ??
      new StateIndex({ follower: this.#follower, partition, runtime, deadline: () => this.loadDeadline(), ended })
    this.#indexes.set(partition, index)
    return index
  }

  #end(cause: CoordinationError): void {
    if (this.#ended !== undefined || !isCoordinationError(cause, 'TOPIC')) return
    const { topic, setting = '', found = '', wanted = '' } = cause
    const change = `The state topic '${topic}' changed while it was used: its ${setting} is ${found}, wanted ${wanted}; ${stateRunbook}`
    const message = setting === retentionSetting ? cause.message : change
    this.#ended = coordinationError('TOPIC', message, { topic, setting, found, wanted }, { cause })
    this.#services.diagnostics.warn({ topic, err: this.#ended }, message)
  }
}
