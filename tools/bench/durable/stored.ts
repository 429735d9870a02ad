/**
 * A fleet with a million stored accounts, which the measures of a run share. Java's producer writes them, because a
 * member would need minutes. It copies the headers of a record that a member wrote.
 *
 * Each transaction has 512 records, as the group commit of 512 callers does. That makes batches of about 32 records.
 * Then each second account is written again. That tail of 500,000 records is half of what the cleaner lets pass by
 * default.
 */
import { runJava } from '../../../test/support/java.js'
import type { Bench } from '../measure.js'
import { oncePerRun } from '../once-per-run.js'
import type { Account, DurableStage } from './accounts.js'
import {
  accountName,
  accountsOn,
  deposit,
  durableOn,
  newAccount,
  oneOfEachPartition,
  shrunkAccounts,
  stateTopicOf,
} from './accounts.js'
import { stageOn } from './stage.js'

export interface Stored {
  readonly stage: DurableStage
  readonly accounts: number
}

export const storedShape = 'a million entities of 200 bytes and a tail of 500,000 records, in batches of 32'

/** The probes are among each hundredth account. */
const stride = 100

/** One account of each partition, in the order of the partitions. Nothing changes their balance of 2. */
export function probesOf({ stage }: Stored): readonly string[] {
  return oneOfEachPartition(stage.partitions, (index) => accountName(index * stride))
}

/** The fleet of the `durable-*` measures, while its topic is empty. */
async function unstoredAccounts(bench: Bench): Promise<Stored> {
  return { stage: durableOn(await stageOn(bench.brokers, 30_000), bench), accounts: shrunkAccounts(bench, 1_000_000) }
}

/** The first subject of a run that asks fills the topic. */
export function storedAccounts(bench: Bench): Promise<Stored> {
  return oncePerRun(bench, 'stored accounts', async () => await fill(await unstoredAccounts(bench)))
}

export async function fill(stored: Stored, hasTail = true, state: Account = newAccount()): Promise<Stored> {
  const { stage, accounts } = stored
  await runJava('tools/bench/durable/StateWriter', {
    bootstrap: stage.brokers.join(),
    topic: stateTopicOf(stage),
    accounts,
    perTransaction: 512,
    values: (hasTail ? [1, 2] : [1]).map((balance) => JSON.stringify({ ...state, balance })),
    headers: await headersOfMember(stage),
  })
  return stored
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
