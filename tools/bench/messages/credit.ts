/** The time from the commit of a debit to that of its credit, on two idle members, beside the time of one update. */
import { subscribe } from 'node:diagnostics_channel'
import { setTimeout as delay } from 'node:timers/promises'
import { type DiagnosticMessages, diagnosticChannelName } from '../../../src/telemetry/diagnostics.js'
import { accountName, check, defaultStage, oneOfEachPartition, shrunk } from '../durable/accounts.js'
import type { Bench, Measure } from '../measure.js'
import { type Bank, bankOn, book, storedBalances, untilCounted } from './bank.js'
import { rowOf } from './trials.js'

type Times = Record<'update' | 'sameMember' | 'otherMember', number[]>

/** The markers of the last transaction are written by then. */
const pauseMs = 10

/** The accounts of each member, when both have half of the partitions. */
async function sharesOf(banks: readonly Bank[], names: readonly string[]): Promise<readonly (readonly string[])[]> {
  for (const givenUpAt = performance.now() + 60_000; performance.now() < givenUpAt; await delay(100)) {
    const owners = await Promise.all(names.map(async (name) => (await banks[0]?.fleet.describe(name))?.owner))
    const shares = banks.map(({ client }) => names.filter((_, index) => owners[index] === client.memberId))
    if (shares.every(({ length }) => length === names.length / banks.length)) return shares
  }
  throw new Error('After a minute the members have not shared the partitions')
}

async function run(bench: Bench): Promise<Times> {
  const stage = await defaultStage(bench, 'partition')
  const [first, second] = [await bankOn(stage), await bankOn(stage)]
  await Promise.all([first.fleet.join(), second.fleet.join()])
  const [own = [], others = []] = await sharesOf([first, second], oneOfEachPartition(stage.partitions, accountName))
  const commits: number[] = []
  subscribe(diagnosticChannelName('transaction'), (message) => {
    const { outcome, guardedRecords } = message as DiagnosticMessages['transaction']
    if (outcome === 'committed' && guardedRecords > 0) commits.push(performance.now())
  })
  const expected = new Map<string, number>()
  const expect = (name: string, amount: number) => expected.set(name, (expected.get(name) ?? 0) + amount)

  async function timeUpdate(name: string): Promise<number> {
    await delay(pauseMs)
    const calledAt = performance.now()
    await book(first, name, { amount: 1 })
    expect(name, 1)
    return performance.now() - calledAt
  }

  async function timeCredit(from: string, to: string, repeats = 2): Promise<number> {
    await delay(pauseMs)
    commits.length = 0
    await book(first, from, { amount: 1, to })
    await untilCounted(() => commits.length, 2)
    expect(from, -1)
    expect(to, 1)
    // Each of the two members commits its marks every ten seconds.
    if (commits.length > 2 && repeats > 0) return await timeCredit(from, to, repeats - 1)
    check('The number of transactions of a transfer', commits.length, 2)
    const [debitedAt = 0, creditedAt = 0] = commits
    return creditedAt - debitedAt
  }

  async function timeAll(count: number): Promise<Times> {
    const times: Times = { update: [], sameMember: [], otherMember: [] }
    const at = (names: readonly string[], index: number): string => names[index % names.length] ?? ''
    for (let index = 0; index < shrunk(bench, count); index++) {
      times.update.push(await timeUpdate(at(own, index)))
      times.sameMember.push(await timeCredit(at(own, index + 1), at(own, index + 2)))
      times.otherMember.push(await timeCredit(at(own, index + 3), at(others, index)))
    }
    return times
  }

  await timeAll(100)
  const times = await timeAll(200)
  const balances = await storedBalances(first)
  for (const [name, balance] of expected) check(`The balance of ${name}`, balances.get(name), balance)
  await Promise.all([first.client.close(), second.client.close()])
  return times
}

const trial = { name: 'credit', run }

export const creditMeasure: Measure = {
  name: 'message-credit',
  title: 'From the commit of a debit to that of its credit, on idle members',
  unit: 'ms',
  better: 'lower',
  rounds: 1,
  subjects: [
    rowOf('mandate, one update, from its call', trial, ({ update }) => update),
    rowOf('mandate, credit on the same member', trial, ({ sameMember }) => sameMember),
    rowOf('mandate, credit on another member', trial, ({ otherMember }) => otherMember),
  ],
}
