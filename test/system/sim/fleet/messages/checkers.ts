/** Holds the messages in the raw state topic against their causes, the states of their entities, and the calls of `receive`. */
import type { Applied } from '../codecs.js'
import { committedIn, type Ledger, textOf } from '../ledger.js'
import { effectsTopic } from '../names.js'
import type { FleetWorld } from '../world.js'
import { leftOverAttempts, overcounted } from './attempts.js'
import { mostReceiving } from './calm.js'
import { causeOfFeed, causeOfReceive, type Receive } from './history.js'
import { type LoggedMessage, loggedMessages, recordsIn } from './log.js'
import { wrongWatermarks } from './watermarks.js'

/** Append times are whole ms. */
const roundingMs = 2

const nameOf = ({ letter, entity, record }: LoggedMessage): string =>
  `letter ${letter.number} to ${entity} at ${record.offset}`
/** By the true clock. */
const dueAtOf = ({ record, afterMs }: LoggedMessage): number => record.appendedAt + afterMs
const endOf = ({ deletions }: LoggedMessage): number => Number(deletions[0]?.record.offset ?? Number.POSITIVE_INFINITY)
const isReceived = ({ deletions }: LoggedMessage): boolean => deletions[0]?.isDiscard === false

function groupsOf<T, Key>(items: readonly T[], keyOf: (item: T) => Key): ReadonlyMap<Key, readonly T[]> {
  const groups = new Map<Key, T[]>()
  for (const item of items) if (groups.get(keyOf(item))?.push(item) === undefined) groups.set(keyOf(item), [item])
  return groups
}

export function violationsOfMessages(world: FleetWorld, ledger: Ledger): readonly string[] {
  if (world.kind !== 'messages') return []
  const messages = loggedMessages(world)
  const effects = groupsOf(committedIn(world.logs.of(effectsTopic, 0)), ({ value }) => textOf(value))
  const timesOf = (effect: string): number => effects.get(effect)?.length ?? 0
  const byEntity = groupsOf(messages, ({ entity }) => entity)
  const ofState = world.entities.map((entity) => receivesIn(entity, byEntity.get(entity) ?? [], world))
  const calls = groupsOf(world.history.receives, ({ letter }) => letter)
  count(messages, world)
  return [
    ...withoutCause(messages, timesOf, world),
    ...messages.flatMap((message) => wronglyDeleted(message, world)),
    ...ofState.flatMap(({ violations }) => violations),
    ...wronglyCalled(messages, new Set(ofState.flatMap(({ stored }) => stored)), timesOf, world),
    ...[...byEntity.values()].flatMap((ofEntity) => outOfOrder(ofEntity, world)),
    ...messages.flatMap((message) => overcounted(message, calls.get(message.letter.number) ?? [], world, ledger)),
    ...leftOverAttempts(messages, world),
    ...unbounded(messages, calls),
    ...wrongWatermarks(messages, world),
  ]
}

/** A slow `receive` keeps its permit for a second, and gets none before its message is committed. */
function unbounded(
  messages: readonly LoggedMessage[],
  calls: ReadonlyMap<number, readonly Receive[]>,
): readonly string[] {
  const slotMs = 1_000
  const early = messages.filter(
    ({ letter, record }) =>
      letter.pauseMs > slotMs && calls.get(letter.number)?.some(({ at }) => at < record.markedAt + slotMs) === true,
  )
  return [...groupsOf(early, ({ partition, record }) => `${partition} ${record.marker}`).values()]
    .filter(({ length }) => length > mostReceiving)
    .map(({ length }) => `${length} slow receives began within a second in one process`)
}

/** Each send of a committed write makes one message, in the partition of its entity. No other write makes any. */
function withoutCause(
  messages: readonly LoggedMessage[],
  timesOf: (effect: string) => number,
  world: FleetWorld,
): readonly string[] {
  const { letters, feeds } = world.history
  const byLetter = groupsOf(messages, ({ letter }) => letter.number)
  const allowed = { acked: [1], refused: [0], unknown: [0, 1] }
  return [
    ...letters.flatMap(({ number, entity, afterMs, cause, copies }) => {
      const found = byLetter.get(number) ?? []
      const isRight = (message: LoggedMessage): boolean =>
        message.entity === entity && message.afterMs === afterMs && message.partition === world.partitionOf(entity)
      const keys = new Set(found.filter(isRight).map(({ key }) => key))
      const wanted = copies * timesOf(cause)
      return keys.size === wanted && found.length === wanted
        ? []
        : [`letter ${number} was sent ${wanted} times by '${cause}', and has ${keys.size} keys in its partition`]
    }),
    ...feeds.flatMap(({ outcome }, number) => {
      const times = timesOf(causeOfFeed(number))
      return allowed[outcome].includes(times) ? [] : [`feed ${number} was ${outcome}, and is there ${times} times`]
    }),
  ]
}

/** A discard may come too late, but no receive follows a deletion. */
function wronglyDeleted(message: LoggedMessage, { history }: FleetWorld): readonly string[] {
  return message.deletions.flatMap(({ isDiscard, record }, index) => {
    if (isDiscard) return history.discards.has(message.key) ? [] : [`${nameOf(message)} was discarded unasked`]
    if (index === 0) return []
    const first = message.deletions[0]?.isDiscard === true ? 'discarded' : 'received'
    return [`${nameOf(message)} was ${first}, and is received again at ${record.offset}`]
  })
}

