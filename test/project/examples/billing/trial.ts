/** Puts three processes of a billing program under load, kills one and freezes one. All counts come from the raw logs, without the library's reader. */
import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { Kafka } from 'kafkajs'
import { kafkaAt, sendByPartition } from '../../../support/kafkajs.js'
import { Program } from '../../../support/program.js'
import { readCommittedLog } from '../../../support/raw-log.js'
import { deleteTopics, makeTopics } from '../../../support/topics.js'

export interface Count {
  readonly orders: number
  readonly once: number
  readonly doubled: number
  readonly lost: number
}

interface Invoice {
  readonly order: number
  readonly billedBy: number
}

export interface TrialResult {
  readonly count: Count
  /** The step that did not happen in time, with the output of the programs. */
  readonly stuck?: string
}

const partitions = 12
const timeoutMs = 90_000

export async function trial(
  path: string,
  brokers: readonly string[],
  say: (line: string) => void,
  signal: AbortSignal,
): Promise<TrialResult> {
  await using shop = await Shop.open(brokers)
  const start = (): Program => new Program(path, brokers, [], { SHOP: shop.name })
  const programs = [start(), start(), start()] as const
  const [killed, frozen] = programs
  let stuck: string | undefined

  /** `isMet` gets the invoices of the orders that were placed since the call. */
  async function step(
    fact: string,
    isMet: (invoices: readonly Invoice[]) => boolean,
    from = shop.placed,
  ): Promise<void> {
    const startedAt = performance.now()
    while (stuck === undefined && !isMet((await shop.invoices()).filter(({ order }) => order >= from))) {
      if (performance.now() - startedAt > timeoutMs) stuck = [fact, ...programs.map(({ output }) => output)].join('\n')
      await delay(250, undefined, { signal })
    }
    if (stuck === undefined) say(`${fact}, after ${((performance.now() - startedAt) / 1_000).toFixed(1)} s`)
  }

  const billers = (count: number) => (invoices: readonly Invoice[]) =>
    new Set(invoices.map(({ billedBy }) => billedBy)).size >= count
  const coverAll = (invoices: readonly Invoice[]) =>
    new Set(invoices.map(({ order }) => order % partitions)).size === partitions
  try {
    await step('three processes bill', billers(3))
    killed.signal('SIGKILL')
    await step('kill -9 of the first: all partitions are billed again', coverAll)
    frozen.signal('SIGSTOP')
    await step('the second is frozen: all partitions are billed again', coverAll)
    frozen.signal('SIGCONT')
    await step('the second wakes up: it bills again', billers(2))
    await shop.stopOrdering()
    await step(
      'the last order is billed',
      (invoices) => new Set(invoices.map(({ order }) => order)).size === shop.placed,
      0,
    )
    for (const program of programs) program.signal('SIGTERM')
    await Promise.race([Promise.all(programs.map(({ ended }) => ended)), delay(20_000, undefined, { ref: false })])
  } finally {
    await Promise.all(programs.map((program) => program.end()))
  }
  return { count: await shop.count(), ...(stuck !== undefined && { stuck }) }
}

/** Two fresh topics, and a customer who orders all the time. */
class Shop implements AsyncDisposable {
  readonly name: string
  placed = 0
  readonly #brokers: readonly string[]
  readonly #kafka: Kafka
  readonly #ordering: Promise<void>
  #isOrdering = true

  static async open(brokers: readonly string[]): Promise<Shop> {
    const name = `shop-${randomBytes(4).toString('hex')}`
    await makeTopics(brokers, [
      { topic: `${name}.orders`, numPartitions: partitions },
      { topic: `${name}.invoices`, numPartitions: 1 },
    ])
    return new Shop(brokers, name)
  }

  private constructor(brokers: readonly string[], name: string) {
    this.name = name
    this.#brokers = brokers
    this.#kafka = kafkaAt(brokers, { connectionTimeout: 20_000, retry: { retries: 30, maxRetryTime: 2_000 } })
    this.#ordering = this.#order()
    // `stopOrdering` throws the error.
    this.#ordering.catch(() => undefined)
  }

  async invoices(): Promise<readonly Invoice[]> {
    return (await readCommittedLog(this.#brokers, `${this.name}.invoices`))
      .filter(({ outcome }) => outcome === 'committed' || outcome === 'plain')
      .map(({ key, value }) => ({ order: Number(String(key)), billedBy: JSON.parse(String(value)).billedBy }))
  }

  async count(): Promise<Count> {
    const billed = new Map<number, number>()
    for (const { order } of await this.invoices()) billed.set(order, (billed.get(order) ?? 0) + 1)
    const orders = await readCommittedLog(this.#brokers, `${this.name}.orders`)
    const times = orders.map(({ key }) => billed.get(Number(String(key))) ?? 0)
    const once = times.filter((count) => count === 1).length
    const lost = times.filter((count) => count === 0).length
    return { orders: orders.length, once, doubled: orders.length - once - lost, lost }
  }

  async stopOrdering(): Promise<void> {
    this.#isOrdering = false
    await this.#ordering
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stopOrdering()
    await deleteTopics(this.#brokers, [`${this.name}.orders`, `${this.name}.invoices`])
  }

  async #order(): Promise<void> {
    // A repeated request must not place an order twice.
    const producer = this.#kafka.producer({ idempotent: true })
    await producer.connect()
    try {
      while (this.#isOrdering) {
        const messages = Array.from({ length: 2 * partitions }, () => {
          const order = this.placed++
          return {
            key: String(order),
            value: JSON.stringify({ quantity: 1 + (order % 5) }),
            partition: order % partitions,
          }
        })
        await sendByPartition(producer, `${this.name}.orders`, messages)
        await delay(50)
      }
    } finally {
      await producer.disconnect()
    }
  }
}
