// Stores a caller's command in Kafka. Every replica does this, so it uses a plain producer, which no leader fences.
import kafkajs, { type Kafka } from 'kafkajs'
import { type Command, recordOf, requestsTopic } from './command.js'

export interface Intake {
  /** Resolves once Kafka has the command. After a rejection, Kafka may have it all the same. */
  store(command: Command): Promise<void>
}

const deadlineMs = 5_000
/** A send goes on after its deadline, so without a limit an outage would fill the memory. */
const maxInFlight = 1_000

export function kafkaIntake(kafka: Kafka): Intake & { close(): Promise<void> } {
  const producer = kafka.producer({
    allowAutoTopicCreation: false,
    createPartitioner: kafkajs.Partitioners.DefaultPartitioner,
    retry: { retries: 2 },
  })
  const inFlight = new Set<Promise<unknown>>()

  async function send(command: Command): Promise<void> {
    // This does nothing while the producer is connected, and lets a replica start during an outage.
    await producer.connect()
    // One partition gives all commands one order. `acks: -1` waits for all replicas that are in sync.
    await producer.send({ topic: requestsTopic, acks: -1, messages: [{ ...recordOf(command), partition: 0 }] })
  }

  return {
    async store(command) {
      if (inFlight.size >= maxInFlight) throw new Error(`${maxInFlight} commands are waiting for Kafka`)
      const sent = send(command).finally(() => inFlight.delete(sent))
      inFlight.add(sent)
      // The `send` of kafkajs has no deadline of its own.
      let timer: NodeJS.Timeout | undefined
      const late = new Promise<never>((_, reject) => {
        timer = setTimeout(reject, deadlineMs, new Error(`Kafka has not responded within ${deadlineMs} ms`))
      })
      await Promise.race([sent, late]).finally(() => clearTimeout(timer))
    },
    close: () => producer.disconnect(),
  }
}
