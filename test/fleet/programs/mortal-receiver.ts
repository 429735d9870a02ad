/** A member whose `receive` kills its process or loops for ever, until `turn.attempt` rises. It ends with its input. */
import { writeSync } from 'node:fs'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { silentLogger } from '../../support/logger.js'

const { brokers, topic, name, output, memberId } = JSON.parse(process.argv[2] ?? '')
const say = (event: string): void => void writeSync(1, `${JSON.stringify({ event })}\n`)

const client = new CoordinationClient({ kafka: kafkaAt(brokers), topic, memberId, partitions: 2, logger: silentLogger })
const fleet = new Fleet<undefined, object, string>({
  client,
  name,
  placement: 'partition',
  durable: {
    initial: () => ({}),
    partitions: 4,
    receive(_state, body, turn) {
      if (body === 'good' || turn.attempt > 1) {
        turn.send({ topic: output, messages: [{ value: `${turn.name} ${turn.attempt}` }] })
        return
      }
      say('dying')
      if (body === 'kill') process.kill(process.pid, 'SIGKILL')
      for (;;);
    },
  },
})
process.stdin.on('end', () => void client.close()).resume()
await fleet.join()
say('joined')
