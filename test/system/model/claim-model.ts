/**
 * The model of claims: three members that claim one entity, check and commit, give it up, are evicted and join again, on one partition whose markers
 * come whenever they like.
 *
 * What the log says, and whether a claim may be committed, is asked of `src`: the markers, the codecs, the view and the judge. What stands here is
 * what surrounds them: the order of a claim as `topics/table/claims.ts` has it, and what a broker does.
 */

import { encodeEntityRow } from '../../../src/format/fleet/entity.js'
import { encodeFleetKey } from '../../../src/format/fleet/key.js'
import { encodeMemberRow } from '../../../src/format/fleet/member.js'
import type { MemberId } from '../../../src/format/names.js'
import { parseMemberId } from '../../../src/format/names.js'
import type { ProducedRecord } from '../../../src/kafka/requests/record-types.js'
import { keyText } from '../../../src/topics/table/judge.js'
import type { Model, Step } from './checker.js'
import { judgements, newestSeen, ownersSeen, settledAt } from './claim-reader.js'
import { decidedOffsets, trueOwner } from './claim-truth.js'
import type { ClaimBounds, Claimer, ClaimWorld } from './claim-world.js'
import { entityKey, fleet } from './claim-world.js'
import type { Log, ProducerIdAndEpoch } from './world.js'
import { appended } from './world.js'

export function claimModel({ members: count, ...budget }: ClaimBounds): Model<ClaimWorld> {
  let log: Log = { batches: [], ticks: [], end: 0n, text: '' }
  const ids = ['a', 'b', 'c'].slice(0, count).map(parseMemberId)
  const joined = ids.map((id, index): Claimer => {
    const idAndEpoch = { producerId: BigInt(index + 1), producerEpoch: 0 }
    const session = log.end
    log = written(written(log, idAndEpoch, [memberRow(id)]), idAndEpoch, 'commit')
    return { id, idAndEpoch, transaction: 'none', ownEpoch: 0, session, phase: { at: 'idle' }, read: 0 }
  })
  const members = joined.map((member) => ({ ...member, read: log.batches.length }))
  return { initial: { log, members, budget }, next: stepsOf, key: keyOf }
}

function stepsOf(world: ClaimWorld): readonly Step<ClaimWorld>[] {
  return world.members.flatMap((member, index) => [
    ...coordinate(world, index, member),
    ...act(world, index, member),
    ...evict(world, index, member),
    ...rejoin(world, index, member),
  ])
}

/** The marker of a transaction that was decided comes at some time. */
function coordinate(world: ClaimWorld, index: number, member: Claimer): readonly Step<ClaimWorld>[] {
  const { transaction, idAndEpoch, id } = member
  if (transaction !== 'committing' && transaction !== 'aborting') return []
  const marker = transaction === 'committing' ? 'commit' : 'abort'
  const log = written(world.log, idAndEpoch, marker)
  return [
    checked(replaced({ ...world, log }, index, { ...member, transaction: 'none' }), `the ${marker} marker of ${id}`),
  ]
}

