/** Decodes the committed records by the published formats, with no code of the library: who owned what, who wrote what, and the groups' offsets. */
import { WireReader } from '../../../support/wire.js'
import { walletFleet } from '../wallets/workload.js'
import { fleetName, type Payload, topics } from '../workload.js'
import { type Evidence, groupBy, type LogRecord } from './evidence.js'
import { type TransferHistory, transferHistoryOf } from './transfer-history.js'
import { type WalletHistory, walletHistoryOf } from './wallet-history.js'

export interface Term {
  readonly stream: string
  readonly term: number
  readonly owner: string
  /** Undefined for a role. */
  readonly fleet?: string
  /** The record that began the term. */
  readonly grant: LogRecord
  /** The record that ended it: a release, the next grant, or the end of the owner's session. */
  end?: LogRecord
}

export interface Write extends Payload, LogRecord {
  readonly term: number
}

export interface History extends Evidence, WalletHistory, TransferHistory {
  /** By stream, in the order of the log. The members' own roles and the wallets' partitions are among the streams. */
  readonly terms: ReadonlyMap<string, readonly Term[]>
  /** The committed writes by stream, in the order of the log. */
  readonly writes: ReadonlyMap<string, readonly Write[]>
  /** The committed offsets by `GROUP TOPIC PARTITION`, in the order of the log. */
  readonly commits: ReadonlyMap<string, readonly { readonly offset: number }[]>
  /** The roles of the fleets' members, `FLEET/MEMBER`, by their tokens. */
  readonly members: ReadonlyMap<string, string>
}

const leaseKind = 1
const memberKind = 0
const entityKind = 1
const termTag = 4
const offsetKeyVersion = 1

export function historyOf(evidence: Evidence): History {
  const committed = (topic: string): LogRecord[] =>
    evidence.records.filter((record) => record.topic === topic && record.outcome === 'committed')
  const ofRoles = roleTerms(committed(topics.coordination))
  const fleets = evidence.placement === 'partition' ? [fleetName, walletFleet] : [fleetName]
  const ofFleets = fleets.flatMap((fleet) => entityTerms(committed(topics.fleet), fleet))
  const ofMembers = ofRoles.filter(({ stream, owner }) => fleets.some((fleet) => stream === `${fleet}/${owner}`))
  // A record outside a transaction is visible too, and no broker has fenced it.
  const writes = evidence.records.filter((record) => isGuarded(record) && isVisible(record)).map(writeOf)
  return {
    ...evidence,
    ...walletHistoryOf(evidence),
    ...transferHistoryOf(evidence.hasTransfers ? evidence : { followed: [] }),
    terms: groupBy([...ofRoles, ...ofFleets], ({ stream }) => stream),
    writes: groupBy(writes, ({ key }) => key),
    commits: groupBy(committed(topics.offsets).flatMap(commitOf), ({ key }) => key),
    members: new Map(ofMembers.map(({ grant, stream }) => [grant.token, stream])),
  }
}

export function isGuarded({ topic }: LogRecord): boolean {
  return topic === topics.events || topic === topics.results
}

export function isVisible({ outcome }: LogRecord): boolean {
  return outcome === 'committed' || outcome === 'plain'
}

export function termOf({ terms }: History, stream: string, number: number): Term | undefined {
  return terms.get(stream)?.find(({ term }) => term === number)
}

/** A member keeps its entities when it wins its own role again, so their terms may have several tokens. */
export function isOwnersToken({ members }: History, { fleet, owner, grant }: Term, token: string): boolean {
  return fleet === undefined ? token === grant.token : members.get(token) === `${fleet}/${owner}`
}

function writeOf(record: LogRecord): Write {
  const payload: Payload = JSON.parse(record.value)
  return { ...record, ...payload, term: Number(record.termHeader) }
}

function commitOf(record: LogRecord): { key: string; offset: number }[] {
  const key = new WireReader(Buffer.from(record.key, 'latin1'))
  if (key.int16() !== offsetKeyVersion) return []
  return [
    { key: `${key.string()} ${key.string()} ${key.int32()}`, offset: Number(behindVersion(record.value).int64()) },
  ]
}

function behindVersion(bytes: string): WireReader {
  return new WireReader(Buffer.from(bytes.slice(2), 'latin1'))
}

function roleTerms(records: readonly LogRecord[]): readonly Term[] {
  const terms: Term[] = []
  const newest = new Map<string, Term>()
  for (const record of records) {
    const key = behindVersion(record.key)
    if (key.int16() !== leaseKind) continue
    const stream = key.string() ?? ''
    const owner = record.value === '' ? '' : (behindVersion(record.value).string() ?? '')
    const next = { stream, owner, term: Number(record.termHeader ?? record.offset), grant: record }
    const last = newest.get(stream)
    if (continues(last, next) && last?.grant.token === record.token) continue
    if (last !== undefined) last.end ??= record
    if (owner === '') continue
    terms.push(next)
    newest.set(stream, next)
  }
  return terms
}

function entityTerms(records: readonly LogRecord[], fleet: string): readonly Term[] {
  const terms: Term[] = []
  const newest = new Map<string, Term>()
  const sessions = new Map<string, number | undefined>()
  for (const record of records) {
    const key = behindVersion(record.key)
    const kind = key.int16()
    if (kind !== memberKind && kind !== entityKind) continue
    if (key.string() !== fleet) continue
    const name = key.string() ?? ''
    if (kind === memberKind) {
      if (sessions.get(name) === sessionOf(record)) continue
      sessions.set(name, sessionOf(record))
      for (const term of newest.values()) if (term.owner === name) term.end ??= record
      continue
    }
    const { owner, session, term } = entityRowOf(record)
    const next: Term = { stream: name, owner, fleet, term, grant: record }
    const last = newest.get(name)
    if (continues(last, next)) continue
    if (last !== undefined) last.end ??= record
    // A handoff to a session that has ended leaves the entity vacant.
    if (sessions.get(owner) !== session) continue
    terms.push(next)
    newest.set(name, next)
  }
  return terms
}

function continues(last: Term | undefined, next: Term): boolean {
  return last?.term === next.term && last.owner === next.owner && last.end === undefined
}

function sessionOf({ value, offset }: LogRecord): number | undefined {
  if (value === '') return undefined
  const session = Number(behindVersion(value).int64())
  return session === -1 ? offset : session
}

function entityRowOf({ value, offset }: LogRecord): { owner: string; session: number; term: number } {
  if (value === '') return { owner: '', session: -1, term: offset }
  const reader = behindVersion(value)
  const row = { owner: reader.string() ?? '', session: Number(reader.int64()), term: offset }
  reader.int64() // Since.
  for (let left = reader.int16(); left > 0; left--) {
    const tag = reader.int16()
    const field = reader.bytes(reader.int16())
    if (tag === termTag) row.term = Number(field.readBigInt64BE())
  }
  return row
}
