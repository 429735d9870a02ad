/** A member that books transfers from a topic, in a process of its own. `transfer-fleet.ts` starts it and calls its commands. */
import { writeFileSync } from 'node:fs'
import { Session } from 'node:inspector/promises'
import { join } from 'node:path'
import { Registry } from 'prom-client'
import type { DurableStage } from '../durable/accounts.js'
import { cpuUs } from '../durable/callers.js'
import { loadMetrics } from '../measure.js'
import { obey } from '../remote.js'
import { allocatedBytes } from '../usage.js'
import { bankOn, pendingOf } from './bank.js'
import type { Feed } from './feed.js'

export interface Setup {
  readonly stage: DurableStage
  readonly feed: Feed
  /** Whether `receive` is async and metrics are on. */
  readonly isService: boolean
  /** Whether `fleet.feed` takes the place of the loop over `shard.read`. */
  readonly usesFeed?: boolean | undefined
}

const { stage, feed, isService, usesFeed }: Setup = JSON.parse(process.argv[2] ?? '')
let credits = 0
const bank = await bankOn(stage, () => credits++, isService)
const { client, fleet } = bank
if (isService) (await loadMetrics(stage.library)).collectMetrics({ client, registry: new Registry() })
const profiler = new Session()

const commands = {
  join: (): Promise<void> => fleet.join(),

  /** How many partitions each member owns, until `feed` adds its shards. */
  shares: async (): Promise<readonly number[]> => (await fleet.members()).map(({ owned }) => owned),

  /** A failure ends the process, and so fails the row. */
  feed(): void {
    if (usesFeed)
      return void fleet.feed(feed.topic, ({ key, value }) => fleet.message(String(key), JSON.parse(String(value))))
    void fleet.lead('transfers', feed.partitions, async (shard) => {
      for await (const { messages, offsets } of shard.read(feed.topic, { groupId: feed.topic })) {
        const debits = messages.map(({ key, value }) => fleet.message(String(key), JSON.parse(String(value))))
        await shard.send(debits, { offsets })
      }
    })
  },

  credits: (): number => credits,
  pending: (): number => pendingOf(bank) ?? 0,
  cpuUs: (): number => cpuUs(),
  kB: (): number => allocatedBytes() / 1_000,

  async startProfile(): Promise<void> {
    profiler.connect()
    await profiler.post('Profiler.enable')
    await profiler.post('Profiler.start')
  },

  async saveProfile(folder: string): Promise<void> {
    const { profile } = await profiler.post('Profiler.stop')
    writeFileSync(join(folder, `${process.pid}.cpuprofile`), JSON.stringify(profile))
  },
}

export type Commands = typeof commands

await obey(commands)
