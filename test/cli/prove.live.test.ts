/** `mandate doctor --prove` passes on sound clusters. kafkajs judges what it leaves there. */
import { expect, test } from 'vitest'
import { eventually } from '../support/eventually.js'
import { isLongForm } from '../support/form.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { makeTopics } from '../support/topics.js'
import { type Cluster, describeOnClusters } from './clusters.js'
import { endRunningAfterEach } from './mandate.js'
import { committedKeys, proveOn, topicsOf } from './proofs.js'

const patient = ['--timeout-ms', '120000']

function suite(cluster: () => Cluster): void {
  endRunningAfterEach()

  test('passes every proof, and deletes its topic', async () => {
    const { bootstrap } = cluster()
    const { unpassed, leftovers, code, scratch, stdout } = await proveOn(bootstrap, patient)
    expect({ unpassed, leftovers, code }, stdout).toEqual({ unpassed: {}, leftovers: [], code: 0 })
    await eventually(async () => expect(await topicsOf(bootstrap)).not.toContain(scratch.topic))
  })

  test('keeps a topic that it is given, and leaves only committed records and no open transaction there', async () => {
    const { bootstrap } = cluster()
    const topic = freshName('lent')
    const configEntries = [{ name: 'message.timestamp.type', value: 'LogAppendTime' }]
    await makeTopics(bootstrap, [{ topic, numPartitions: 2, configEntries }])
    const expected: string[] = []
    for (const _ of ['first run', 'second run']) {
      const { unpassed, code, scratch, stdout } = await proveOn(bootstrap, ['--scratch-topic', topic, ...patient])
      expect({ unpassed, code }, stdout).toEqual({ unpassed: {}, code: 0 })
      expected.push(`${scratch.role} committed`, `${scratch.role} successor`)
    }
    expect(await committedKeys(bootstrap, topic)).toEqual(expected)
  })
}

describeOnClusters('doctor --prove', suite)
if (!isLongForm)
  describeWithKafka('doctor --prove on one broker of version 0', { nodes: 1, transactionVersion: 0 }, suite)
