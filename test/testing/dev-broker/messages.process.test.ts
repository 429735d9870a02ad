/** Messages and timers over the dev broker. */
import { expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { startDevBroker } from '../../../src/testing/index.js'
import { eventually } from '../../support/eventually.js'
import { kafkaAt } from '../../support/kafkajs.js'

test.each([0, 2] as const)(
  'a message and a timer are received and deleted at transaction.version %i',
  async (transactionVersion) => {
    const afterMs = 300
    const broker = await startDevBroker({ transactionVersion })
    onTestFinished(() => broker.close())
    const client = new CoordinationClient({ kafka: kafkaAt(broker.bootstrap) })
    onTestFinished(() => client.close())
    const seats = new Fleet({
      client,
      name: 'seats',
      placement: 'partition',
      durable: {
        initial: () => ({ bodies: [] as string[] }),
        partitions: 1,
        receive(state, body: string, turn) {
          state.bodies.push(body)
          if (body === 'hold') turn.send(seats.message(turn.name, 'expire', { afterMs }))
        },
      },
    })
    await seats.join()
    await (await client.acquire('box-office')).send(seats.message('12A', 'hold'))

    const topic = '__coordination_fleet-seats'
    await eventually(() => broker.cluster.committed(topic).filter(({ value }) => value === null).length === 2)
    const state = broker.cluster.committed(topic).findLast(({ key }) => String(key) === '12A')
    expect(String(state?.value)).toBe('{"bodies":["hold","expire"]}')
    const [sentAt = 0, deletedAt = 0] = broker.cluster
      .batches(topic, 0)
      .filter(({ records }) => records.some(({ key }) => Buffer.from(key ?? []).includes(`/m/${afterMs}/`)))
      .map(({ maxTimestamp }) => Number(maxTimestamp))
    expect(deletedAt - sentAt).toBeGreaterThanOrEqual(afterMs)
  },
)
