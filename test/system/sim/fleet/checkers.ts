/** Holds the raw logs of a fleet against each other, and against what its users were told. */
import { readStamp } from '../../../../src/format/stamp.js'
import type { FleetHistory } from './history.js'
import type { Committed, Ledger } from './ledger.js'
import { committedIn } from './ledger.js'
import { dataTopic } from './names.js'
import type { FleetWorld } from './world.js'

/** A committed record of a user. */
interface Document extends Committed {
  readonly entity: string
  /** The number of the write. */
  readonly id: number
  /** By the stamp. */
  readonly term: bigint
}

/** Sentences on what did not hold. */
export function violationsOf(world: FleetWorld, ledger: Ledger): readonly string[] {
  const { entities, logs, history } = world
  const documents = entities.flatMap((entity, partition) =>
    committedIn(logs.of(dataTopic, partition))
      .toSorted((one, next) => Number(one.offset - next.offset))
      .map((record) => {
        const id = Number(new TextDecoder().decode(record.value ?? undefined))
        return { ...record, entity, id, term: readStamp(record.headers)?.term ?? -1n }
      }),
  )
  return [
    ...ledger.violations,
    ...outOfOrder(documents),
    ...ofStrangers(documents, ledger, world),
    ...missedAtStart(documents, history),
    ...wronglyAnswered(documents, history),
    // An entity without a row has neither a `last` nor a note.
    ...(world.isByPartition ? [] : [...wronglyStarted(history, ledger), ...lostNotes(history, ledger)]),
    ...history.violations,
  ]
}

const nameOf = ({ id, entity, term }: Document): string => `write ${id} of ${entity} in term ${term}`

/** Terms rise along a partition, and within a term the records lie in call order. */
function outOfOrder(documents: readonly Document[]): readonly string[] {
  return documents.flatMap((document, index) => {
    const before = documents[index - 1]
    if (before?.entity !== document.entity) return []
    const isInOrder = before.term === document.term ? before.id < document.id : before.term < document.term
    return isInOrder ? [] : [`${nameOf(document)} lies behind ${nameOf(before)}`]
  })
}

/** Only the owner writes in a term. */
function ofStrangers(documents: readonly Document[], { terms, writers }: Ledger, world: FleetWorld): readonly string[] {
  return documents.flatMap((document) => {
    const [term, writer] = [terms.get(document.term), writers.get(document.producerId)]
    const isOwner = term?.entity === world.rowOf(document.entity) && term.member === writer
    return isOwner ? [] : [`${nameOf(document)} is by ${writer}, who never had that term`]
  })
}

/** `start` can read everything that earlier terms will ever commit. */
function missedAtStart(documents: readonly Document[], { starts }: FleetHistory): readonly string[] {
  return starts.flatMap(({ entity, term, life, readableBelow }) =>
    documents
      .filter((document) => document.entity === entity && document.term < term && document.marker >= readableBelow)
      .map((document) => `${nameOf(document)} became visible after ${life} had started term ${term}`),
  )
}

/** An acknowledged write is there once, a refused one is not, and any other at most once. */
function wronglyAnswered(documents: readonly Document[], { writes }: FleetHistory): readonly string[] {
  const allowed = { acked: [1], refused: [0], unknown: [0, 1] }
  return writes.flatMap(({ outcome, life }, id) => {
    const times = documents.filter((document) => document.id === id).length
    return allowed[outcome].includes(times)
      ? []
      : [`write ${id} of ${life} was ${outcome}, and is there ${times} times`]
  })
}

/** `start` is told of a clean end only if there was one, and then gets its note. The end may be that of an earlier `start` in the same term. */
function wronglyStarted({ starts, finishes }: FleetHistory, { terms }: Ledger): readonly string[] {
  return starts.flatMap(({ entity, term, life, last }) => {
    const name = `${life} started ${entity} in term ${term}`
    const before = terms.get(term)?.before
    if (before === undefined) return [`${name}, which the log does not have`]
    const cleanEnds = [...(before.isClean ? [before] : []), ...finishes.filter((finish) => finish.term === term)]
    if (last?.isClean === false || cleanEnds.some(({ note }) => note === last?.note)) return []
    return [`${name} after ${JSON.stringify(last)}, and the log has ${before.isClean ? before.note : 'a crash'}`]
  })
}

/** A row passes on the newest note: that of the term's last `finish`, or else the one that the term was given. Only `forget` drops it. */
function lostNotes({ finishes, forgets }: FleetHistory, { terms }: Ledger): readonly string[] {
  return [...terms].flatMap(([term, { entity, member, before, end }]) => {
    const { note } = finishes.findLast((finish) => finish.term === term) ?? before
    if (end?.isClean !== true || end.note === note) return []
    const isForgotten = forgets.some((forget) => forget.entity === entity && forget.member === member)
    return isForgotten && end.note === undefined
      ? []
      : [`term ${term} of ${entity} left ${end.note} in place of ${note}`]
  })
}
