/**
 * The state topic of a durable fleet. `golden-vectors/state.md` and `partitions.md` describe it.
 *
 * An entity's record has the entity's name as its key, and the bytes of the fleet's codec as its value. The keys of all
 * other records begin with a slash, which no entity's name does. Their values are JSON.
 */
import { createHash } from 'node:crypto'
import { coordinationError } from '../../base/errors.js'
import { maxInt32, utf8, utf8Text } from '../bytes.js'
import { formatVersion } from '../version.js'
import { type Document, documentIn, integerIn, isWithin } from './document.js'
import { type EntityName, entityNamed, type FleetName } from './names.js'
import { fleetTopic } from './topic.js'

/** The header of an entity's record that holds its shape, its newest ids, and the numbers of its id records. */
export const stateHeader = 'mandate-ids'
/** The key, in partition 0, of the partition count by which keys were placed. */
export const partitionsKey = '/partitions'
/** The key, in partition 0, that marks a topic as owned by partition. It outlasts an overwritten `partitionsKey`. */
export const placementKey = '/placement'
/** The value of `placementKey`. Readers only ask whether the key has a value. */
export const placementValue: string = `{"version":${formatVersion},"placement":"partition"}`

/** The partition count and the way of owning that a state topic stores. */
export interface StateLayout {
  /** The count by which keys are placed. */
  readonly partitions: number
  /** Whether members own whole partitions. Otherwise each entity is claimed by itself. */
  readonly isByPartition: boolean
}

export function wayOf({ isByPartition }: StateLayout): 'entity' | 'partition' {
  return isByPartition ? 'partition' : 'entity'
}

/** The version of the layout of a topic that is owned by partition. */
const byPartitionVersion = 1

/** The id of an update. */
export interface StoredId {
  readonly id: string
  /** How old the id was when the write of its record began. 0 if that write is the id's own. */
  readonly ageMs: number
  /** JSON; undefined if the update returned undefined. */
  readonly answer: string | undefined
  /** From `fingerprintDigest`, if the update had a fingerprint. */
  readonly digest?: string | undefined
  /** The origin of the inner call that has used this id, if the id is the caller's own. */
  readonly origin?: string | undefined
}

/** The times of two clocks at the beginning of a write, in ms since 1970. */
export interface WriteClocks {
  /** The writer's own. */
  readonly member: number
  /** That of the fleet topic's broker. */
  readonly broker: number
}

export interface StoredIds {
  readonly ids: readonly StoredId[]
  /** Old records lack this field. */
  readonly clocks?: WriteClocks | undefined
}

/** Lets a new call run without reading the entity's id records. */
export interface IdsSummary {
  /** No call whose own id the entity stores has a later deadline. */
  readonly deadline: number
  /** The size of all ids with their results, at most. */
  readonly count: number
  readonly characters: number
}

/** The entity's id records have the numbers from `first` to `next - 1`. `ids` are newer than theirs. */
export interface StateHeader extends StoredIds {
  readonly first: number
  readonly next: number
  /** The number of migrations that the state has been through. Absent for 0. */
  readonly shape?: number | undefined
  /** Old records lack this field. */
  readonly summary?: IdsSummary | undefined
}

/** The version of a header with a shape. A writer that knows no shapes must refuse it, or it would drop the shape. */
const shapedVersion = 1
const unshapedStart = utf8(`{"version":${formatVersion},`)

/** Limits the work of a load. An entity with the most ids allowed has fewer id records. */
export const maxIdRecords = 10_000_000

/**
 * The topics that were last built, newest first. Each message asks for its topic when it is made and when it is sent,
 * with different coordination topics. The same string then spares later checks and lookups their work.
 */
let lastTopics: readonly { coordinationTopic: string; fleet: string; topic: string }[] = []
const maxLastTopics = 8

