/** Joins the feed, the ledger and the state topic as Java's consumer read them. It only parses JSON. */
import { feedTopic, type Order, type Posting, type Step, transferIdOf } from '../transfers/workload.js'
import { walletTopics } from '../wallets/workload.js'
import { type Consumed, type Evidence, type Followed, groupBy } from './evidence.js'

export type Posted = Posting & Pick<Followed, 'at' | 'term'> & { readonly wallet: string; readonly place: number }

/** A message that has to be received: the debit of each order, and the credit of each order that was debited. */
export interface Delivery {
  readonly id: string
  readonly step: Step['step']
  readonly wallet: string
  readonly change: number
  readonly afterMs: number
  /** The feed's partition, or the debited wallet. */
  readonly sender: string
  /** Rises with the order in which the sender sent. */
  readonly place: number
  /** When the order was appended, which is before any of its messages. */
  readonly orderedAt: number
  /** When the message was appended. Undefined if the cleaner removed it before Java's consumer had read it. */
  readonly sentAt: number | undefined
  /** A refusal counts for the debit. */
  readonly postings: readonly Posted[]
}

export interface TransferHistory {
  readonly deliveries: readonly Delivery[]
  /** In the order of the ledger for each wallet. */
  readonly postings: readonly Posted[]
}

export function isMessage({ topic, key }: Consumed): boolean {
  return topic === walletTopics.state && key.startsWith('/m/')
}

export function transferHistoryOf({ followed }: Pick<Evidence, 'followed'>): TransferHistory {
  const postings = followed
    .filter(({ topic }) => topic === walletTopics.ledger)
    .map(({ key, value, at, term }, place): Posted => ({ ...JSON.parse(value), wallet: key, at, term, place }))
  const posted = groupBy(postings, ({ id, step }) => `${id} ${step === 'credit' ? step : 'debit'}`)
  const sent = groupBy(
    followed.filter((record) => isMessage(record) && record.value !== ''),
    ({ value }) => {
      const { id, step }: Step = JSON.parse(value).body
      return `${id} ${step}`
    },
  )
  const deliveries = followed
    .filter(({ topic }) => topic === feedTopic)
    .flatMap(({ partition, offset, value, at }): Delivery[] => {
      const { from, to, amount, afterMs }: Order = JSON.parse(value)
      const id = transferIdOf(partition, offset)
      const deliveryOf = (step: Step['step'], sender: string, place: number): Delivery => ({
        ...{ id, step, sender, place, afterMs: afterMs[step], orderedAt: at },
        ...(step === 'debit' ? { wallet: from, change: -amount } : { wallet: to, change: amount }),
        sentAt: sent.get(`${id} ${step}`)?.[0]?.at,
        postings: posted.get(`${id} ${step}`) ?? [],
      })
      const debit = deliveryOf('debit', `${feedTopic}-${partition}`, Number(offset))
      const debited = debit.postings.find(({ step }) => step === 'debit')
      return debited === undefined ? [debit] : [debit, deliveryOf('credit', from, debited.place)]
    })
  return { deliveries, postings }
}
