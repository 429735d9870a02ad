/**
 * The state topic of an import: checks that it may be filled, holds it by a record, and at last opens it to members.
 */
import { coordinationError } from '../../base/errors.js'
import { wallNow } from '../../base/runtime.js'
import {
  type ClientInternals,
  isEmptyTopic,
  layoutRecords,
  passOver,
  readTopicHead,
  stateTopicSpec,
  storeInHead,
  type TopicHead,
} from '../../client/internals.js'
import { utf8 } from '../../format/bytes.js'
import { Canaries } from '../../format/fleet/canary.js'
import { encodeImportRecord, type ImportOrigin, importKey } from '../../format/fleet/import-record.js'
import { parseMessageKey } from '../../format/fleet/message.js'
import type { FleetName } from '../../format/fleet/names.js'
import { readingOf } from '../../kafka/requests/at-leader.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { appendPlain } from '../../kafka/requests/plain-append.js'
import { retryRequest } from '../../kafka/requests/retry.js'
import { ensureTopic } from '../../kafka/requests/topic.js'
import { KeyHashTable } from '../durable/store/key-hash-table.js'
import { logSourceOf } from '../log/log-source.js'
import { describeMembers } from '../observe/describe.js'
import { limitOfWaits } from '../observe/stored-state.js'

export interface TargetOptions {
  readonly fleet: FleetName
  /** The identity of the backup. */
  readonly file: string
  readonly isByPartition: boolean
  /** The count that the user has named. */
  readonly partitions: number | undefined
  /** The count of a new topic, if the user has named none. */
  readonly defaultPartitions: number
  readonly timeoutMs: number
}

export interface HeldTarget {
  readonly partitions: number
  readonly topicId: string | undefined
  /** Whether an earlier run has written to the topic. */
  readonly isResumed: boolean
  /** The time of the topic's broker, or a little less. */
  brokerNow(): number
}

export interface ImportedMessages {
  /** Reads the messages that were committed since the last call. Throws as `passOver`. */
  read(): Promise<void>
  /** Undefined unless `read` has found the message. */
  dueAt(entity: string, id: string): number | undefined
}

export class ImportTarget {
  readonly topic: string
  readonly #client: ClientInternals
  readonly #options: TargetOptions
  readonly #spec: ReturnType<typeof stateTopicSpec>

  constructor(client: ClientInternals, options: TargetOptions) {
    const { fleet, partitions = options.defaultPartitions, isByPartition } = options
    const spec = stateTopicSpec(client.services.settings, fleet, true, partitions, isByPartition)
    this.#client = client
    this.#options = options
    this.#spec = spec
    this.topic = spec.topic
  }

  /** Checks the topic without a write. Returns whether it has an unfinished import of the file. @throws `TOPIC` */
  async check(knownCount?: number): Promise<boolean> {
    const { services } = this.#client
    const { fleet, file, partitions: wanted } = this.#options
    const { topic } = this
    const members = await this.#ask((deadline) => describeMembers(this.#client, logSourceOf(services, fleet), deadline))
    const live = members.find(({ state }) => state === 'live' || state === 'draining')
    if (live !== undefined) {
      throw this.#refusal(`its fleet has the live member '${live.memberId}'; stop all members, or name another fleet`)
    }
    const count = knownCount ?? (await this.#ask((deadline) => this.#partitionCount(deadline)))
    if (count === undefined) return false
    const { layout, lastImport, hasStrayLayout } = await this.#head()
    const isOfFile = lastImport?.file === file
    const anew = 'name another fleet, or delete the topic'
    if (layout !== undefined && isOfFile) {
      throw this.#refusal(
        `this backup was imported into it completely; start the members. To undo what they have changed since, ${anew}`,
      )
    }
    if (hasStrayLayout) throw this.#joinedError()
    if (lastImport?.isDone === false && !isOfFile) {
      throw this.#refusal(`it holds an unfinished import of another backup; import that one, ${anew}`)
    }
    if (
      isOfFile
        ? lastImport.isDone
        : !(await this.#ask((deadline) => isEmptyTopic(services.cluster, topic, count, deadline)))
    ) {
      throw this.#refusal(`it is not empty (even starting a member or \`mandate init\` writes to it); ${anew}`)
    }
    const needed = lastImport?.partitions ?? wanted ?? count
    if (count !== needed || count !== (wanted ?? count)) {
      throw this.#refusal(
        `it has ${count} partitions, and the import needs ${count === needed ? wanted : needed}; ${anew}`,
      )
    }
    return isOfFile
  }

