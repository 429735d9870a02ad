/** A pod that turns the orders of the feed into messages, and receives those of its wallets. */
import { type EntityTurn, Fleet, type ReceiveTurn, type Shard } from '../../../../src/fleet/index.js'
import type { GuardedRecord } from '../../../../src/index.js'
import { feedPartitions, feedTopic, type Posting, type Step, transferIdOf } from '../transfers/workload.js'
import { walletTopics } from '../wallets/workload.js'
import { throwUnlessClosed } from './closing.js'
import { timeoutMs, viceOf } from './vices.js'
import { briefly, durableOptions, fleetOptions, hangOf, type State } from './wallet-fleet.js'

const asyncShare = 0.3
const throwingShare = 0.01

const fleet: Fleet<undefined, State, Step> = new Fleet({
  ...fleetOptions,
  durable: { ...durableOptions, timeoutMs, receive },
})

function messageOf(body: Step): GuardedRecord {
  return fleet.message(body.step === 'debit' ? body.from : body.to, body, { afterMs: body.afterMs[body.step] })
}

function book(state: State, body: Step, turn: EntityTurn): void {
  const { id, step, amount } = body
  const post = (posting: Posting): void =>
    turn.send({ topic: walletTopics.ledger, messages: [{ key: turn.name, value: JSON.stringify(posting) }] })
  if (step === 'debit' && state.balance < amount) {
    post({ id, step: 'refusal' })
    return
  }
  const change = step === 'debit' ? -amount : amount
  state.balance += change
  state.version += 1
  post({ id, step, change, ...state })
  if (step === 'debit') turn.send(messageOf({ ...body, step: 'credit' }))
  // The throw has to undo all of the above, and the message has to come again.
  if (Math.random() < throwingShare) throw new Error('A failure that passes')
}

function receive(state: State, body: Step, turn: ReceiveTurn): void | Promise<void> {
  const waiting = hangOf(turn.name) ?? viceOf(body, turn) ?? (Math.random() < asyncShare ? briefly() : undefined)
  return waiting === undefined ? book(state, body, turn) : waiting.then(() => book(state, body, turn))
}

async function readOrders(shard: Shard): Promise<void> {
  for await (const { partition, messages, offsets } of shard.read(feedTopic, { groupId: feedTopic })) {
    const debits = messages.map(({ offset, value }) =>
      messageOf({ ...JSON.parse(String(value)), id: transferIdOf(partition, offset), step: 'debit' }),
    )
    await shard.send(debits, { offsets })
  }
}

async function serve(): Promise<void> {
  await fleet.join()
  console.log(JSON.stringify({ event: 'joined' }))
  await fleet.lead(feedTopic, feedPartitions, readOrders)
}

await serve().catch(throwUnlessClosed)
