/** What must hold of orders, judged from the raw log and from what operators were told. */
import { clockSpreadMs } from '../jobs/plan.js'
import type { Commit, JobLog, StoredOrder } from './log.js'
import { dueTimeFrom, isPasted, type OrderCall, type Stage } from './plan.js'
import { nameOf } from './run-checkers.js'

/** The log's times are whole ms. */
const roundingMs = 2

export function orderViolationsOf(stage: Stage, log: JobLog): string[] {
  return [
    ...stage.orders.flatMap((call) => untrueRequest(stage, log, call)),
    ...unrequestedRuns(stage, log),
    ...lostRequests(stage, log),
    ...unmeantRuns(stage, log),
    ...stage.orders.flatMap((call) => brokenPause(stage, log, call)),
    ...overlongStretches(log),
  ]
}

/** A success names the first attempt of its id, which was committed before, and is for the due time that was asked for. */
function untrueRequest({ world, orders }: Stage, { attempts }: JobLog, call: OrderCall): string[] {
  const { order, told, operator } = call
  if (order.call !== 'trigger' || told?.result.outcome !== 'begun') return []
  const { dueAt, attempt } = told.result
  const wrong = (what: string): string[] => [`${operator} was told that '${order.id}' has begun, but ${what}`]
  const first = attempts.find(({ triggerId }) => triggerId === order.id)
  if (first === undefined || first.at > told.at + roundingMs) return wrong('no such run was committed')
  if (first.dueAt !== dueAt || first.attempt !== attempt) return wrong(`not as ${nameOf(first)}`)
  if (typeof order.due === 'number' && order.due !== dueAt) return wrong(`for ${dueAt}, and not for ${order.due}`)
  const kind =
    typeof order.due === 'number' ? 'a named due time' : order.due === 'failed' ? 'a failed run' : 'an extra run'
  world.counts.note(`judged: a request for ${kind}`)
  if (first.at < call.from) {
    const wasTold = orders.some((one) => one !== call && one.order === order && one.told?.result.outcome === 'begun')
    world.counts.note(`judged: an id was repeated after ${wasTold ? 'a success' : 'a doubt'}`)
  }
  if (order.due !== 'failed') return []
  const before = attempts.slice(0, attempts.indexOf(first)).filter((one) => one.dueAt === dueAt)
  if (!before.some(({ outcome }) => outcome === 'failed')) return wrong(`no attempt of ${dueAt} had failed`)
  return before.at(-1)?.outcome === 'done' ? wrong(`the run of ${dueAt} was done by then`) : []
}

/** A requested run needs a call that was not refused. */
function unrequestedRuns({ orders }: Stage, { attempts }: JobLog): string[] {
  const isRefused = ({ told }: OrderCall): boolean =>
    told?.result.outcome === 'busy' || told?.result.outcome === 'nothing'
  const asked = new Set(
    orders.flatMap((call) => (call.order.call === 'trigger' && !isRefused(call) ? call.order.id : [])),
  )
  return attempts
    .filter(({ triggerId }) => triggerId !== undefined && !asked.has(triggerId))
    .map((attempt) => `${nameOf(attempt)} began, although each call with that id was refused`)
}

/** No done run is repeated unless its time was typed. `failed` reaches no older failure, and a wrong time no run. */
function unmeantRuns({ world, plan }: Stage, { orders, attempts, skipped }: JobLog): string[] {
  return orders.flatMap(({ call, request, offset }) => {
    const order = call?.order
    if (call === undefined || order?.call !== 'trigger' || request?.dueAt === undefined) return []
    const { dueAt } = request
    const first = attempts.find(({ triggerId }) => triggerId === order.id)
    if (first === undefined || first.offset < offset) return []
    const wrong = (why: string): string[] => [`'${order.id}' has begun ${nameOf(first)}, although ${why}`]
    const before = attempts.filter((one) => one.at < call.from)
    if (order.due === 'failed' || isPasted(order)) {
      world.counts.note(`judged: ${isPasted(order) ? 'a pasted command' : '`failed`'} has repeated no done run`)
      const last = attempts.findLast((one) => one.offset < first.offset && one.dueAt === dueAt)
      if (last?.outcome === 'done') return wrong('that run was done')
    }
    if (order.due === 'failed') {
      const newest = before.findLast(
        ({ outcome, call: job }) =>
          outcome === 'failed' && job?.end === 'thrown' && (job.endedAt ?? 0) < call.from - 1_000,
      )
      const meant = attempts.findLast((one) => one.offset < offset && one.dueAt === dueAt)
      const isRecorded = before.some((one) => one.offset > (newest?.offset ?? 0n))
      return newest && meant && isRecorded && meant.offset < newest.offset
        ? wrong(`${nameOf(newest)} had failed later`)
        : []
    }
    const scheduled = before.filter(({ triggerId }) => triggerId === undefined)
    const isBetween = scheduled.some((one) => one.dueAt < dueAt) && scheduled.some((one) => one.dueAt > dueAt)
    const isListed = [...attempts.filter((one) => one.offset < first.offset), ...skipped].some(
      (one) => one.dueAt <= dueAt && dueAt <= ((one.outcome === 'skipped' ? one.lastDueAt : undefined) ?? one.dueAt),
    )
    const isWhole = attempts.length + skipped.length <= 32
    return dueAt % plan.periodMs !== 0 && isBetween && isWhole && !isListed ? wrong('the job was not due then') : []
  })
}

