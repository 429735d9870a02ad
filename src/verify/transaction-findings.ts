/** Judges transactions that should have ended. Pure: `transaction-checks.ts` gets the facts. */
import { isBeingFinished } from '../election/lookup.js'
import type { ActiveProducer, TransactionDescription } from '../kafka/requests/api-table.js'
import type { Asked } from '../kafka/requests/survey.js'
import { type Judgement, notChecked } from './finding.js'

/** Longer than a coordinator's default interval between two checks for timed-out transactions (10 s). */
export const timeoutSlackMs = 30_000
const defaultLongestTransactionMs = 900_000

/** Judges transactions that have outlived their timeout. `now` is this process's wall clock. */
export function judgeTransactions(
  transactions: readonly { readonly transaction: TransactionDescription; readonly isStuck: boolean }[],
  now: bigint,
): readonly Judgement[] {
  return transactions.flatMap(({ transaction, isStuck }): Judgement | [] => {
    const { transactionalId, state, timeoutMs, startTimeMs, topics } = transaction
    const ageMs = Number(now - startTimeMs)
    const partitions = topics.flatMap(({ topic, partitions: of }) => of.map((partition) => `${topic}-${partition}`))
    const isFinishing = isBeingFinished({ found: true, state })
    if (isFinishing ? !isStuck : startTimeMs < 0n || ageMs <= timeoutMs + timeoutSlackMs) return []
    return {
      code: 'hanging-transaction',
      severity: 'error',
      found: `${state} for ${Math.round(ageMs / 1_000)} s, with ${partitions.join(', ') || 'no partition'}`,
      wanted: `a commit or abort within its timeout of ${timeoutMs} ms`,
      remedy: isFinishing
        ? 'its markers cannot be written: bring those partitions back, or follow the runbook of WEDGED in docs/operations/runbooks.md#wedged'
        : 'check the log of its transaction coordinator, which should have aborted it',
      role: transactionalId,
    }
  })
}

/** Judges open transactions of partitions that no coordinator will end any more. `now` is this process's wall clock. */
export function judgeProducers(
  topic: string,
  producers: Asked<ReadonlyMap<number, readonly ActiveProducer[]>>,
  longestTransactionMs: number | undefined,
  now: bigint,
): readonly Judgement[] {
  if (producers.kind !== 'responded') return [notChecked('open transactions of the topic', producers, { topic })]
  const limitMs = (longestTransactionMs ?? defaultLongestTransactionMs) + timeoutSlackMs
  return [...producers.value].flatMap(([partition, those]) =>
    those.flatMap(({ producerId, producerEpoch, lastTimestamp, transactionStart }): Judgement | [] => {
      const ageMs = Number(now - lastTimestamp)
      if (transactionStart < 0n || ageMs <= limitMs) return []
      return {
        code: 'hanging-transaction',
        severity: 'error',
        found: `producer ${producerId}:${producerEpoch} left a transaction open at offset ${transactionStart}, ${Math.round(ageMs / 1_000)} s ago`,
        wanted: `a commit or abort within the longest timeout of ${limitMs - timeoutSlackMs} ms`,
        remedy: `abort it, because it blocks compaction and read_committed consumers: kafka-transactions.sh abort --topic ${topic} --partition ${partition} --start-offset ${transactionStart}`,
        topic,
        partition,
      }
    }),
  )
}
