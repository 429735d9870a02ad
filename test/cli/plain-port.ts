/**
 * A port of our own, written from golden-vectors/README.md without the library's code, and wrong copies of it.
 * It names no details of a refusal, and its rule takes no token. It gives an instant only for `wait`, hides the offset
 * of the lease, and ranks the holder as 0. It has no headers, refuses a value of length zero and the token `-1:-1`, and
 * parses the text of a token loosely.
 */
import { murmur2 } from '../format/murmur2.js'

export type Flaw =
  | 'a signed hash'
  | 'an epoch compared alone'
  | 'trailing bytes accepted'
  | 'an anchor at the present time'
  | 'any version accepted'
  | 'invalid UTF-8 accepted'
  | 'a negative token accepted'
  | 'numbers as doubles'
  | 'a roster in the order of first registration'
  | 'a rank for the holder'
  | 'a lease that is live at its deadline'
  | 'a decoder that refuses everything'

type Row = readonly string[]
type Field = 'name' | 'no name' | 'token id' | 'token epoch' | 'time' | 'kind'

const registration: readonly Field[] = ['name', 'time']
const lease: readonly Field[] = ['name', 'token id', 'token epoch', 'time', 'time']
const kinds = ['registration', 'lease']
const keyLayout = (isLease: boolean): readonly Field[] => ['kind', 'name', isLease ? 'no name' : 'name']
const bitsOf = (field: Field): number => (field === 'token id' || field === 'time' ? 64 : 16)

class Refused extends Error {}

export function lineOf(row: Row): string {
  const columns = row.join('\t')
  return `${columns}\t${murmur2(Buffer.from(columns))}`
}

/** What the port prints for `input`. It leaves out a line whose valid input it refuses. */
export function plainPort(input: string, flaw?: Flaw): string {
  const [first = '', ...lines] = input.trimEnd().split('\n')
  const printed = lines.flatMap((line) => {
    const [name = '', ...columns] = line.split('\t').slice(0, -1)
    const answer = unlessRefused(() => answerOf(name.split('/')[0] ?? '', columns, flaw))
    return answer === undefined ? [] : [lineOf([name, ...answer])]
  })
  return `${[first, ...printed].join('\n')}\n`
}

function answerOf(group: string, columns: Row, flaw?: Flaw): Row | undefined {
  const [a = '', b = '', c = ''] = columns
  const last = columns.at(-1) ?? ''
  switch (group) {
    case 'keys': {
      const [kind, ...names] = decodeKey(last, flaw)
      return [kinds[Number(kind)] ?? '', ...names, encode(keyLayout(false), [String(kinds.indexOf(a)), b, c])]
    }
    case 'registrations':
      return [...decode(registration, last, flaw), encode(registration, columns)]
    case 'leases':
      return [...decode(lease, last, flaw), encode(lease, columns)]
    case 'tombstones':
      return [a, String(a === '-')]
    case 'partitions': {
      const hash = murmur2(Buffer.from(a, 'hex'))
      return [a, String(hash), c, String((flaw === 'a signed hash' ? Math.abs(hash) : hash & 0x7fffffff) % Number(c))]
    }
    case 'tokens':
      return [a, ...tokenAnswer(columns, flaw)]
    case 'malformed': {
      const decoded = unlessRefused(() =>
        a === 'key' ? decodeKey(b, flaw) : decode(a === 'lease' ? lease : registration, b, flaw),
      )
      return [a, b, decoded === undefined ? 'refused' : 'accepted', '-', '-']
    }
    case 'folds':
      return [a, b, c, ...fold(b, listOf(c), flaw)]
    case 'decisions':
      return [...columns.slice(0, -2), ...decide(columns, flaw)]
    default:
      return undefined
  }
}

function encode(layout: readonly Field[], values: Row): string {
  const number = (bits: number, value: string | number): string =>
    BigInt.asUintN(bits, BigInt(value))
      .toString(16)
      .padStart(bits / 4, '0')
  const fields = layout.map((field, at) => {
    const value = values[at] ?? ''
    return field === 'name' ? number(16, value.length / 2) + value : number(bitsOf(field), value)
  })
  return `0000${fields.join('')}`
}

function decodeKey(hex: string, flaw?: Flaw): Row {
  return decode(keyLayout(hex.slice(4, 8) === '0001'), hex, flaw)
}

