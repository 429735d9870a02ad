/** The rules of the wallets, except Porcupine's. Each one yields a sentence for each of its violations. */
import { type FaultKind, movingWallets } from '../schedule.js'
import { type Booking, initialWallet, type Wallet } from '../wallets/workload.js'
import { type Entry, type Evidence, entriesOf, groupBy, neighbours, type Sample } from './evidence.js'
import { type Exchange, isServed, servedOf, type WalletHistory } from './wallet-history.js'

const shown = ({ balance, version }: Wallet): string => `balance ${balance} in version ${version}`

/** The booking of a method names no attempt, so the answer has to tell. */
function mayHaveMade(booking: Pick<Booking, 'attempt'>, { attempt, answer }: Exchange): boolean {
  if (booking.attempt !== undefined) return booking.attempt === attempt
  return answer.result === 'unknown' || (answer.result === 'done' && answer.hasRun)
}

export function* wrongBookings({ calls, bookings }: WalletHistory): Iterable<string> {
  const booked = groupBy([...bookings.values()].flat(), ({ id }) => id)
  for (const [id, copies] of booked) {
    if (copies.length > 1) yield `${id} is booked ${copies.length} times`
    for (const { attempt, wallet, change } of copies) {
      const call = calls.get(id)?.find((one) => mayHaveMade({ attempt }, one))
      if (call === undefined && calls.has(id)) yield `${id} is booked, but each attempt was said to have no effect`
      else if (call?.wallet !== wallet || change !== (call.kind === 'debit' ? -call.amount : call.amount))
        yield `${id} is booked with ${change} in ${wallet}, which nobody asked for`
      else if (call.answer.result === 'failed')
        yield `attempt ${attempt} of ${id} failed with ${call.answer.reason}, but is booked`
    }
  }
  for (const { id, kind, attempt, answer } of [...calls.values()].flat()) {
    if (kind === 'read' || !isServed(answer)) continue
    const booking = booked.get(id)?.[0]
    if (answer.result === 'done') {
      if (booking === undefined) yield `${id} was acknowledged, but is not booked`
      else if (shown(booking) !== shown(answer))
        yield `${id} was acknowledged with ${shown(answer)}, but is booked with ${shown(booking)}`
    } else if (booking !== undefined) {
      // No id remembers a throw, so an attempt that was held up may still succeed after it.
      const isOfAnother = calls.get(id)?.some((one) => one.attempt !== attempt && mayHaveMade(booking, one))
      const isLater = answer.result === 'thrown' && isOfAnother && booking.version > answer.version
      if (!isLater) yield `${id} was refused, but is booked`
    }
  }
}

export function* changedAnswers({ calls }: WalletHistory): Iterable<string> {
  for (const [id, attempts] of calls) {
    const answers = attempts.flatMap(({ kind, answer }) => (kind !== 'read' && isServed(answer) ? answer : []))
    for (const [earlier, later] of neighbours(answers)) {
      if (earlier.result === 'thrown') continue
      if (later.hasRun) yield `${id} ran again after its answer`
      if (later.result !== earlier.result || shown(later) !== shown(earlier))
        yield `${id} was ${earlier.result} with ${shown(earlier)}, and then ${later.result} with ${shown(later)}`
    }
  }
}

export function* wrongSums({ bookings, states }: WalletHistory): Iterable<string> {
  for (const wallet of new Set([...bookings.keys(), ...states.keys()])) {
    let sum = initialWallet
    let hasGap = false
    for (const booking of bookings.get(wallet) ?? []) {
      sum = { balance: sum.balance + booking.change, version: sum.version + 1 }
      if (hasGap || shown(booking) === shown(sum)) continue
      hasGap = true
      yield `${wallet}: ${booking.id} left ${shown(booking)}, but the ledger up to it gives ${shown(sum)}`
    }
    const state = states.get(wallet) ?? initialWallet
    if (shown(state) !== shown(sum)) yield `${wallet} has ${shown(state)}, but its ledger gives ${shown(sum)}`
  }
}

export function unservedWallets(wallets: readonly string[], journal: readonly Entry[], since: number): string[] {
  const served = new Set(servedOf(journal).flatMap(({ wallet, at }) => (at > since ? wallet : [])))
  return wallets.filter((wallet) => !served.has(wallet))
}

