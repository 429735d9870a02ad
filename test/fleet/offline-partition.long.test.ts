/** Measures how one partition without a leader holds up the other entities of a member. */
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { CoordinationClient } from '../../src/index.js'
import { tell } from '../support/form.js'
import { describeWithOwnKafka, freshName } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { leadersOf } from '../support/placement.js'
import { readCommittedLog } from '../support/raw-log.js'
import { makeTopics } from '../support/topics.js'
import { unmeasuredRuntime } from '../support/unmeasured-runtime.js'

const outageMs = 20_000

describeWithOwnKafka('a topic with one replica', { nodes: 3, transactionVersion: 2 }, (cluster) => {
  test('costs other entities time while its broker is away, and no record', async () => {
    const { bootstrap, nodes } = cluster()
    const [poor, sound] = [freshName('poor'), freshName('sound')]
    await makeTopics(bootstrap, [
      { topic: poor, numPartitions: 1, replicationFactor: 1 },
      { topic: sound, numPartitions: 1, replicationFactor: 3 },
    ])
    const kafka = kafkaAt(bootstrap)
    await using client = new CoordinationClient({ runtime: unmeasuredRuntime, kafka })
    const fleet = new Fleet({ client, name: sound })
    await fleet.join()
    const write = async (topic: string, value: string): Promise<void> => {
      await using entity = await fleet.open(topic)
      await entity.send({ topic, messages: [{ value }] })
    }
    const [leader] = await leadersOf(bootstrap, poor)
    const broker = nodes.find(({ id }) => id === leader)
    await Promise.all([write(poor, 'before'), write(sound, 'before')])
    await broker?.stop()

    const from = performance.now()
    const seconds = (): string => ((performance.now() - from) / 1_000).toFixed(1)
    const back = delay(outageMs).then(async () => {
      await broker?.start()
      tell(`the broker was back after ${seconds()} s`)
    })
    const stuck = write(poor, 'meanwhile').catch(() => undefined)
    await delay(100)
    for (let isWritten = false; !isWritten; ) {
      isWritten = await write(sound, 'meanwhile').then(
        () => true,
        () => delay(100, false),
      )
    }
    tell(`another entity wrote to a healthy topic after ${seconds()} s`)
    await Promise.all([back, stuck])
    const log = (await readCommittedLog(bootstrap, sound)).filter(({ outcome }) => outcome === 'committed')
    expect(log.map(({ value }) => String(value))).toEqual(['before', 'meanwhile'])
  })
})
