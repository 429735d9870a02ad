/**
 * A member whose `receive` kills its process or loops for ever, until `turn.attempt` rises. A number as the body is a
 * wait in ms. It imports public entries alone, so that it runs on the build of a release. It ends with its input.
 */
import { writeSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { Kafka, logLevel } from 'kafkajs'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'

const { brokers, topic, name, output, memberId } = JSON.parse(process.argv[2] ?? '')
const say = (event: string): void => void writeSync(1, `${JSON.stringify({ event })}\n`)

const client = new CoordinationClient({
  kafka: new Kafka({ brokers, logLevel: logLevel.NOTHING }),
  topic,
  memberId,
  partitions: 2,
})
const fleet = new Fleet<undefined, object, number | 'good' | 'kill' | 'loop'>({
  client,
  name,
  placement: 'partition',
  durable: {
    initial: () => ({}),
    partitions: 4,
    receive(_state, body, turn) {
      const book = (): void => void turn.send({ topic: output, messages: [{ value: `${turn.name} ${turn.attempt}` }] })
      if (typeof body === 'number') return delay(body, undefined, { signal: turn.signal }).then(book)
      if (body === 'good' || turn.attempt > 1) return book()
      say('dying')
      if (body === 'kill') process.kill(process.pid, 'SIGKILL')
      for (;;);
    },
  },
})
process.stdin.on('end', () => void client.close()).resume()
await fleet.join()
say('joined')