function act(world: ClaimWorld, index: number, member: Claimer): readonly Step<ClaimWorld>[] {
  const { log } = world
  const { id, phase, transaction, session, idAndEpoch, read } = member
  const to = (change: Partial<Claimer>, from: ClaimWorld = world) => replaced(from, index, { ...member, ...change })
  const isFenced = member.ownEpoch !== idAndEpoch.producerEpoch
  switch (phase.at) {
    case 'idle': {
      const vacant = ownersSeen(log, read).find(({ seen }) => seen === undefined)
      if (transaction !== 'none' || vacant === undefined) return []
      if (isFenced) return [checked(to({ phase: { at: 'ended' } }), `${id} is refused`)]
      return spending(world, 'claims', (left) => {
        const claimed = written(log, idAndEpoch, [entityRow(id, session)])
        const next = { phase: { at: 'claiming', row: log.end }, transaction: 'open', read: vacant.read } as const
        return checked(to(next, { ...left, log: claimed }), `${id} claims`, ['a claim'])
      })
    }
    case 'claiming': {
      const { row } = phase
      return judgements(log, read, row, idAndEpoch.producerId).map(({ seen: objection, read: after }) => {
        if (objection === undefined) {
          return checked(to({ phase: { at: 'deciding', row }, read: after }), `${id} may commit`)
        }
        const isOver = { phase: { at: 'ended' } } as const
        const isAborted = { phase: { at: 'idle' }, transaction: 'aborting' } as const
        const state = to({ ...(isFenced ? isOver : isAborted), read: after })
        return checked(state, `${id} aborts its claim, which is ${objection}`, [`a claim that is ${objection}`])
      })
    }
    case 'deciding': {
      const { row } = phase
      if (isFenced) {
        return [checked(to({ phase: { at: 'ended' } }), `${id} is refused at its commit`, ['a commit refused'])]
      }
      const committed = to({ phase: { at: 'hoping', row }, transaction: 'committing' })
      const step = checked(committed, `${id} commits its claim`)
      return [{ ...step, breaches: [...breachesOfClaim(world, id, row), ...step.breaches] }]
    }
    case 'hoping': {
      const { row } = phase
      const settled = settledAt(log, row, idAndEpoch.producerId)
      if (settled === undefined) return []
      return newestSeen(log, Math.max(read, settled), row).map(({ seen: isNewest, read: after }) =>
        isNewest
          ? checked(to({ phase: { at: 'serving', row }, read: after }), `${id} serves`, ['a claim won'])
          : checked(to({ phase: { at: 'idle' }, read: after }), `${id} sees a row above its own`),
      )
    }
    case 'serving': {
      if (isFenced) return [checked(to({ phase: { at: 'ended' } }), `${id} is refused while it serves`)]
      if (transaction !== 'none') return []
      return spending(world, 'releases', (left) => {
        const released = written(log, idAndEpoch, [{ ...entityRow(id, session), value: null }])
        const next = { phase: { at: 'releasing', row: log.end }, transaction: 'open' } as const
        return checked(to(next, { ...left, log: released }), `${id} gives the entity up`, ['a release'])
      })
    }
    case 'releasing': {
      if (isFenced) return [checked(to({ phase: { at: 'ended' } }), `${id} is refused at its release`)]
      if (transaction === 'open') return [checked(to({ transaction: 'committing' }), `${id} commits its release`)]
      const upTo = settledAt(log, phase.row, idAndEpoch.producerId)
      if (upTo === undefined) return []
      return [checked(to({ phase: { at: 'idle' }, read: Math.max(read, upTo) }), `${id} has read its release`)]
    }
    case 'joining': {
      const upTo = settledAt(log, phase.row, idAndEpoch.producerId)
      if (upTo === undefined) return []
      return [checked(to({ phase: { at: 'idle' }, session: phase.row, read: upTo }), `${id} has read its row`)]
    }
    case 'ended':
      return []
  }
}

/** Somebody bumps the member's epoch, which ends its transaction, and removes its row. The process learns of it when it is refused. */
function evict(world: ClaimWorld, index: number, member: Claimer): readonly Step<ClaimWorld>[] {
  const { transaction, idAndEpoch, id, phase } = member
  if (transaction === 'committing' || transaction === 'aborting' || phase.at === 'joining') return []
  if (member.ownEpoch !== idAndEpoch.producerEpoch) return []
  return spending(world, 'evictions', (left) => {
    const bumped = { ...idAndEpoch, producerEpoch: idAndEpoch.producerEpoch + 1 }
    const ended = transaction === 'open' ? written(world.log, bumped, 'abort') : world.log
    const log = written(ended, bumped, [{ ...memberRow(id), value: null }])
    const next = { ...member, idAndEpoch: bumped, transaction: 'committing' } as const
    return checked(replaced({ ...left, log }, index, next), `${id} is evicted`, [
      `an eviction of one that is ${phase.at}`,
    ])
  })
}

