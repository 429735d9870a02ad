// Stores a caller's command in Kafka. Every replica does this, so it uses a plain producer, which no leader fences.
import { setTimeout as delay } from 'node:timers/promises'
import kafkajs, { type Kafka, type Producer, type ProducerRecord } from 'kafkajs'
import { type Command, recordOf, requestsTopic } from './command.js'

export interface Intake {
  /** Resolves once Kafka has the command. After a rejection, Kafka may have it all the same. */
  store(command: Command): Promise<void>
}

const deadlineMs = 5_000
const maxAttempts = 3
const retryMs = 300
/** A send goes on after its deadline, so without a limit an outage would fill the memory. */
const maxInFlight = 1_000
/** Only a command can show that Kafka works again, so a replica without callers forgets a failure after this time. */
const problemMs = 30_000

export class KafkaIntake implements Intake {
  readonly #nextKafka: () => Kafka
  #producer: DisposableProducer | undefined
  #inFlight = 0
  #failure: { readonly at: number; readonly reason: string } | undefined

  /** Each result of `nextKafka` must begin with another broker, because kafkajs never gets past a silent first one. */
  constructor(nextKafka: () => Kafka) {
    this.#nextKafka = nextKafka
  }

  /** Why the latest command was not confirmed. Undefined if it was. */
  get problem(): string | undefined {
    return this.#failure && performance.now() - this.#failure.at < problemMs ? this.#failure.reason : undefined
  }

  async store(command: Command): Promise<void> {
    // The `send` of kafkajs has no deadline of its own.
    const deadline = AbortSignal.timeout(deadlineMs)
    const late = new Promise<never>((_, reject) => {
      deadline.onabort = () => reject(new Error(`Kafka has not responded within ${deadlineMs} ms`))
    })
    try {
      await Promise.race([this.#send(command, deadline), late])
      this.#failure = undefined
    } catch (error) {
      this.#failure = { at: performance.now(), reason: String(error) }
      throw error
    } finally {
      deadline.onabort = null
    }
  }

  async close(): Promise<void> {
    await this.#producer?.close()
  }

  async #send(command: Command, deadline: AbortSignal): Promise<void> {
    if (this.#inFlight >= maxInFlight) throw new Error(`${maxInFlight} commands are waiting for Kafka`)
    // One partition gives all commands one order. `acks: -1` waits for all replicas that are in sync.
    const record = { topic: requestsTopic, acks: -1, messages: [{ ...recordOf(command), partition: 0 }] }
    this.#inFlight += 1
    try {
      for (let attempt = 1; ; attempt++) {
        if (!this.#producer?.isUsable) this.#producer = new DisposableProducer(this.#nextKafka())
        try {
          return await this.#producer.send(record)
        } catch (error) {
          if (attempt === maxAttempts) throw error
        }
        await delay(retryMs, undefined, { signal: deadline })
      }
    } finally {
      this.#inFlight -= 1
    }
  }
}

/**
 * A kafkajs producer that serves until its first failure. After a timeout, kafkajs keeps the connection and its
 * metadata, so the producer would write to a silent broker for minutes after Kafka has replaced that broker.
 */
class DisposableProducer {
  isUsable = true
  readonly #producer: Producer
  readonly #connected: Promise<void>
  readonly #sends = new Set<Promise<unknown>>()

  constructor(kafka: Kafka) {
    this.#producer = kafka.producer({
      allowAutoTopicCreation: false,
      createPartitioner: kafkajs.Partitioners.DefaultPartitioner,
      // The retries of kafkajs would go to the same silent broker.
      retry: { retries: 0 },
    })
    this.#connected = this.#producer.connect()
  }

  async send(record: ProducerRecord): Promise<void> {
    const sent = this.#connected.then(() => this.#producer.send(record))
    this.#sends.add(sent)
    try {
      await sent
    } catch (error) {
      if (this.isUsable) void this.close()
      throw error
    } finally {
      this.#sends.delete(sent)
    }
  }

  async close(): Promise<void> {
    this.isUsable = false
    // A send that fails after `disconnect` would connect again, and nobody would close that connection.
    await Promise.allSettled(this.#sends)
    await this.#producer.disconnect()
  }
}