/** The fields, with names in hex and numbers in decimal. */
function decode(layout: readonly Field[], hex: string, flaw?: Flaw): Row {
  let rest = hex
  const take = (bytes: number): string => {
    demand(rest.length >= bytes * 2)
    const taken = rest.slice(0, bytes * 2)
    rest = rest.slice(bytes * 2)
    return taken
  }
  const number = (bits: number): bigint => BigInt.asIntN(bits, BigInt(`0x${take(bits / 8)}`))
  demand(flaw !== 'a decoder that refuses everything')
  demand(number(16) === 0n || flaw === 'any version accepted')
  const fields = layout.map((field) => {
    const value = number(bitsOf(field))
    if (field === 'name' || field === 'no name') {
      demand(field === 'name' ? value > 0 && value < 250 : value === 0n)
      const name = take(Number(value))
      demand(
        Buffer.from(Buffer.from(name, 'hex').toString()).toString('hex') === name || flaw === 'invalid UTF-8 accepted',
      )
      return name
    }
    if (field === 'kind') demand(value === 0n || value === 1n)
    else if (field !== 'time') demand(value >= 0 || flaw === 'a negative token accepted')
    return String(flaw === 'numbers as doubles' ? BigInt(Number(value)) : value)
  })
  demand(rest === '' || flaw === 'trailing bytes accepted')
  return fields
}

function tokenAnswer([check, a = '', b = '', c = '']: Row, flaw?: Flaw): Row {
  const halves = (hex: string): Row => Buffer.from(hex, 'hex').toString().split(':')
  if (check === 'text') return [...halves(c), Buffer.from(`${a}:${b}`).toString('hex')]
  if (check === 'refused') return [/^\d+:\d+$/.test(halves(a).join(':')) ? 'accepted' : a]
  if ([...halves(a), ...halves(b)].some((half) => BigInt(half) < 0)) return [a, b, 'refused']
  const compare = (at: number): number => Math.sign(Number(BigInt(halves(a)[at] ?? '') - BigInt(halves(b)[at] ?? '')))
  return [a, b, String(flaw === 'an epoch compared alone' ? compare(1) : compare(0) || compare(1))]
}

function fold(role: string, records: readonly Row[], flaw?: Flaw): Row {
  let held: Row = ['-']
  const roster = new Map<string, Row>()
  for (const [offset = '', key = '', value = ''] of records) {
    const [kind, ofRole, member = ''] = decodeKey(key, flaw)
    if (ofRole !== role) continue
    if (kind === '1') {
      held = value === '-' ? ['-'] : [...decode(lease, value, flaw), '-']
      continue
    }
    if (value === '-' || flaw !== 'a roster in the order of first registration') roster.delete(member)
    if (value !== '-') roster.set(member, [member, offset, decode(registration, value, flaw)[1] ?? ''])
  }
  const waiting = [...roster.keys()].filter((member) => member !== held[0] || flaw === 'a rank for the holder')
  const ranked = [...roster].map(([member, row]) => [...row, member === held[0] ? 0 : waiting.indexOf(member)].join())
  return [held.join(), ranked.join(';')]
}

function decide([, self, , held = '', listed = '', time = '', stagger = '']: Row, flaw?: Flaw): Row {
  const [roster, now] = [listOf(listed), BigInt(time)]
  const own = roster.find(([member]) => member === self)
  if (own === undefined) return ['register', '-']
  const [holder, , , , deadline] = held.split(',')
  const anchor = BigInt(deadline ?? (flaw === 'an anchor at the present time' ? time : (own[2] ?? '')))
  const isLive = flaw === 'a lease that is live at its deadline' ? now <= anchor : now < anchor
  if (holder === self && isLive) return ['hold', '-']
  const rank = holder === self ? 0 : roster.filter(([member]) => member !== holder).indexOf(own)
  const slot = anchor + BigInt(rank) * BigInt(stagger)
  return now < slot ? ['wait', String(slot)] : ['challenge', '-']
}

function listOf(column: string): readonly Row[] {
  return column === '' ? [] : column.split(';').map((element) => element.split(','))
}

function demand(isValid: boolean): void {
  if (!isValid) throw new Refused()
}

function unlessRefused<Result>(compute: () => Result): Result | undefined {
  try {
    return compute()
  } catch (error) {
    if (error instanceof Refused) return undefined
    throw error
  }
}
