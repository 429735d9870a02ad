/** A member of the accounts' fleet in a process of its own. `pod.ts` starts it and calls its commands. */
import { setTimeout as delay } from 'node:timers/promises'
import { partitionShard } from '../../../src/format/fleet/names.js'
import { keyPartition } from '../../../src/format/partition.js'
import { isCoordinationError } from '../../../src/index.js'
import { machineNow } from '../fleet/stage.js'
import { bankOf } from '../idle/bank.js'
import { Link } from '../link.js'
import { type Bench, loadInternals } from '../measure.js'
import { memoryInUse, obey } from '../remote.js'
import type { DurableStage } from './accounts.js'
import { accountsOn, balanceOf, deposit, notice, sumOf } from './accounts.js'
import { type Load, withCallers } from './callers.js'
import { startAccountServer } from './server.js'

/** What a request does with its entity. */
export type Call = 'open' | 'send' | 'update'

/** `server` is a durable member that takes requests. */
export type MemberKind = 'stateless' | 'durable' | 'server'

export interface TakeOver {
  readonly balances: readonly number[]
  readonly evictedAt: number
  readonly answeredAt: number
}

const { stage, kind }: { stage: DurableStage; kind: MemberKind } = JSON.parse(process.argv[2] ?? '')
const { internalsOf } = await loadInternals(stage.library)
const { client, fleet } = await accountsOn(stage, kind !== 'stateless')
const server = kind === 'server' ? await startAccountServer(fleet, stage) : undefined

const link = new Link(stage.brokers)

const stats = () => internalsOf(client).fleets()[0]

async function serve(name: string, call: Call): Promise<number> {
  if (call === 'update') return await deposit(fleet, stage, name)
  await using account = await fleet.open(name)
  if (call === 'send') await account.send({ topic: stage.topic, messages: [{ key: name, value: notice }] })
  return 0
}

/** Waits while the entity moves. */
async function isOwn(name: string): Promise<boolean> {
  for (;;) {
    try {
      await serve(name, 'open')
      return true
    } catch (error) {
      if (!isCoordinationError(error, 'NOT_OWNER')) throw error
      if (error.reason === 'served') return false
      await delay(5)
    }
  }
}

const commands = {
  listen: async (): Promise<{ readonly memberId: string; readonly port: number }> => ({
    memberId: client.memberId,
    port: server?.port ?? 0,
  }),

  async join(): Promise<{ readonly memberId: string }> {
    await fleet.join()
    return { memberId: client.memberId }
  },

  limit: (megabits: number): void => link.limit(megabits),

  close: (): Promise<void> => client.close(),

  async stop(): Promise<void> {
    await fleet.leave()
    await server?.stop()
    await client.close()
  },

  async read(names: readonly string[]): Promise<{ readonly balances: readonly number[] }> {
    const balances = await Promise.all(names.map((name) => balanceOf(fleet, name)))
    return { balances }
  },

  async own(names: readonly string[]): Promise<void> {
    for (let from = 0; from < names.length; from += 1_000) {
      await Promise.all(names.slice(from, from + 1_000).map((name) => serve(name, 'open')))
    }
  },

  /** Waits until the fleet has so many members, and each has its share of the partitions. */
  async settle(members: number, mayBeSaturated = false): Promise<void> {
    // A saturated member has half the weight.
    const least = stage.partitions / (mayBeSaturated ? 2 * members - 1 : members)
    for (const givenUpAt = performance.now() + 60_000; ; await delay(250)) {
      const owned = (await fleet.members()).map((member) => member.owned)
      const isShared = sumOf(owned) === stage.partitions && Math.min(...owned) >= Math.floor(least)
      if (owned.length === members && (isShared || stage.placement !== 'partition')) return
      if (performance.now() > givenUpAt) throw new Error(`After a minute the members own [${owned}]`)
    }
  },

  /** Loads those of the entities that no other member has, and resolves with their names. */
  async readOwn(names: readonly string[]): Promise<readonly string[]> {
    const readIfOwn = async (name: string) => ((await isOwn(name)) ? balanceOf(fleet, name).then(() => [name]) : [])
    return (await Promise.all(names.map(readIfOwn))).flat()
  },

  /**
   * Waits for the eviction of the entities' owner, and then calls all of them at once. By partition each group lies in one
   * partition, and is left out if that goes to another member. The times are those of `machineNow`.
   */
  async takeOver(groups: readonly (readonly string[])[], call: Call, victim: string): Promise<TakeOver> {
    const isByPartition = stage.placement === 'partition'
    const first = groups[0]?.[0] ?? ''
    const row = isByPartition ? partitionShard(keyPartition(Buffer.from(first), stage.partitions)) : first
    let hasSeenVictim = false
    for await (const { owner } of fleet.watch([row])) {
      if (owner !== victim) break
      hasSeenVictim = true
    }
    const evictedAt = machineNow()
    if (!hasSeenVictim) throw new Error(`'${victim}' did not own '${row}' when the wait began`)
    const serveAll = async (names: readonly string[]): Promise<readonly number[]> =>
      isByPartition && !(await isOwn(names[0] ?? '')) ? [] : await Promise.all(names.map((name) => serve(name, call)))
    const balances = (await Promise.all(groups.map(serveAll))).flat()
    return { balances, evictedAt, answeredAt: machineNow() }
  },

  /** The samples of some rounds of callers in this process, which must be the only member. */
  async call(bench: Bench, load: Load, accounts: number, rounds: number): Promise<readonly number[]> {
    const callers = await withCallers(bench, load, await bankOf({ client, fleet }, { stage, accounts }))
    const samples: number[] = []
    for (let left = rounds; left > 0; left--) samples.push(...(await callers.round()))
    await callers.close()
    return samples
  },

  /** All bytes that the brokers have sent to this member so far, and the keys in its indexes. */
  async count(): Promise<{ readonly bytes: number; readonly keys: number }> {
    return { bytes: link.bytesRead, keys: stats()?.indexedKeys ?? 0 }
  },

  /** The heap and the buffers in use, without the cached values. */
  async weigh(): Promise<{ readonly bytes: number; readonly keys: number }> {
    return { bytes: (await memoryInUse()) - (stats()?.cachedBytes ?? 0), keys: stats()?.indexedKeys ?? 0 }
  },
}

export type Commands = typeof commands

await obey(commands)