  /**
   * Creates the topic, and makes members refuse it. Call it while no other import can write. Throws as `ensureTopic`.
   */
  async hold(): Promise<HeldTarget> {
    const { cluster, runtime, diagnostics } = this.#client.services
    const { partitions, topicId, warnings } = await this.#ask((deadline) => ensureTopic(cluster, this.#spec, deadline))
    for (const warning of warnings) diagnostics.warn({ topic: this.topic }, warning)
    const isResumed = await this.check(partitions)
    await this.#store([this.#record(partitions, false)])
    const storedAt = runtime.monotonicNow()
    const { appendedAt } = await this.#ownImport(partitions)
    if (topicId !== undefined) await this.#storeCanaries(partitions, topicId)
    return {
      partitions,
      topicId,
      isResumed,
      brokerNow: () => Math.floor(appendedAt + runtime.monotonicNow() - storedAt),
    }
  }

  importedMessages({ partitions }: HeldTarget): ImportedMessages {
    const { services, closing: signal } = this.#client
    const { fleet, timeoutMs } = this.#options
    const { topic } = this
    const dueTimes = new KeyHashTable(Math.floor(services.runtime.random() * 2 ** 31))
    const keyOf = (entity: string, id: string): Uint8Array => Buffer.from(`${id}/${entity}`)
    const pass = { topic, subject: { fleet }, signal, limit: limitOfWaits(this.#client, topic, timeoutMs) }
    const positions = new Map<number, bigint>()
    return {
      dueAt: (entity, id) => (positions.size === 0 ? undefined : dueTimes.get(keyOf(entity, id))),
      async read() {
        for (let partition = 0; partition < partitions; partition++) {
          for await (const records of passOver(services, partition, { ...pass, from: positions.get(partition) })) {
            for (const { key, timestamp, offset } of records) {
              const message = key && parseMessageKey(fleet, key)
              if (message) dueTimes.set(keyOf(message.entity, message.id), Number(timestamp) + message.afterMs)
              positions.set(partition, offset + 1n)
            }
          }
        }
      },
    }
  }

  /**
   * Call it when all records are committed. Members read the layout without regard to transactions, so it is in none.
   */
  async release({ partitions }: HeldTarget, origin: ImportOrigin): Promise<void> {
    const layout = layoutRecords({ partitions, isByPartition: this.#options.isByPartition })
    await this.#ownImport(partitions)
    await this.#store([this.#record(partitions, true, origin), ...layout])
  }

  /** This read covers all imported records of partition 0, so the timeout applies to each request. */
  #head(): Promise<TopicHead> {
    return readTopicHead(this.#client.services.cluster, this.topic, (request) => this.#ask(request))
  }

  #store(records: ReturnType<typeof layoutRecords>): Promise<void> {
    return this.#ask((deadline) => storeInHead(this.#client.services.cluster, this.topic, records, deadline))
  }

  /**
   * They come before the records, so that a replica that has any record has a canary too. They deny nothing, and so
   * need no read.
   */
  async #storeCanaries(partitions: number, topicId: string): Promise<void> {
    const { cluster, runtime } = this.#client.services
    const timestamp = wallNow(runtime)
    const records = new Canaries(topicId).replacement(0n).map((record) => ({ ...record, headers: [], timestamp }))
    const targets = Array.from({ length: partitions }, (_, partition) => ({ topic: this.topic, partition, records }))
    await this.#ask((deadline) => appendPlain(cluster, 'a canary', targets, deadline))
  }

  /** Certainty that a topic is missing takes seconds. It is not needed, because `hold` checks again. */
  async #partitionCount(deadline: Deadline): Promise<number | undefined> {
    const { cluster, runtime } = this.#client.services
    const lookup = await retryRequest(runtime, readingOf(this), deadline, () =>
      cluster.metadata.fetchMetadata(this.topic, cluster.deadline(1)),
    )
    return lookup.kind === 'found' ? lookup.topic.partitions.length : undefined
  }

  /** A member that found the topic empty may have stored a layout since, or the topic may be a new one. */
  async #ownImport(partitions: number): Promise<NonNullable<TopicHead['lastImport']>> {
    const { layout, lastImport, hasStrayLayout } = await this.#head()
    if (layout === undefined && !hasStrayLayout && lastImport?.file === this.#options.file) return lastImport
    // The member was first, and the record behind its layout must never make its topic look unfinished.
    if (layout !== undefined && lastImport === undefined) {
      await this.#store([this.#record(partitions, true)])
    }
    throw this.#joinedError()
  }

  #record(partitions: number, isDone: boolean, origin?: ImportOrigin): ReturnType<typeof layoutRecords>[number] {
    const text = encodeImportRecord({ file: this.#options.file, partitions, isDone, origin })
    return { key: utf8(importKey), value: utf8(text) }
  }

  #ask<T>(question: (deadline: Deadline) => Promise<T>): Promise<T> {
    return this.#client.ask({ timeoutMs: this.#options.timeoutMs }, `The import into '${this.topic}'`, question)
  }

  #joinedError(): Error {
    return this.#refusal(
      'another process has set it up or replaced it during an import; stop all members, delete the topic, and import again',
    )
  }

  #refusal(why: string): Error {
    return coordinationError('TOPIC', `Topic '${this.topic}' cannot take the backup: ${why}`, { topic: this.topic })
  }
}
