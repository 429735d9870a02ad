/** Asks coordinators and partition leaders for transactions that should have ended. */
import { wallNow } from '../base/runtime.js'
import { isBeingFinished } from '../election/lookup.js'
import type { MetadataTopic, Node, TransactionDescription } from '../kafka/requests/api-table.js'
import { type Deadline, pause } from '../kafka/requests/deadline.js'
import { type Asked, byLeader, mayRead, type Survey } from '../kafka/requests/survey.js'
import type { Services } from '../services/services.js'
import { type BrokerFacts, settingOf } from './broker-findings.js'
import { type Judgement, notChecked } from './finding.js'
import { judgeProducers, judgeTransactions } from './transaction-findings.js'

/** Younger transactions are simply in progress. */
const youngestTransactionMs = 5_000
/** A transaction that is being finished and has not changed for this time is stuck. */
const finishingMs = 2_000

/** Open transactions on the topic that no coordinator will end. */
export async function openTransactions(
  survey: Survey,
  topic: Asked<MetadataTopic>,
  brokers: readonly Node[],
  facts: readonly BrokerFacts[],
  { runtime }: Services,
  deadline: Deadline,
): Promise<readonly Judgement[]> {
  if (topic.kind !== 'responded' || !mayRead(topic.value)) return []
  const { topic: name, partitions } = topic.value
  const longestMs = settingOf(facts, 'transaction.max.timeout.ms')
  const judged = [...byLeader(partitions, brokers)].map(async ([leader, those]) => {
    const producers = await survey.producers(leader, name, those, deadline)
    return judgeProducers(name, producers, longestMs, wallNow(runtime))
  })
  return (await Promise.all(judged)).flat()
}

export async function unfinishedTransactions(
  survey: Survey,
  brokers: readonly Node[],
  deadline: Deadline,
): Promise<{ readonly ids: readonly string[]; readonly findings: readonly Judgement[] }> {
  const listed = await Promise.all(
    brokers.map((node) => survey.unfinishedTransactions(node, youngestTransactionMs, deadline)),
  )
  return {
    ids: listed.flatMap((asked) => (asked.kind === 'responded' ? asked.value : [])),
    findings: listed.flatMap((asked, index) => {
      const broker = brokers[index]?.id
      if (asked.kind === 'responded' || broker === undefined) return []
      return [notChecked('the transactions of a coordinator', asked, { broker })]
    }),
  }
}

/**
 * Hanging transactions of roles, or with records in the coordination topic. Others have nothing to do with this
 * library.
 */
export async function hangingTransactions(
  { runtime, settings }: Services,
  survey: Survey,
  ids: readonly string[],
  roles: ReadonlySet<string>,
  deadline: Deadline,
): Promise<readonly Judgement[]> {
  const describe = async (those: readonly string[]): Promise<readonly TransactionDescription[]> =>
    [...(await survey.transactions(those, deadline)).values()].flatMap((asked) =>
      asked.kind === 'responded' ? [asked.value] : [],
    )
  const first = (await describe(ids)).filter(
    ({ transactionalId, topics }) => roles.has(transactionalId) || topics.some(({ topic }) => topic === settings.topic),
  )
  const finishing = first.filter(({ state }) => isBeingFinished({ found: true, state }))
  if (finishing.length > 0) await pause(runtime, finishingMs, deadline)
  const second = new Map(
    (await describe(finishing.map(({ transactionalId }) => transactionalId))).map((transaction) => [
      transaction.transactionalId,
      transaction,
    ]),
  )
  return judgeTransactions(
    first.map((transaction) => ({
      transaction,
      isStuck: isSame(transaction, second.get(transaction.transactionalId)),
    })),
    wallNow(runtime),
  )
}

function isSame(before: TransactionDescription, after: TransactionDescription | undefined): boolean {
  return (
    after?.state === before.state &&
    after.producerId === before.producerId &&
    after.producerEpoch === before.producerEpoch &&
    after.startTimeMs === before.startTimeMs
  )
}