/** @throws `CONFIG` if the result is no name of a Kafka topic. */
export function stateTopic(coordinationTopic: string, fleet: FleetName): string {
  for (const last of lastTopics)
    if (last.fleet === fleet && last.coordinationTopic === coordinationTopic) return last.topic
  const topic = stateTopicPrefix(coordinationTopic) + fleet
  if (/^[a-zA-Z0-9._-]{1,249}$/.test(topic)) {
    lastTopics = [{ coordinationTopic, fleet, topic }, ...lastTopics.slice(0, maxLastTopics - 1)]
    return topic
  }
  const message = `The fleet's name is part of its state topic's name, ${JSON.stringify(topic)}; use a-z A-Z 0-9 . _ - and at most 249 characters in all`
  throw coordinationError('CONFIG', message, { option: 'name' })
}

export function stateTopicPrefix(coordinationTopic: string): string {
  return `${fleetTopic(coordinationTopic)}-`
}

/** The key of an id record. It lies in the partition of its entity. */
export function idsKey(entity: EntityName, number: number): string {
  return `/ids/${number}/${entity}`
}

/** Undefined for any key that `idsKey` does not make. */
export function parseIdsKey(
  fleet: FleetName,
  key: Uint8Array,
): { readonly entity: EntityName; readonly number: number } | undefined {
  const [, number, name] = /^\/ids\/(0|[1-9]\d{0,14})\/(.+)$/s.exec(utf8Text(key) ?? '') ?? []
  const entity = entityNamed(fleet, name)
  return entity && { entity, number: Number(number) }
}

/** What is stored of a fingerprint. It has a fixed size, and does not show the request. */
export function fingerprintDigest(fingerprint: string | Uint8Array, form: 'base64url' | 'hex' = 'base64url'): string {
  return createHash('sha256').update(fingerprint).digest().toString(form, 0, 16)
}

/** The same bytes mean another state in another shape. Hex suits a command line, where a hyphen begins a flag. */
export function stateDigest(
  { encoded, shape }: { readonly encoded: string | Uint8Array; readonly shape: number },
  form: 'base64url' | 'hex',
): string {
  return fingerprintDigest(shape === 0 ? encoded : `${shape} ${fingerprintDigest(encoded)}`, form)
}

/** The value of `partitionsKey`. */
export function encodeLayout({ partitions, isByPartition }: StateLayout): string {
  return `{"version":${isByPartition ? byPartitionVersion : formatVersion},"partitions":${partitions}}`
}

/** @throws `FORMAT` */
export function decodeLayout(bytes: Uint8Array): StateLayout {
  const document = documentIn('partitions', bytes, byPartitionVersion)
  const isByPartition = document.fields.version === byPartitionVersion
  return { partitions: integerIn(document, 'partitions', 1, maxInt32), isByPartition }
}

export function encodeStateHeader({ first, next, ids, clocks, shape = 0, summary }: StateHeader): string {
  const calls = summary ? `,"calls":[${summary.deadline},${summary.count},${summary.characters}]` : ''
  const version = shape === 0 ? formatVersion : `${shapedVersion},"shape":${shape}`
  return `{"version":${version},"first":${first},"next":${next},${idsText(ids, clocks)}${calls}}`
}

/** The header that a state's record needs. Undefined if the state has neither ids nor a shape. */
export function stateHeaderFor(header: StateHeader): string | undefined {
  const { first, next, ids, shape } = header
  if (first < next || ids.length > 0) return encodeStateHeader(header)
  return shape ? encodeStateHeader({ first, next, ids, shape }) : undefined
}

/** The shape of a state with this header. It decodes no header that begins with version 0. @throws `FORMAT` */
export function shapeIn(header: Uint8Array | null | undefined): number {
  if (!header || unshapedStart.every((byte, index) => header[index] === byte)) return 0
  return decodeStateHeader(header).shape ?? 0
}

/** @throws `FORMAT` */
export function decodeStateHeader(bytes: Uint8Array): StateHeader {
  const document = documentIn('ids-header', bytes, shapedVersion)
  const first = integerIn(document, 'first', 0, Number.MAX_SAFE_INTEGER - maxIdRecords)
  return {
    first,
    next: integerIn(document, 'next', first, first + maxIdRecords),
    ids: idsIn(document),
    ...clocksIn(document),
    ...summaryIn(document),
    ...(document.fields.version === shapedVersion && { shape: integerIn(document, 'shape', 1, maxInt32) }),
  }
}

