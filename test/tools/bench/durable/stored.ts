/**
 * A fleet with a million stored accounts, which the measures of a run share. Java's producer writes them, because a
 * member would need minutes. It copies the headers of a record that a member wrote.
 *
 * Each transaction has 512 records, as the group commit of 512 callers does. That makes batches of about 32 records.
 * Then each second account is written again. That tail of 500,000 records is half of what the cleaner lets pass by
 * default.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runJava } from '../../../support/java.js'
import { stageOn } from '../fleet/stage.js'
import type { Bench } from '../measure.js'
import type { DurableStage } from './accounts.js'
import {
  accountName,
  accountsOn,
  deposit,
  durableOn,
  newAccount,
  oneOfEachPartition,
  shrunk,
  stateTopicOf,
} from './accounts.js'

export interface Stored {
  readonly stage: DurableStage
  readonly accounts: number
}

export const storedShape = 'a million entities of 200 bytes and a tail of 500,000 records, in batches of 32'

/** Measures take each hundredth account, each from a remainder of its own. */
export const stride = 100

export const storedBalance = (index: number): number => (index % 2 === 0 ? 2 : 1)

/** One account of each partition, in the order of the partitions. Nothing changes their balance of 2. */
export function probesOf({ stage }: Stored): readonly string[] {
  return oneOfEachPartition(stage.partitions, (index) => accountName(index * stride))
}

/** The first subject of a run that asks fills the topic. */
export async function storedAccounts(bench: Bench): Promise<Stored> {
  const file = join(bench.shared, 'stored-accounts.json')
  if (existsSync(file)) return JSON.parse(readFileSync(file, 'utf8'))
  const stage = durableOn(await stageOn(bench.brokers, 30_000), bench)
  // With fewer, a partition might have no probe.
  const accounts = Math.max(100 * stride, shrunk(bench, 1_000_000))
  await runJava('tools/bench/durable/StateWriter', {
    bootstrap: stage.brokers.join(),
    topic: stateTopicOf(stage),
    accounts,
    perTransaction: 512,
    values: [1, 2].map((balance) => JSON.stringify({ ...newAccount(), balance })),
    headers: await headersOfMember(stage),
  })
  writeFileSync(file, JSON.stringify({ stage, accounts } satisfies Stored))
  return { stage, accounts }
}

/** Makes the state topic. Resolves with the headers of a first deposit, with `$NAME` and `$ID` for what varies. */
async function headersOfMember(stage: DurableStage): Promise<readonly (readonly [string, string])[]> {
  const name = 'sample'
  const member = await accountsOn(stage)
  await using client = member.client
  await member.fleet.join()
  await deposit(member.fleet, stage, name)
  for await (const { messages } of client.read(stateTopicOf(stage), { until: 'end' })) {
    const headers = messages.find(({ key }) => String(key) === name)?.headers
    if (headers === undefined) continue
    return Object.entries(headers).map(([header, value]) => [
      header,
      String(value)
        .replace(name, () => '$NAME')
        .replace(/[0-9a-f]{8}-[0-9a-f-]{27}/, () => '$ID'),
    ])
  }
  throw new Error(`The state of '${name}' is not in ${stateTopicOf(stage)}`)
}