/** A new process under the same id, or the same one with a new session. */
function rejoin(world: ClaimWorld, index: number, member: Claimer): readonly Step<ClaimWorld>[] {
  const { transaction, idAndEpoch, id, phase } = member
  if (phase.at !== 'ended' || transaction !== 'none') return []
  return spending(world, 'rejoins', (left) => {
    const bumped = { ...idAndEpoch, producerEpoch: idAndEpoch.producerEpoch + 1 }
    const log = written(world.log, bumped, [memberRow(id)])
    const own = { idAndEpoch: bumped, ownEpoch: bumped.producerEpoch, read: 0 }
    const next = { ...member, ...own, phase: { at: 'joining', row: world.log.end }, transaction: 'committing' } as const
    return checked(replaced({ ...left, log }, index, next), `${id} joins again`, ['a member that joined again'])
  })
}

/** What must hold when a claim is decided: nobody has the entity by what was decided before, and no decided row will hide the claim. */
function breachesOfClaim(world: ClaimWorld, id: MemberId, row: bigint): readonly string[] {
  const later = decidedOffsets(world).find((offset) => offset > row)
  if (later !== undefined) return [`${id} commits its claim at ${row} below the row at ${later}`]
  const owner = trueOwner(world)
  return owner === undefined ? [] : [`${id} commits its claim at ${row}, and ${owner} owns the entity`]
}

/** A step, with what must hold after each: whoever serves and is not refused is the one owner, and whoever reads everything knows it. */
function checked(state: ClaimWorld, label: string, sights: readonly string[] = []): Step<ClaimWorld> {
  const serving = state.members.filter(
    ({ phase, ownEpoch, idAndEpoch }) => phase.at === 'serving' && ownEpoch === idAndEpoch.producerEpoch,
  )
  const owner = trueOwner(state)
  const breaches: string[] = []
  if (serving.length > 1) breaches.push(`${serving.map(({ id }) => id).join(' and ')} serve the entity`)
  for (const { id } of serving) if (id !== owner) breaches.push(`${id} serves the entity of ${owner ?? 'nobody'}`)
  if (state.members.every(({ transaction }) => transaction !== 'committing')) {
    const [reader] = ownersSeen(state.log, state.log.batches.length)
    if (reader?.seen !== owner) breaches.push(`a reader takes ${reader?.seen} for the owner, who is ${owner}`)
  }
  return { label, state, breaches, sights }
}

function written(
  log: Log,
  idAndEpoch: ProducerIdAndEpoch,
  content: readonly ProducedRecord[] | 'commit' | 'abort',
): Log {
  const [record] = typeof content === 'string' ? [] : content
  const text =
    record === undefined
      ? String(content)
      : `${keyText(record.key ?? new Uint8Array())}${record.value === null ? '-' : '+'}`
  return appended(
    log,
    0,
    `${idAndEpoch.producerId}:${idAndEpoch.producerEpoch} ${text}`,
    { ...idAndEpoch, transactional: true },
    content,
  )
}

function memberRow(member: MemberId): ProducedRecord {
  const row = { isGone: false, weight: 1, protocolLevel: 0, shardSets: new Map(), isJoined: true }
  const value = encodeMemberRow({ ...row, isDraining: false, isSaturated: false })
  return { key: encodeFleetKey({ kind: 'member', fleet, member }), value, headers: [], timestamp: 0n }
}

function entityRow(member: MemberId, session: bigint): ProducedRecord {
  const value = encodeEntityRow({ owner: { member, session }, since: 0n, isClean: false })
  return { key: entityKey, value, headers: [], timestamp: 0n }
}

function replaced(world: ClaimWorld, index: number, member: Claimer): ClaimWorld {
  return { ...world, members: world.members.map((other, at) => (at === index ? member : other)) }
}

function spending(
  world: ClaimWorld,
  what: keyof ClaimWorld['budget'],
  step: (left: ClaimWorld) => Step<ClaimWorld>,
): readonly Step<ClaimWorld>[] {
  const left = world.budget[what]
  return left === 0 ? [] : [step({ ...world, budget: { ...world.budget, [what]: left - 1 } })]
}

function keyOf({ log, members, budget }: ClaimWorld): string {
  const ofMember = ({ idAndEpoch, transaction, ownEpoch, session, phase, read }: Claimer): string =>
    [idAndEpoch.producerEpoch, transaction, ownEpoch, session, phase.at, 'row' in phase ? phase.row : '', read].join(
      ' ',
    )
  return [log.text, Object.values(budget).join(), ...members.map(ofMember)].join('\n')
}
