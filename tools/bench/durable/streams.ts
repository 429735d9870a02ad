/** The restore of Kafka Streams: the same topic as its changelog, its default RocksDB store, and an empty state directory. */
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { kafkaAt } from '../../../test/support/kafkajs.js'
import type { Bench } from '../measure.js'
import { freshName } from '../place.js'
import { compileWithStreams } from '../streams-program.js'
import { check, stateTopicOf } from './accounts.js'
import { probesOf, type Stored } from './stored.js'

/** An application that has processed the whole topic. Streams restores up to its offsets, and would process the rest. */
async function applicationAtEnd(brokers: readonly string[], topic: string): Promise<string> {
  const groupId = freshName()
  const admin = kafkaAt(brokers).admin()
  try {
    await admin.setOffsets({ groupId, topic, partitions: await admin.fetchTopicOffsets(topic) })
  } finally {
    await admin.disconnect()
  }
  return groupId
}

/** The function resolves with the ms from the start of the process. */
export async function streamsRestorer(bench: Bench, stored: Stored): Promise<() => Promise<number>> {
  const { brokers, shared } = bench
  const start = await compileWithStreams(bench, 'durable/StreamsRestore')
  const [topic, names] = [stateTopicOf(stored.stage), probesOf(stored)]
  return async () => {
    const folder = mkdtempSync(join(shared, 'state-'))
    const application = await applicationAtEnd(brokers, topic)
    const setup = { bootstrap: brokers.join(), topic, application, folder, names }
    const startedAt = performance.now()
    const child = start(setup)
    try {
      const { balances, records } = await child.next('restored')
      const wholeMs = performance.now() - startedAt
      check('The list of balances', String(balances), String(names.map(() => 2)))
      if (Number(records) < stored.accounts)
        throw new Error(`It restored ${records} records of ${stored.accounts} keys`)
      return wholeMs
    } finally {
      await child.kill()
      rmSync(folder, { recursive: true, force: true })
    }
  }
}