export function encodeIdsRecord({ ids, clocks }: StoredIds): string {
  return `{"version":${formatVersion},${idsText(ids, clocks)}}`
}

/** @throws `FORMAT` */
export function decodeIdsRecord(bytes: Uint8Array): StoredIds {
  const document = documentIn('ids', bytes)
  return { ids: idsIn(document), ...clocksIn(document) }
}

/** Printable ASCII without the two characters that JSON escapes. */
const needsNoEscapes = /^[ !#-[\]-~]*$/

/** Each write of a state encodes all ids of its header again, and the test takes half the time of `JSON.stringify`. */
function quoted(id: string): string {
  return needsNoEscapes.test(id) ? `"${id}"` : JSON.stringify(id)
}

function idsText(ids: readonly StoredId[], clocks: WriteClocks | undefined): string {
  let text = ''
  for (const { id, ageMs, answer } of ids) {
    text += `${text === '' ? '' : ','}[${quoted(id)},${ageMs}${answer === undefined ? '' : `,${answer}`}]`
  }
  const columns = columnText(ids, 'fingerprints', 'digest') + columnText(ids, 'origins', 'origin')
  return `"ids":[${text}]${columns}${clocks === undefined ? '' : `,"clocks":[${clocks.member},${clocks.broker}]`}`
}

/** A column has a text or null for each id. It is left out if no id has a text. */
function columnText(ids: readonly StoredId[], name: string, field: 'digest' | 'origin'): string {
  return ids.some((one) => one[field] !== undefined)
    ? `,"${name}":${JSON.stringify(ids.map((one) => one[field] ?? null))}`
    : ''
}

function columnIn({ fields, refusal }: Document, name: string, length: number): readonly (string | null)[] {
  const column = fields[name]
  if (column === undefined) return []
  const isCell = (cell: unknown): cell is string | null => cell === null || typeof cell === 'string'
  if (Array.isArray(column) && column.length === length && column.every(isCell)) return column
  throw refusal(name, 'it is not a list with a text or null for each id')
}

function idsIn(document: Document): readonly StoredId[] {
  const { fields, refusal } = document
  const { ids } = fields
  if (!Array.isArray(ids)) throw refusal('ids', 'it is not a list')
  const [digests, origins] = [columnIn(document, 'fingerprints', ids.length), columnIn(document, 'origins', ids.length)]
  return ids.map((entry: unknown, index) => {
    const [id, ageMs, answer]: readonly unknown[] = Array.isArray(entry) ? entry : []
    if (typeof id !== 'string' || !isWithin(ageMs, 0)) {
      throw refusal('ids', 'an entry is not a list of an id and its age')
    }
    try {
      const origin = origins[index]
      return {
        id,
        ageMs,
        answer: JSON.stringify(answer),
        digest: digests[index] ?? undefined,
        ...(origin && { origin }),
      }
    } catch {
      throw refusal('ids', 'a result is nested too deeply')
    }
  })
}

function clocksIn({ fields: { clocks }, refusal }: Document): Pick<StoredIds, 'clocks'> {
  if (clocks === undefined) return {}
  const [member, broker]: readonly unknown[] = Array.isArray(clocks) ? clocks : []
  if (isWithin(member, 0) && isWithin(broker, 0)) return { clocks: { member, broker } }
  throw refusal('clocks', 'it is not a list of two times')
}

/** A summary that cannot be read counts as none, because it only saves work. */
function summaryIn({ fields: { calls } }: Document): Pick<StateHeader, 'summary'> {
  const [deadline, count, characters]: readonly unknown[] = Array.isArray(calls) ? calls : []
  const isCount = (value: unknown): value is number => isWithin(value, 0)
  return isCount(deadline) && isCount(count) && isCount(characters) ? { summary: { deadline, count, characters } } : {}
}