/** A remembered result names the process that ran the method, so only fresh results show who owns a wallet. */
function methodCoverage({ journal, calls, leaseMs }: Evidence & WalletHistory): Readonly<Record<string, number>> {
  const owners = new Map<string, string>()
  const afterMove = servedOf(journal).filter(({ wallet, hasRun, ownerProcess }) => {
    if (hasRun) owners.set(wallet, ownerProcess)
    return (owners.get(wallet) ?? ownerProcess) !== ownerProcess
  })
  const plain = [...calls.values()].flat().filter(({ isPlain, answer }) => isPlain && answer.result === 'done')
  const msOf = ({ calledAt, answeredAt }: Exchange): number =>
    (journal[answeredAt]?.at ?? 0) - (journal[calledAt]?.at ?? 0)
  return {
    'results that another owner remembered': afterMove.length,
    'acknowledged calls without an id': plain.length,
    'acknowledged calls without an id that outlasted a lease': plain.filter((one) => msOf(one) > leaseMs).length,
  }
}

/** What a run has to meet for its verdict to mean something. */
export function walletCoverage(history: Evidence & WalletHistory): Readonly<Record<string, number>> {
  const { journal, calls, healedAt, hasCalls } = history
  const count = <T>(items: readonly T[], holds: (item: T) => boolean): number => items.filter(holds).length
  const served = servedOf(journal)
  const ofOwners = served.filter(({ hasRun }) => hasRun || !hasCalls)
  const moves = [...groupBy(ofOwners, ({ wallet }) => wallet).values()]
    .flatMap((answers) => [...neighbours(answers)])
    .filter(([earlier, later]) => earlier.ownerProcess !== later.ownerProcess)
  const faults = entriesOf(journal, 'fault').filter(({ failure }) => failure === undefined)
  const movedBy = (kind: FaultKind): number =>
    count(moves, ([earlier, later]) =>
      faults.some(
        (fault) =>
          fault.kind === kind &&
          (kind === 'deploy' || fault.member === earlier.owner) &&
          earlier.at <= fault.at &&
          later.at >= fault.beganAt,
      ),
    )
  const samples = entriesOf(journal, 'sampled').filter(({ at }) => at <= healedAt)
  const sampled = (field: keyof Sample): number => samples.reduce((sum, sample) => sum + sample[field], 0)
  const changes = [...calls.values()].filter(([first]) => first?.kind !== 'read')
  const afterDoubt = changes.flatMap((attempts) => {
    const told = attempts.findIndex(({ answer }) => isServed(answer))
    const answer = attempts[told]?.answer
    const wasInDoubt = attempts.slice(0, told).some((one) => one.answer.result === 'unknown')
    return wasInDoubt && answer !== undefined && isServed(answer) ? answer : []
  })
  const repeats = changes.flatMap((attempts) => [
    ...neighbours(attempts.flatMap(({ answer }) => (isServed(answer) ? answer : []))),
  ])
  const done = [...calls.values()].flatMap((attempts) => attempts.find(({ answer }) => answer.result === 'done') ?? [])
  return {
    'acknowledged debits': count(done, ({ kind }) => kind === 'debit'),
    'acknowledged credits': count(done, ({ kind }) => kind === 'credit'),
    'answered reads': count(done, ({ kind }) => kind === 'read'),
    'answers of async functions': count(done, ({ isAsync }) => isAsync),
    'refusals by an answer': count(served, ({ result, hasRun }) => result === 'refused' && hasRun),
    'refusals by a throw': count(served, ({ result }) => result === 'thrown'),
    'unknown outcomes whose repeat ran': count(afterDoubt, ({ hasRun }) => hasRun),
    'unknown outcomes whose repeat was remembered': count(afterDoubt, ({ hasRun }) => !hasRun),
    ...(hasCalls
      ? methodCoverage(history)
      : {
          'repeats of an answered call on another owner': count(repeats, ([a, b]) => a.ownerProcess !== b.ownerProcess),
        }),
    'id records written': sampled('idRecords'),
    'id records deleted': sampled('idTombstones'),
    'records removed by compaction': sampled('removed'),
    ...Object.fromEntries(movingWallets.map((kind) => [`wallets moved by "${kind}"`, movedBy(kind)])),
  }
}