/** Each transaction adds to the entity's state the receives of those messages that it deletes, in the same order. */
function receivesIn(
  entity: string,
  messages: readonly LoggedMessage[],
  world: FleetWorld,
): { readonly stored: readonly number[]; readonly violations: readonly string[] } {
  const violations: string[] = []
  const added: { readonly marker: bigint; readonly receive: number }[] = []
  let before: readonly number[] = []
  for (const { key, value, marker, offset } of recordsIn(world, world.partitionOf(entity))) {
    if (textOf(key) !== entity) continue
    const { receives = [] }: Partial<Applied> = value === null ? {} : JSON.parse(textOf(value))
    if (value !== null && before.some((receive, index) => receives[index] !== receive)) {
      violations.push(`the state of ${entity} at ${offset} loses receives`)
    }
    for (const receive of receives.slice(before.length)) added.push({ marker, receive })
    before = receives
  }
  const received = messages
    .filter((message) => isReceived(message) && message.letter.kind !== 'quiet')
    .sort((one, next) => endOf(one) - endOf(next))
  const inState = groupsOf(added, ({ marker }) => marker)
  const deleted = groupsOf(received, ({ deletions }) => deletions[0]?.record.marker ?? -1n)
  for (const marker of new Set([...inState.keys(), ...deleted.keys()])) {
    const applied = (inState.get(marker) ?? []).map(({ receive }) => world.history.receives[receive]?.letter).join()
    const gone = (deleted.get(marker) ?? []).map(({ letter }) => letter.number).join()
    if (applied !== gone)
      violations.push(`the commit at ${marker} of ${entity} applies [${applied}], and deletes [${gone}]`)
  }
  return { stored: added.map(({ receive }) => receive), violations }
}

/** `receive` gets committed messages only, and none early. Its records are committed with its state. */
function wronglyCalled(
  messages: readonly LoggedMessage[],
  stored: ReadonlySet<number>,
  timesOf: (effect: string) => number,
  { history, brokerClocks }: FleetWorld,
): readonly string[] {
  const byLetter = groupsOf(messages, ({ letter }) => letter.number)
  const calls = groupsOf(history.receives, ({ letter }) => letter)
  const uncalled = [...byLetter].filter(
    ([letter, copies]) => copies.filter(isReceived).length > (calls.get(letter)?.length ?? 0),
  )
  return [
    ...uncalled.map(([letter]) => `letter ${letter} was deleted without a call of receive`),
    ...history.receives.flatMap(({ letter, entity, at }, number) => {
      const [message] = byLetter.get(letter) ?? []
      const name = `receive ${number} of letter ${letter}`
      if (message?.entity !== entity) return [`${name} got what was not committed for ${entity}`]
      const earlyMs = dueAtOf(message) - at
      if (earlyMs > brokerClocks.spreadMs + roundingMs) return [`${name} was ${earlyMs.toFixed(0)} ms early`]
      const [inState, records] = [Number(stored.has(number)), timesOf(causeOfReceive(number))]
      if (inState !== records) return [`${name} is ${inState} times in the state, and has ${records} records`]
      return inState === 1 && message.letter.kind === 'bad' ? [`${name} threw, and took effect`] : []
    }),
  ]
}

/** No message of an entity is received while one is pending that must come first. */
function outOfOrder(messages: readonly LoggedMessage[], { history, counts }: FleetWorld): readonly string[] {
  const senderOf = ({ letter }: LoggedMessage): string | undefined => history.letters[letter.number]?.sender
  const comesFirst = (first: LoggedMessage, next: LoggedMessage): boolean => {
    // An owner that knows `next` has read the log up to its marker, and maybe no further.
    if (first.afterMs > 0 && next.afterMs > 0)
      return first.dueAt < next.dueAt && first.record.offset < next.record.marker
    return (
      first.afterMs === next.afterMs && senderOf(first) === senderOf(next) && first.letter.number < next.letter.number
    )
  }
  return messages.filter(isReceived).flatMap((next) => {
    const earlier = messages.filter((other) => endOf(other) > next.record.marker && comesFirst(other, next))
    if (earlier.some(({ record }) => record.marker > next.record.marker && record.markedAt > dueAtOf(next))) {
      counts.note('timer: due behind an open transaction')
    }
    if (earlier.some(({ dueAt }) => dueAt > next.dueAt)) counts.note('message: behind one with a later time')
    const first = earlier.find((other) => endOf(other) > endOf(next))
    return first === undefined ? [] : [`${nameOf(next)} was received before ${nameOf(first)}`]
  })
}

function count(messages: readonly LoggedMessage[], { counts, history }: FleetWorld): void {
  for (const message of messages) {
    const { afterMs, deletions, letter } = message
    if (isReceived(message)) counts.note(afterMs > 0 ? 'timer: received' : 'message: received')
    else if (deletions.length > 0) counts.note('message: discarded')
    if (deletions.length > 1) counts.note('discard: came too late')
    if (history.letters[letter.number]?.copies === 2) counts.note('message: of a record that was sent twice')
  }
  counts.note(
    'letter: not committed',
    history.letters.length - new Set(messages.map(({ letter }) => letter.number)).size,
  )
}