/** A stored request runs, unless a later pause withdraws it, or it asks for a failed run that was done meanwhile. */
function lostRequests({ world }: Stage, { orders, attempts }: JobLog): string[] {
  return orders.flatMap(({ call, request }, index) => {
    const order = call?.order
    if (order?.call !== 'trigger' || attempts.some(({ triggerId }) => triggerId === order.id)) return []
    const isDone = attempts.some(({ dueAt, outcome }) => dueAt === request?.dueAt && outcome === 'done')
    if ((order.due === 'failed' || isPasted(order)) && isDone) {
      world.counts.note('judged: a request needed no run')
      return []
    }
    const replacement = orders.slice(index).find((later) => later.request?.id !== order.id)
    if (replacement?.call?.order.call !== 'pause') return [`'${order.id}' was stored, but never ran`]
    world.counts.note('judged: a pause has withdrawn a request')
    return []
  })
}

/**
 * A confirmation needs an acknowledgement of the call's own order, or of a later one of its kind. A pause then holds until
 * `resume` has stored another.
 */
function brokenPause(stage: Stage, log: JobLog, call: OrderCall): string[] {
  const { order, told, operator } = call
  if (told?.result.outcome !== 'confirmed') return []
  const since = log.orders.find((stored) => stored.call === call)?.offset ?? Infinity
  const alike = log.orders.filter((stored) => stored.offset >= since && stored.call?.order.call === order.call)
  const ack = log.acks.find(({ pauseId }) => pauseId !== undefined && alike.some(({ pause }) => pause?.id === pauseId))
  const stored = alike.findLast(({ offset, pause }) => offset < (ack?.offset ?? 0n) && pause?.id === ack?.pauseId)
  if (ack === undefined || stored === undefined || ack.at > told.at + roundingMs)
    return [`${operator} was told that its ${order.call} is confirmed, but no leader had acknowledged it`]
  if (order.call === 'resume') return []
  const running = log.attempts.find(
    ({ term, offset, call: job }) =>
      term === ack.term && offset <= ack.offset && job !== undefined && job.at < ack.at && (job.endedAt ?? 0) > told.at,
  )
  if (running !== undefined) return [`the pause of ${operator} was confirmed during ${nameOf(running)}`]
  const end = log.orders.find((later) => later.offset > stored.offset && later.call?.order.call === 'resume')
  if (end === undefined) return [`no resume was stored after the pause of ${operator}`]
  return [...runsInPause(stage, log, stored, ack, end), ...dueTimesOfPause(stage, log, ack, end)]
}

/** Only what was requested after the pause may begin in it. So repeats and retries wait, whoever leads. */
function runsInPause({ world }: Stage, log: JobLog, pause: StoredOrder, from: Commit, to: Commit): string[] {
  const isWithin = ({ offset }: Commit): boolean => from.offset <= offset && offset < to.offset
  if (new Set(log.acks.filter(isWithin).map(({ term }) => term)).size > 1)
    world.counts.note('judged: a pause has outlasted its leader')
  return log.attempts.filter(isWithin).flatMap((attempt) => {
    const isRequested = log.orders.some(
      ({ offset, call }) =>
        offset > pause.offset && call?.order.call === 'trigger' && call.order.id === attempt.triggerId,
    )
    if (isRequested) world.counts.note('judged: a requested run in a pause')
    return isRequested ? [] : [`${nameOf(attempt)} began in the confirmed pause of ${pause.memberId}`]
  })
}

/** The due times of a pause are recorded as one stretch. */
function dueTimesOfPause({ world, plan }: Stage, { skipped }: JobLog, from: Commit, to: StoredOrder): string[] {
  const { periodMs } = plan
  const aheadMs = [...world.brokerClocks.aheadMs.values()]
  const first = dueTimeFrom(plan, from.at + Math.max(...aheadMs) + roundingMs)
  // The order to resume takes its time from a write before its commit.
  const endedAt = to.call?.from ?? to.at
  const last = Math.floor((endedAt + Math.min(...aheadMs) - roundingMs) / periodMs) * periodMs
  if (first > last) return []
  world.counts.note(`judged: a pause over ${first === last ? 'one due time' : 'several due times'}`)
  const isRecorded = skipped.some(
    ({ dueAt, lastDueAt = dueAt, reason }) => reason === 'paused' && dueAt <= first && last <= lastDueAt,
  )
  return isRecorded ? [] : [`the due times ${first} to ${last} of a pause are not recorded as one stretch`]
}

/** A pause swallows no due time that comes after its end. */
function overlongStretches({ orders, skipped }: JobLog): string[] {
  return skipped.flatMap(({ reason, offset, dueAt, lastDueAt = dueAt }) => {
    if (reason !== 'paused') return []
    const end = orders.findLast((order) => order.offset < offset && order.call?.order.call === 'resume')
    const isWithin = end !== undefined && lastDueAt <= end.at + clockSpreadMs
    return isWithin ? [] : [`the due time ${lastDueAt} is skipped as paused, but the job was not paused`]
  })
}
