/**
 * Prepares the coordination topic, and that of fleets where it is wanted: finds or makes it, and if asked, pads its
 * partitions until every later term is above a known one.
 *
 * Terms are offsets, so in a topic that was made again they begin below those that a fence outside Kafka has seen. The
 * padding means nothing to any port: in the coordination topic it is tombstones of registrations that never were.
 */

import { coordinationError } from '../../base/errors.js'
import { wallNow } from '../../base/runtime.js'
import { paddingKey } from '../../format/fleet/key.js'
import { parseFleetName } from '../../format/fleet/names.js'
import { wayOf } from '../../format/fleet/state.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { appendPlain } from '../../kafka/requests/plain-append.js'
import type { ProducedRecord } from '../../kafka/requests/record-types.js'
import { ensureTopic } from '../../kafka/requests/topic.js'
import type { TopicSpec } from '../../kafka/requests/topic-creation.js'
import type { AskOptions } from '../../options/call-options.js'
import type { Services } from '../../services/services.js'
import { paddingRecord } from '../../topics/coordination-records.js'
import { ensureLayout, type WantedLayout } from '../../topics/state-layout.js'
import { fleetTopicSpec, notesTopicSpec, stateTopicSpec } from '../../topics/topic-specs.js'
import { warnOfTopic } from '../../topics/topic-warnings.js'

/** Options of `prepareTopic`. */
export interface PrepareTopicOptions extends AskOptions {
  /** If true, the fleet topic is created and checked too. Default false. */
  readonly fleet?: boolean | undefined
  /** If true, the notes topic is created and checked too. Default false. */
  readonly notes?: boolean | undefined
  /**
   * The names of durable fleets whose state topics are created and checked too, together with the fleet topic. Default:
   * none.
   */
  readonly durable?: readonly string[] | undefined
  /**
   * The number of partitions with which those state topics are created, like the fleet option `durable.partitions`.
   * Default 32 with `placement: 'partition'`, and otherwise 16.
   */
  readonly statePartitions?: number | undefined
  /**
   * Set it if the fleets in `durable` have `placement: 'partition'`. An existing state topic that is owned by entity is
   * then refused. By default, a new state topic is owned by entity, and an existing one is accepted either way.
   */
  readonly placement?: 'partition' | undefined
  /**
   * A term that every later term must exceed, such as the greatest that your database has seen. Default: the terms are
   * not raised.
   */
  readonly aboveTerm?: bigint | undefined
  /** Called with the progress while the padding records for `aboveTerm` are written. */
  readonly onProgress?: ((progress: PaddingProgress) => void) | undefined
}

/** The coordination topic as `prepareTopic` left it. */
export interface PreparedTopic {
  /** The name of the coordination topic. */
  readonly topic: string
  /** How many partitions the coordination topic has. */
  readonly partitions: number
  /** The name of the fleet topic, if the options asked for it. */
  readonly fleetTopic?: string
  /** The name of the notes topic, if the options asked for it. */
  readonly notesTopic?: string
  /** The state topics of the fleets in the option `durable`. */
  readonly stateTopics?: readonly {
    /** The name of the durable fleet. */
    readonly fleet: string
    /** The name of the topic that holds the fleet's state. */
    readonly topic: string
    /** The number of partitions over which the fleet's keys are spread. */
    readonly partitions: number
    /** Whether members own the fleet's entities one by one, or by whole partitions. */
    readonly ownedBy: 'entity' | 'partition'
  }[]
  /** How many padding records were written to reach `aboveTerm`. */
  readonly paddingRecords: number
}

/** How many padding records `prepareTopic` has written to reach `aboveTerm`. */
export interface PaddingProgress {
  /** How many padding records have been written so far. */
  readonly writtenRecords: number
  /** How many padding records are needed in all. */
  readonly wantedRecords: number
}

export interface Padding {
  /** Every later offset of every partition has to be greater. */
  readonly aboveTerm: bigint
  readonly onProgress: ((progress: PaddingProgress) => void) | undefined
}

interface Preparation {
  readonly withFleet: boolean
  readonly withNotes: boolean
  /** The fleets whose state topics are wanted. */
  readonly durable: readonly string[]
  readonly layout: WantedLayout
  readonly padding: Padding | undefined
}

/** For each partition. More would take hours and gigabytes; a new role name costs nothing. */
export const maxPaddingRecords = 10_000_000
/** Some 200 kB a batch, below what brokers take by default. */
const batchRecords = 10_000

interface Lengthening {
  readonly topic: string
  readonly partition: number
  readonly record: ProducedRecord
  missing: number
}

/**
 * Finds or makes the topic, `withFleet` that of fleets and `withNotes` that of notes too, and the state topics of
 * `durable`; with `padding`, lengthens those whose offsets are terms.
 *
 * @throws `CONFIG` where that would take too many records, or for a name that no durable fleet can have.
 */
