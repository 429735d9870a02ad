/** The rules for the exit notices of a run with `--crashes`. */
import { topics } from '../workload.js'
import { entriesOf } from './evidence.js'
import type { History } from './history.js'

/** Each notice with the term that it names, and the next term of that role. */
function noticesOf({ records, terms }: History) {
  const ofRoles = [...terms.values()].flat().filter(({ grant }) => grant.topic === topics.coordination)
  return records
    .filter(({ exitedHeader }) => exitedHeader !== undefined)
    .map((notice) => {
      const named = ofRoles.find(
        ({ term, grant }) => grant.partition === notice.partition && String(term) === notice.exitedHeader,
      )
      return { notice, named, next: named && terms.get(named.stream)?.find(({ term }) => term > named.term) }
    })
}

export function* falseNotices(history: History): Iterable<string> {
  const crashes = entriesOf(history.journal, 'fault').filter(({ kind }) => ['throw', 'reject', 'exit'].includes(kind))
  const roles = new Set(history.streams.map(({ name }) => name))
  for (const { notice, named } of noticesOf(history)) {
    const says = `${notice.topic}-${notice.partition}@${notice.offset} ends term ${notice.exitedHeader}`
    if (named === undefined || !roles.has(named.stream)) yield `${says}, which no role had`
    else if (!notice.key.includes(named.stream) || !notice.key.endsWith(named.owner)) yield `${says} under another key`
    else if (
      !crashes.some(({ member, beganAt, at }) => member === named.owner && at >= named.grant.at && beganAt <= notice.at)
    )
      yield `${says}, whose leader had not crashed`
  }
}

/** A healthy leader always has two thirds of its lease left, so no expiry explains a takeover within one third. */
export function noticeCoverage(history: History): Readonly<Record<string, number>> {
  const notices = noticesOf(history)
  const quick = notices.filter(({ notice, named, next }) => {
    if (next === undefined || next.owner === named?.owner) return false
    return next.grant.offset > notice.offset && next.grant.at - notice.at < history.leaseMs / 3
  })
  return { 'notices of leaders': notices.length, 'takeovers within a third of a lease after a notice': quick.length }
}

export function* uselessNotices(history: History): Iterable<string> {
  for (const [name, count] of Object.entries(noticeCoverage(history))) if (count === 0) yield `there were no ${name}`
}
