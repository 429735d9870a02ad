/**
 * A member whose `receive` waits for as many ms as its body says. The body `kill` ends the process at its first attempt. It
 * imports public entries alone, so that it runs on the build of a release. It ends with its input.
 */
import { writeSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { Kafka, logLevel } from 'kafkajs'
import { Fleet } from '../../../../src/fleet/index.js'
import { CoordinationClient } from '../../../../src/index.js'

const { brokers, topic, name, output, memberId } = JSON.parse(process.argv[2] ?? '')
const say = (event: string): void => void writeSync(1, `${JSON.stringify({ event })}\n`)
const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
const client = new CoordinationClient({ kafka, topic, memberId, partitions: 2 })
const fleet = new Fleet<undefined, object, number | 'kill'>({
  client,
  name,
  placement: 'partition',
  durable: {
    initial: () => ({}),
    partitions: 4,
    async receive(_state, body, turn) {
      say('begun')
      if (body !== 'kill') await setTimeout(body, undefined, { signal: turn.signal })
      else if (turn.attempt === 1) process.kill(process.pid, 'SIGKILL')
      turn.send({ topic: output, messages: [{ value: `${turn.name} ${turn.attempt}` }] })
    },
  },
})
process.stdin.on('end', () => void client.close()).resume()
await fleet.join()
say('joined')
