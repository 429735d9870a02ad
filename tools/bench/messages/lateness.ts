/** How late an idle member calls `receive` for a timer. The broker must have this machine's clock. */
import { parseMessageKey } from '../../../src/format/fleet/message.js'
import { parseFleetName } from '../../../src/format/fleet/names.js'
import { accountName, check, defaultStage, shrunk, stateTopicOf } from '../durable/accounts.js'
import type { Bench, Measure } from '../measure.js'
import { bankOn, storedBalances, untilDrained } from './bank.js'
import { rowOf } from './trials.js'

/** One timer falls due at a random instant of each such stretch. */
const gapMs = 50

async function run(bench: Bench): Promise<readonly number[]> {
  const stage = await defaultStage(bench, 'partition')
  const calledAt = new Map<string, number>()
  const bank = await bankOn(stage, (name) => calledAt.set(name, calledAt.get(name) ?? Date.now()))
  const { fleet } = bank
  await using client = bank.client
  await fleet.join()
  const names = Array.from({ length: shrunk(bench, 400) }, (_, index) => accountName(index))
  const afterMsOf = (index: number): number => shrunk(bench, 2_000) + (index + Math.random()) * gapMs
  await using sender = await fleet.open('sender')
  await sender.send(names.map((name, index) => fleet.message(name, { amount: 1 }, { afterMs: afterMsOf(index) })))
  await untilDrained(bank, () => calledAt.size, names.length)

  const lateness: number[] = []
  for await (const { messages } of client.read(stateTopicOf(stage), { until: 'end' })) {
    for (const { key, value, timestamp } of messages) {
      const timer = key && value && parseMessageKey(parseFleetName(stage.fleet), key)
      if (!timer) continue
      const ms = (calledAt.get(timer.entity) ?? Number.NaN) - Number(timestamp) - timer.afterMs
      if (ms < 0) throw new Error(`The timer of ${timer.entity} came ${-ms} ms early`)
      lateness.push(ms)
    }
  }
  check('The number of timers in the topic', lateness.length, names.length)
  const balances = await storedBalances(bank)
  for (const name of names) check(`The balance of ${name}`, balances.get(name), 1)
  return lateness
}

export const latenessMeasure: Measure = {
  name: 'message-lateness',
  title: 'From the append time of a timer plus its afterMs until an idle member calls receive',
  unit: 'ms',
  better: 'lower',
  rounds: 1,
  subjects: [rowOf('mandate', { name: 'lateness', run }, (lateness) => lateness)],
}
