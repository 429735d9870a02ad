/**
 * The story that the demo tells: a leader crashes, the next one is killed, the third is paused and woken, the fourth resigns.
 *
 * Each step waits for the event that it describes, and throws if the event does not come. `checker.ts` then checks the log independently.
 */
import type { CoordinationClient, LeadershipStatus } from '../../src/index.js'
import { type Cast, longestWaitMs, type Member, type Term } from './cast.js'
import { minCommittedPerTerm } from './checker.js'
import { machineNow, type Write } from './events.js'
import type { Narrator } from './narrator.js'
import { addPartitionUnder } from './old-token.js'

/** What the steps of the story use. */
export interface Stage extends Narrator {
  readonly cast: Cast
  /** A client that never contends: it only describes. */
  readonly observer: CoordinationClient
  readonly role: string
  readonly commandsTopic: string
  readonly bootstrap: readonly string[]
  readonly leaseMs: number
}

/** More than the checker requires, because a signal may interrupt the last write of a term. */
const writesPerTerm = minCommittedPerTerm + 25
const checkIntervalMs = 50
/** A leader writes several times within this time, so a signal after a random delay can hit any step of a write. */
const anyInstantMs = 10

/** Runs all steps; resolves with the terms whose leader crashed or was killed. */
export async function play(stage: Stage): Promise<{ readonly killedTerms: readonly bigint[] }> {
  const first = await acquired(stage, undefined)
  stage.tell(`${first.member.name} leads in term ${first.term}. Each later leader gets a higher term.`)
  stage.detail(`token ${first.token}, ${timeText(first.at - stage.cast.startedAt)} after the processes started`)
  await waiting(stage, stage.cast.othersThan(first.member))
  await commanded(stage, first)

  const second = await crashed(stage, first)
  await commanded(stage, second)

  const third = await killed(stage, second)
  await commanded(stage, third)

  const fourth = await pausedAndWoken(stage, third)
  const fifth = await resigned(stage, fourth)
  await commanded(stage, fifth)

  await described(stage, fifth)
  return { killedTerms: [first.term, second.term] }
}

/** Comes first, because a leader that follows an expired lease would not hand over during its own first lease. */
async function crashed(stage: Stage, leader: Term): Promise<Term> {
  const { cast, tell, detail } = stage
  const { member } = leader
  cast.dismiss(member)
  tell('')
  tell(`1. ${member.name} crashes with an uncaught exception.`)
  const at = machineNow()
  member.tell('crash')
  const next = await acquired(stage, leader)
  tookOver(stage, next, at)
  tell('   With the option exitNotice, a leader that crashes can hand over as it exits.')
  const replacement = cast.start({ ...member.task, memberId: `node-${cast.members.length + 1}` })
  tell(`   ${replacement.name} starts in place of ${member.name}.`)
  detail(`pid ${replacement.pid}`)
  await waiting(stage, cast.othersThan(next.member))
  return next
}

async function killed(stage: Stage, leader: Term): Promise<Term> {
  const { cast, tell } = stage
  cast.dismiss(leader.member)
  tell('')
  tell(`2. ${leader.member.name} is killed with kill -9.`)
  await cast.breathe(Math.random() * anyInstantMs)
  const at = machineNow()
  await leader.member.kill()
  const next = await acquired(stage, leader)
  tookOver(stage, next, at)
  tell(`   A killed leader cannot hand over, so its lease of ${stage.leaseMs / 1000} s had to expire first.`)
  return next
}

async function pausedAndWoken(stage: Stage, leader: Term): Promise<Term> {
  const { cast, tell, detail } = stage
  const { member } = leader
  tell('')
  tell(`3. ${member.name} is paused while it writes, as in a long garbage collection.`)
  detail('SIGSTOP')
  await cast.breathe(Math.random() * anyInstantMs)
  const at = machineNow()
  member.stop()
  const next = await acquired(stage, leader)
  tookOver(stage, next, at)
  await commanded(stage, next)
  await cast.breathe(Math.max(0, at + stage.leaseMs + checkIntervalMs - machineNow()))

  tell('')
  tell(
    `4. ${member.name} wakes after ${timeText(machineNow() - at)}, and tries to write in its old term ${leader.term}.`,
  )
  detail(`SIGCONT; its token is ${leader.token}`)
  const toldBefore = cast.writes.length
  member.wake()
  member.tell('write')
  const write = await cast.until(`${member.name} tells of its write after waking`, () =>
    cast.writes.find((one) => one.member === member.name && one.afterWaking),
  )
  if (write.outcome !== 'refused' || (write.code !== 'LEASE_EXPIRED' && write.code !== 'FENCED')) {
    throw new Error(`The write of the woken ${member.name} was not refused: ${write.outcome} ${write.code ?? ''}`)
  }
  tell(
    write.code === 'LEASE_EXPIRED'
      ? `   mandate refuses the write, because the lease has expired by the clock of ${member.name}.`
      : '   mandate refuses the write, because it has learned from Kafka that the term is over.',
  )
  detail(`send rejects with ${write.code}`)
  await refusedByBroker(stage, leader)

  const before = cast.writesOf(next, 'committed').length
  await waiting(stage, [member])
  // A member waits in the queue only after its work has ended, so all its writes are reported by now.
  const caught = cast.writes.slice(toldBefore).find((one) => one.member === member.name && !one.afterWaking)
  if (caught !== undefined) {
    const reason = caught.code === undefined ? '' : ` (${caught.code})`
    detail(`the write that was in flight at the pause: ${caught.outcome}${reason}`)
  }
  await cast.until(`${next.member.name} goes on`, () => cast.writesOf(next, 'committed')[before + 10])
  if (cast.terms.at(-1) !== next) throw new Error(`${next.member.name} was deposed when ${member.name} woke up`)
  tell(`   ${next.member.name} still leads, and keeps writing.`)
  return next
}

