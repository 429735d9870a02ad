/**
 * Chooses the next broker of the user's kafkajs list, and refuses a list with which no connection can ever be made.
 */
import { coordinationError } from '../../base/errors.js'
import type { KafkajsBrokerPool, KafkajsConnectionPool } from './kafkajs-internals.js'

const wayOut = 'write each as host:port, such as localhost:9092'

/**
 * The sockets for the next broker of the list, not opened yet. Entries without a usable port are skipped.
 *
 * @throws `CONFIG` if the list is empty or none of its entries has a port.
 */
export async function nextSeedBroker({ connectionPoolBuilder }: KafkajsBrokerPool): Promise<KafkajsConnectionPool> {
  const skipped = new Set<string>()
  for (;;) {
    const pool = await connectionPoolBuilder.build().catch((error: unknown) => {
      // kafkajs has read the list and found no text in it. An error of a `brokers` function has another name, and may pass.
      if (!(error instanceof Error) || error.name !== 'KafkaJSNonRetriableError') throw error
      throw coordinationError('CONFIG', `The \`brokers\` of the kafkajs client: ${error.message}; ${wayOut}`, {
        option: 'kafka',
      })
    })
    const { host, port } = pool
    if (Number.isInteger(port) && port > 0 && port < 65_536) return pool
    // kafkajs goes through the list in a circle.
    if (skipped.has(host)) {
      const hosts = [...skipped].map((name) => `'${name}'`).join(', ')
      throw coordinationError('CONFIG', `The \`brokers\` of the kafkajs client have no port: ${hosts}; ${wayOut}`, {
        option: 'kafka',
      })
    }
    skipped.add(host)
  }
}