export async function prepareCoordinationTopic(
  services: Services,
  { withFleet, withNotes, durable, layout: wanted, padding }: Preparation,
  deadline: Deadline,
): Promise<PreparedTopic> {
  const { settings, runtime, cluster, diagnostics } = services
  const { topic } = settings
  const fleetSpec = withFleet ? fleetTopicSpec(settings, true) : undefined
  const notesSpec = withNotes ? notesTopicSpec(settings, true) : undefined
  const states = [...new Set(durable)].map((fleet) => ({
    fleet,
    spec: stateTopicSpec(settings, parseFleetName(fleet), true, wanted.partitions, wanted.isByPartition),
  }))
  const ensure = async (spec: TopicSpec): Promise<number> => {
    const facts = await ensureTopic(cluster, spec, deadline)
    warnOfTopic(diagnostics, spec.topic, facts)
    return facts.partitions
  }
  const { partitions } = await services.log(deadline)
  const all = lengtheningsOf(topic, partitions, (partition) => paddingRecord(partition, partitions, runtime))
  for (const spec of [fleetSpec, notesSpec].filter((one) => one !== undefined)) await ensure(spec)
  const stateTopics = []
  for (const { fleet, spec } of states) {
    const found = { topic: spec.topic, partitionCount: await ensure(spec) }
    const layout = await ensureLayout(cluster, found, wanted, deadline)
    stateTopics.push({ fleet, topic: spec.topic, partitions: layout.partitions, ownedBy: wayOf(layout) })
  }
  if (fleetSpec !== undefined) {
    all.push(...lengtheningsOf(fleetSpec.topic, fleetSpec.partitions, () => fleetPadding(services)))
  }
  const paddingRecords = padding === undefined ? 0 : await pad(services, all, padding, deadline)
  return {
    topic,
    partitions,
    ...(fleetSpec === undefined ? {} : { fleetTopic: fleetSpec.topic }),
    ...(notesSpec === undefined ? {} : { notesTopic: notesSpec.topic }),
    ...(stateTopics.length === 0 ? {} : { stateTopics }),
    paddingRecords,
  }
}

/** Pads one partition of the fleet topic, which must exist. Throws as `appendPlain`. */
export async function padFleetPartition(
  services: Services,
  partition: number,
  aboveTerm: bigint,
  deadline: Deadline,
): Promise<void> {
  const { topic } = fleetTopicSpec(services.settings, false)
  const lengthening = { topic, partition, record: fleetPadding(services), missing: 1 }
  await pad(services, [lengthening], { aboveTerm, onProgress: undefined }, deadline)
}

function fleetPadding({ runtime }: Services): ProducedRecord {
  return { key: paddingKey, value: null, headers: [], timestamp: wallNow(runtime) }
}

/** A record for each partition, to begin with. */
function lengtheningsOf(
  topic: string,
  partitions: number,
  recordOf: (partition: number) => ProducedRecord,
): Lengthening[] {
  return Array.from({ length: partitions }, (_, partition) => {
    return { topic, partition, record: recordOf(partition), missing: 1 }
  })
}

async function pad(
  services: Services,
  all: readonly Lengthening[],
  { aboveTerm, onProgress }: Padding,
  deadline: Deadline,
): Promise<number> {
  // The offset of a first record shows where each partition ends.
  const firstOffsets = await appendRound(services, all, deadline)
  for (const [index, lengthening] of all.entries()) {
    const missing = aboveTerm - (firstOffsets[index] ?? 0n)
    if (missing > maxPaddingRecords) {
      const { topic, partition } = lengthening
      throw coordinationError(
        'CONFIG',
        `aboveTerm ${aboveTerm} would take ${missing} records in partition ${partition} of '${topic}', and at most ${maxPaddingRecords} are written; lead under a new role name instead, whose terms start over`,
        { option: 'aboveTerm' },
      )
    }
    lengthening.missing = missing > 0n ? Number(missing) : 0
  }
  const wantedRecords = all.length + all.reduce((sum, { missing }) => sum + missing, 0)
  let writtenRecords = all.length
  for (;;) {
    onProgress?.({ writtenRecords, wantedRecords })
    const short = all.filter(({ missing }) => missing > 0)
    if (short.length === 0) return writtenRecords
    writtenRecords += short.reduce((sum, { missing }) => sum + Math.min(missing, batchRecords), 0)
    await appendRound(services, short, deadline)
    for (const lengthening of short) lengthening.missing = Math.max(0, lengthening.missing - batchRecords)
  }
}

/** Appends a batch to each partition; returns the offset of each batch's first record. */
async function appendRound(
  { cluster }: Services,
  lengthenings: readonly Lengthening[],
  deadline: Deadline,
): Promise<readonly bigint[]> {
  deadline.signal?.throwIfAborted()
  const targets = lengthenings.map(({ topic, partition, record, missing }) => {
    const records = new Array<ProducedRecord>(Math.min(missing, batchRecords)).fill(record)
    return { topic, partition, records }
  })
  return await appendPlain(cluster, 'padding', targets, deadline)
}
