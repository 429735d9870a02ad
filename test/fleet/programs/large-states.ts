/** Stores large states with a timer each, and ends when all timers are received. */
import { randomBytes } from 'node:crypto'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { silentLogger } from '../../support/logger.js'

const { brokers, topic, name, entities, bytes } = JSON.parse(process.argv[2] ?? '')
const received = new Set<string>()

function member(receives: boolean) {
  const client = new CoordinationClient({ kafka: kafkaAt(brokers), topic, partitions: 2, logger: silentLogger })
  const fleet: Fleet<undefined, { text: string; timers: number }, null> = new Fleet({
    client,
    name,
    placement: 'partition',
    durable: {
      initial: () => ({ text: '', timers: 0 }),
      partitions: 4,
      receive: receives
        ? (state, _body, turn) => {
            if (state.text.length !== bytes) throw new Error(`The state of ${turn.name} is not whole`)
            state.timers += 1
            received.add(turn.name)
            if (received.size === entities) void client.close().then(() => console.log('{"event":"received"}'))
          }
        : undefined,
    },
  })
  return { client, fleet }
}

// The first member receives nothing, so that all timers are due when the second one starts.
const { client, fleet } = member(false)
await fleet.join()
let next = 0
async function store(): Promise<void> {
  while (next < entities) {
    await using entity = await fleet.open(`e${next++}`)
    await entity.update((state, turn) => {
      state.text = randomBytes(bytes / 2).toString('hex')
      turn.send(fleet.message(turn.name, null, { afterMs: 1 }))
    })
  }
}
await Promise.all(Array.from({ length: 16 }, store))
await client.close()
await member(true).fleet.join()
