/** Deposits from a process that owns no account. All figures of a way come from the same rounds. */
import { accountName, check, shrunk, shrunkAccounts, sumOf } from '../durable/accounts.js'
import type { Bench, Subject } from '../measure.js'
import { sharedRounds } from '../once-per-run.js'
import { Remote } from '../remote.js'
import { allocatedBytes, cpuUsOf, cpuUsOfFamily } from '../usage.js'
import type { Commands } from './owner.js'
import { type Way, ways } from './ways.js'

export type Figure = 'allCpu' | 'ms' | 'kB'

/** In shorter rounds, the figure depends on whether a full collection falls into them. */
const roundMs = 5_000
/** A way that is too slow to use each account in this time creates the others in its rounds. */
const longestFillMs = 20_000

async function start(bench: Bench, way: Way) {
  const balances = Array<number>(shrunkAccounts(bench, 20_000)).fill(0)
  const owner = new Remote<Commands>('calls/owner', {})
  const send = await way.connect(bench, owner, balances.length)
  let calls = 0
  // The step is a prime, so the calls reach every account.
  const deposit = (at = (calls * 7_919) % balances.length): Promise<unknown> => {
    calls += 1
    balances[at] = (balances[at] ?? 0) + 1
    return send(accountName(at))
  }
  async function load(callers: number, ms: number, most = Number.POSITIVE_INFINITY): Promise<readonly number[]> {
    const [end, times]: [number, number[]] = [performance.now() + shrunk(bench, ms), []]
    await Promise.all(
      Array.from({ length: callers }, async () => {
        for (let at = performance.now(); at < end && calls < most; at = performance.now()) {
          await deposit()
          if (callers === 1) times.push(performance.now() - at)
        }
      }),
    )
    return times
  }
  async function usage() {
    const ofOwner = await owner.ask('usage')
    const ofBrokers = way.isMandate ? sumOf(bench.brokerPids?.map(cpuUsOf) ?? []) : 0
    return {
      calls,
      allCpu: cpuUsOfFamily() + ofBrokers,
      bytes: allocatedBytes() + ofOwner.bytes,
    }
  }
  async function costOf(callers: number, ms: number) {
    const before = await usage()
    await load(callers, ms)
    const after = await usage()
    return (figure: keyof typeof after): number => (after[figure] - before[figure]) / (after.calls - before.calls)
  }
  await load(256, longestFillMs, balances.length)
  await load(16, 2_000)
  return {
    async round(): Promise<Record<Figure, readonly number[]>> {
      const many = await costOf(256, roundMs)
      return {
        allCpu: [many('allCpu')],
        kB: [many('bytes') / 1_000],
        ms: await load(1, 1_000),
      }
    },
    async close() {
      await using _owner = owner
      for (let at = 0; at < Math.min(100, balances.length); at++)
        check(`The balance of ${accountName(at)}`, await deposit(at), balances[at])
      await owner.ask('close')
    },
  }
}

/** The rows of the ways at these places. */
export function remoteRows(figure: Figure, places: readonly number[]): readonly Subject[] {
  return ways
    .filter((_, place) => places.includes(place))
    .map((way) => ({
      name: way.name,
      usesLibrary: way === ways[0],
      missing: () => way.missing?.(),
      async open(bench) {
        let rounds: Awaited<ReturnType<typeof start>> | undefined
        const next = sharedRounds(bench, `call-remote ${way.name}`, async () => {
          rounds ??= await start(bench, way)
          return await rounds.round()
        })
        return { round: async () => (await next())[figure], close: async () => await rounds?.close() }
      },
    }))
}