/** The library stops a former leader's write before it reaches the broker, so the demo asks the broker itself. */
async function refusedByBroker(stage: Stage, { member, token, term }: Term): Promise<void> {
  const { role, commandsTopic, bootstrap, tell, detail } = stage
  tell(`   To test Kafka too, the demo asks it directly to begin a write as ${member.name} in term ${term}.`)
  const response = await addPartitionUnder(token, role, commandsTopic, bootstrap)
  const answered = `AddPartitionsToTxn with token ${token}: the broker answers ${response.code} ${response.name}`
  const fenced = ['PRODUCER_FENCED', 'INVALID_PRODUCER_EPOCH', 'INVALID_PRODUCER_ID_MAPPING']
  if (!fenced.includes(response.name)) throw new Error(`The broker did not refuse the former leader. ${answered}`)
  tell('   Kafka itself refuses the former leader, so safety depends on no clock.')
  detail(answered)
}

async function resigned(stage: Stage, leader: Term): Promise<Term> {
  const { cast, tell } = stage
  const { member } = leader
  cast.dismiss(member)
  tell('')
  tell(`5. ${member.name} resigns, as in a deploy.`)
  member.tell('resign')
  const next = await acquired(stage, leader)
  const at = await cast.until(`${member.name} says when it resigned`, () => member.resigningAt)
  tookOver(stage, next, at)
  await endedWell(member)
  return next
}

async function described(stage: Stage, leader: Term): Promise<void> {
  const { cast, observer, role, tell, detail } = stage
  const status = await observer.describe(role)
  const { state, holder, token, term, authority, lease, roster } = status
  tell('')
  tell(`6. Another process asks who leads. The answer is ${holder}, in term ${term}.`)
  detail(`describe: state ${state}, token ${token}, authority ${authority}`)
  detail(
    `the lease ends in ${timeText(lease?.expiresInMs ?? 0)} unless renewed; in the queue: ${names(status) || 'nobody'}`,
  )
  const isRight =
    state === 'held' &&
    holder === leader.member.name &&
    `${token}` === leader.token &&
    term === leader.term &&
    authority === 'current' &&
    roster.length === 0
  if (!isRight) throw new Error(`describe does not say that ${leader.member.name} leads in term ${leader.term} alone`)
  cast.dismiss(leader.member)
  leader.member.tell('end')
  await endedWell(leader.member)
  const after = await observer.describe(role)
  if (after.state !== 'vacant') throw new Error(`${leader.member.name} has ended, and the role is ${after.state}`)
  tell(`   ${leader.member.name} shuts down, and nobody leads.`)
}

/** The term that follows `before`. */
async function acquired({ cast }: Stage, before: Term | undefined): Promise<Term> {
  const index = before === undefined ? 0 : cast.terms.indexOf(before) + 1
  const term = await cast.until('a member leads', () => cast.terms[index])
  if (before !== undefined && term.term <= before.term) {
    throw new Error(`Term ${term.term} of ${term.member.name} does not rise above term ${before.term}`)
  }
  return term
}

/** Tells who leads now, and how long after `since`, a time on the machine's clock. */
function tookOver({ tell, detail }: Stage, { member, at, term, token }: Term, since: number): void {
  tell(`   ${member.name} takes over ${timeText(at - since)} later, in term ${term}.`)
  detail(`token ${token}`)
}

/** Waits until the leader has committed enough, and tells how long one write took. */
async function commanded({ cast, tell, detail }: Stage, leader: Term): Promise<void> {
  const what = `${leader.member.name} commits ${writesPerTerm} commands`
  await cast.until(what, () => cast.writesOf(leader, 'committed')[writesPerTerm - 1])
  const committed = cast.writesOf(leader, 'committed')
  const aborted = cast.writesOf(leader, 'aborted').length
  tell(`   ${leader.member.name} commits ${committed.length} writes.`)
  detail(`median ${timeText(median(committed))}; ${aborted} more were aborted, as the demo does to some on purpose`)
}

/** Waits until these members, and no others, are in the queue. */
async function waiting({ cast, observer, role, tell }: Stage, members: readonly Member[]): Promise<void> {
  const expected = members.map(({ name }) => name).sort()
  const giveUpAt = machineNow() + longestWaitMs
  for (;;) {
    const status = await observer.describe(role)
    const found = status.roster.map(({ memberId }): string => memberId).sort()
    if (found.join() === expected.join()) {
      tell(`   Waiting in the queue: ${names(status)}.`)
      return
    }
    if (machineNow() > giveUpAt) throw new Error(`Not ${expected} but ${found} wait for the role`)
    await cast.breathe(checkIntervalMs)
  }
}

async function endedWell(member: Member): Promise<void> {
  const { code, signal } = await member.ended
  if (code !== 0 || member.complaint !== '') {
    throw new Error(`${member.name} ended with ${signal ?? `code ${code}`}. ${member.complaint}`)
  }
}

function names({ roster }: LeadershipStatus): string {
  return roster.map(({ memberId }) => memberId).join(', ')
}

function median(writes: readonly Write[]): number {
  const durations = writes.map(({ durationMs }) => durationMs).sort((a, b) => a - b)
  return durations[Math.floor(durations.length / 2)] ?? Number.NaN
}

function timeText(ms: number): string {
  if (ms >= 1000) return `${(ms / 1000).toFixed(1)} s`
  return `${ms.toFixed(ms < 10 ? 1 : 0)} ms`
}
