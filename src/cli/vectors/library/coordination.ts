/** Checks this library against the vectors of the coordination topic, of notes and of positions. */
import { throws } from 'node:assert'
import { decodeFleetKey } from '../../../format/fleet/key.js'
import {
  compareIncarnations,
  decodeIncarnation,
  decodeTerm,
  encodeIncarnation,
  encodeTerm,
} from '../../../format/headers.js'
import { type CoordinationKey, decodeKey, encodeKey } from '../../../format/key.js'
import { decodeLease, encodeLease } from '../../../format/lease.js'
import { parseMemberId, parseRole } from '../../../format/names.js'
import { decodeNotesKey, encodeNotesKey } from '../../../format/notes/key.js'
import { decodeAckRow, decodeOrdersRow, encodeAckRow, encodeOrdersRow } from '../../../format/notes/orders.js'
import {
  decodeDueRow,
  decodeNoteRow,
  decodeRunRow,
  encodeDueRow,
  encodeNoteRow,
  encodeRunRow,
} from '../../../format/notes/rows.js'
import { murmur2, rolePartition } from '../../../format/partition.js'
import {
  decodePositionKey,
  decodePositionRow,
  encodePositionKey,
  encodePositionRow,
  type PositionKey,
  type PositionRow,
} from '../../../format/position.js'
import { decodeRegistration, encodeRegistration } from '../../../format/registration.js'
import { FencingToken } from '../../../format/token.js'
import { isTombstone } from '../../../format/tombstone.js'
import { bothWays, type Checks, type Fields, refuses, same, unhex } from './check.js'
import {
  type DecisionVector,
  type FoldVector,
  improvedRules,
  type LeaseFields,
  ourDecision,
  ourFold,
} from './shared-rules.js'

const decoders = { key: decodeKey, registration: decodeRegistration, lease: decodeLease }

export const coordinationChecks: Checks = {
  keys({ kind, member, bytes, ...vector }: Fields<'kind' | 'role' | 'member' | 'bytes'>) {
    const role = parseRole(vector.role)
    const key: CoordinationKey =
      kind === 'lease' ? { kind, role } : { kind: 'registration', role, member: parseMemberId(member) }
    bothWays(encodeKey, decodeKey, key, unhex(bytes))
  },
  registrations({ member, registered_at, bytes }: Fields<'member' | 'registered_at' | 'bytes'>) {
    const registration = { member: parseMemberId(member), registeredAt: BigInt(registered_at) }
    bothWays(encodeRegistration, decodeRegistration, registration, unhex(bytes))
  },
  leases(vector: LeaseFields & Fields<'bytes'>) {
    const token = FencingToken.of(BigInt(vector.producer_id), vector.producer_epoch)
    const times = { grantedAt: BigInt(vector.granted_at), deadline: BigInt(vector.deadline) }
    bothWays(encodeLease, decodeLease, { member: parseMemberId(vector.member), token, ...times }, unhex(vector.bytes))
  },
  tombstones: ({ value, tombstone }: { value: string | null; tombstone: boolean }) =>
    same(isTombstone(value === null ? null : unhex(value)), tombstone),
  partitions({ role, partitions, ...wanted }: Fields<'role', 'murmur2' | 'partitions' | 'partition'>) {
    same([murmur2(Buffer.from(role)), rolePartition(role, partitions)], [wanted.murmur2, wanted.partition])
  },
  tokens(vector: Fields<'check' | 'producer_id' | 'text' | 'left' | 'right', 'producer_epoch' | 'compare'>) {
    const { check, text, compare } = vector
    if (check === 'refused') return throws(() => FencingToken.parse(text), /must read like/)
    if (check === 'text') {
      const token = FencingToken.of(BigInt(vector.producer_id), vector.producer_epoch)
      return same([token.toString(), FencingToken.parse(text)], [text, token])
    }
    const [left, right] = [tokenOrNone(vector.left), tokenOrNone(vector.right)]
    same(
      [FencingToken.compare(left, right), left.supersedes(right), left.equals(right)],
      [compare, compare === 1, compare === 0],
    )
  },
  malformed: (vector: Fields<'bytes' | 'part', 'offset'> & { decoder: keyof typeof decoders }) =>
    refuses(decoders[vector.decoder], unhex(vector.bytes), vector),
  headers(
    vector: Fields<'check' | 'random' | 'birth' | 'registered_at' | 'bytes' | 'left' | 'right' | 'term', 'compare'>,
  ) {
    const [{ check }, bytes] = [vector, unhex(vector.bytes)]
    if (check === 'term') return bothWays(encodeTerm, decodeTerm, BigInt(vector.term), bytes)
    if (check === 'term-refused') return same(decodeTerm(bytes), undefined)
    if (check === 'incarnation-refused') return same(decodeIncarnation(bytes), undefined)
    if (check === 'incarnation') {
      const fields = {
        id: unhex(vector.random),
        birth: BigInt(vector.birth),
        registeredAt: BigInt(vector.registered_at),
      }
      return bothWays(encodeIncarnation, decodeIncarnation, fields, bytes)
    }
    const [left, right] = [decodeIncarnation(unhex(vector.left)), decodeIncarnation(unhex(vector.right))]
    same(left && right && [compareIncarnations(left, right), compareIncarnations(right, left)], [
      vector.compare,
      0 - vector.compare,
    ])
  },
  folds: (vector: FoldVector) =>
    improvedRules.has(vector.rule) ? 'improved' : same(ourFold(vector), { lease: vector.lease, roster: vector.roster }),
  decisions: (vector: DecisionVector) =>
    improvedRules.has(vector.rule)
      ? 'improved'
      : same(ourDecision(vector), { decision: vector.decision, instant: vector.instant }),
}

function tokenOrNone(text: string): FencingToken {
  return text === '-1:-1' ? FencingToken.NO_EPOCH : FencingToken.parse(text)
}

const noteEncoders = {
  key: encodeNotesKey,
  note: encodeNoteRow,
  due: encodeDueRow,
  run: encodeRunRow,
  orders: encodeOrdersRow,
  ack: encodeAckRow,
}
const noteDecoders = {
  key: decodeNotesKey,
  note: decodeNoteRow,
  due: decodeDueRow,
  run: decodeRunRow,
  orders: decodeOrdersRow,
  ack: decodeAckRow,
}

type NoteVector = Fields<'hex' | 'part'> & { thing: keyof typeof noteDecoders; fields: { term?: string } }

const noteFieldsOf = ({ fields }: NoteVector): object => ({ ...fields, term: fields.term && BigInt(fields.term) })

export const noteChecks: Checks = {
  valid: (vector: NoteVector) =>
    bothWays<never>(
      noteEncoders[vector.thing],
      noteDecoders[vector.thing],
      noteFieldsOf(vector) as never,
      unhex(vector.hex),
    ),
  readable: (vector: NoteVector) =>
    same(noteDecoders[vector.thing](unhex(vector.hex)), vector.fields && noteFieldsOf(vector)),
  malformed: (vector: NoteVector) => refuses(noteDecoders[vector.thing], unhex(vector.hex), vector),
}

export const positionChecks: Checks = {
  keys({ fields, hex }: { fields: PositionKey; hex: string }) {
    bothWays(encodePositionKey, decodePositionKey, fields, unhex(hex))
    same([decodeNotesKey(unhex(hex)), decodeFleetKey(unhex(hex))], [undefined, { kind: 'unknown', number: 9 }])
  },
  values: ({ fields, hex }: { fields: PositionRow; hex: string }) =>
    bothWays(encodePositionRow, decodePositionRow, { ...fields, offset: BigInt(fields.offset) }, unhex(hex)),
}
