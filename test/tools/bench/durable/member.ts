/** A member of the accounts' fleet in a process of its own. `pod.ts` starts it and calls its commands. */
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { internalsOf } from '../../../../src/client/internals.js'
import type { DurableStage } from './accounts.js'
import { accountsOn, balanceOf, deposit, notice } from './accounts.js'

/** What a request does with its entity. */
export type Call = 'open' | 'send' | 'update'

const startedAt = performance.now()
const { stage, isDurable }: { stage: DurableStage; isDurable: boolean } = JSON.parse(process.argv[2] ?? '')
const { client, fleet } = await accountsOn(stage, isDurable)

let turn = 0

async function serve(name: string, call: Call): Promise<number> {
  if (call === 'update') return await deposit(fleet, stage, name)
  await using account = await fleet.open(name)
  if (call === 'send') await account.send({ topic: stage.topic, messages: [{ key: name, value: notice }] })
  return 0
}

const commands = {
  join: (): Promise<void> => fleet.join(),

  close: (): Promise<void> => client.close(),

  /** `ms` counts from the first line of this program. */
  async read(names: readonly string[]): Promise<{ readonly balances: readonly number[]; readonly ms: number }> {
    const balances = await Promise.all(names.map((name) => balanceOf(fleet, name)))
    return { balances, ms: performance.now() - startedAt }
  },

  async own(names: readonly string[]): Promise<void> {
    for (let from = 0; from < names.length; from += 1_000) {
      await Promise.all(names.slice(from, from + 1_000).map((name) => serve(name, 'open')))
    }
  },

  /** Waits for the eviction of the entities' owner, and then calls all of them at once. */
  async takeOver(
    names: readonly string[],
    call: Call,
  ): Promise<{ readonly balances: readonly number[]; readonly ms: number }> {
    const others = (await fleet.members()).filter(({ memberId }) => memberId !== client.memberId)
    const owned = others.map((member) => member.owned).join()
    if (owned !== `${names.length}`) throw new Error(`The other members own [${owned}], not ${names.length} entities`)
    for await (const { state } of fleet.watch(names.slice(0, 1))) if (state === 'vacant') break
    const evictedAt = performance.now()
    const balances = await Promise.all(names.map((name) => serve(name, call)))
    return { balances, ms: performance.now() - evictedAt }
  },

  /** Makes a deposit, and is killed between its Produce and its EndTxn. */
  async dieWriting(name: string): Promise<void> {
    await deposit(fleet, stage, name)
    const { connection } = internalsOf(client).services
    const request = connection.request.bind(connection)
    connection.request = (node, channel, body, options) => {
      if (body.api === 'EndTxn') process.kill(process.pid, 'SIGKILL')
      return request(node, channel, body, options)
    }
    await deposit(fleet, stage, name)
  },

  /** Begins `count` deposits at random instants within `ms`, whether or not earlier ones were answered. */
  async depositFor(names: readonly string[], count: number, ms: number): Promise<void> {
    const depositLater = async (): Promise<void> => {
      await delay(Math.random() * ms)
      await deposit(fleet, stage, names[turn++ % names.length] ?? '')
    }
    await Promise.all(Array.from({ length: count }, depositLater))
  },

  /** The CPU time of all threads so far. */
  async cpuMs(): Promise<number> {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1_000
  },

  /** The heap and the buffers in use. */
  async weigh(): Promise<{ readonly bytes: number; readonly keys: number }> {
    // Buffers are freed only some time after a collection has found them.
    globalThis.gc?.()
    await delay(100)
    globalThis.gc?.()
    const { heapUsed, external } = process.memoryUsage()
    return { bytes: heapUsed + external, keys: internalsOf(client).fleets()[0]?.indexedKeys ?? 0 }
  },
}

export type Commands = typeof commands

for await (const line of createInterface({ input: process.stdin })) {
  const { id, command, args }: { id: number; command: keyof Commands; args: unknown[] } = JSON.parse(line)
  const value: unknown = await Reflect.apply(commands[command], undefined, args)
  console.log(JSON.stringify({ event: 'answer', id, value }))
}
process.exit()
