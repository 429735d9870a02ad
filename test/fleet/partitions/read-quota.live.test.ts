/** A new member must read a partition under `consumer_byte_rate`, which takes longer than a move waits for a silent target. */
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { keyPartition } from '../../../src/format/partition.js'
import { CoordinationClient } from '../../../src/index.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { warningsTo } from '../../support/logger.js'
import { limitConsumers } from '../../support/quota.js'

const partitions = 2
const [small = '', ...large] = Array.from({ length: 400 }, (_, index) => `e${index}`)
  .filter((name) => keyPartition(Buffer.from(name), partitions) === 1)
  .slice(0, 81)

describeWithOwnKafka('a fetch quota', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  function podOf(memberId: string) {
    const warnings: string[] = []
    const kafka = kafkaAt(cluster().bootstrap)
    const client = new CoordinationClient({ kafka, memberId, partitions: 1, logger: warningsTo(warnings) })
    const durable = { initial: () => ({ text: '' }), partitions }
    const fleet = new Fleet<undefined, { text: string }>({ client, name: 'texts', placement: 'partition', durable })
    async function store(name: string, text: string): Promise<void> {
      await using entity = await fleet.open(name)
      await entity.update((state) => {
        state.text = text
      })
    }
    return { fleet, warnings, store, [Symbol.asyncDispose]: () => client.close() }
  }

  test('is named, and the old owner serves until the new one has read 72 MB at 1 MiB/s', async () => {
    await using a = podOf('a')
    await using b = podOf('b')
    await a.fleet.join()
    for (const name of large) await a.store(name, 'x'.repeat(900_000))
    // Both members have one client id, and so share the quota.
    await limitConsumers(cluster().bootstrap[0] ?? '', 1024 * 1024)
    await b.fleet.join()
    const joinedAt = performance.now()
    let servedAt = joinedAt
    let longestGapMs = 0
    for (let owner = a; ; await delay(200)) {
      const isServed = await owner.store(small, `${servedAt}`).then(
        () => true,
        () => false,
      )
      if (!isServed) {
        owner = owner === a ? b : a
        continue
      }
      longestGapMs = Math.max(longestGapMs, performance.now() - servedAt)
      servedAt = performance.now()
      if (owner === b) break
    }
    const moveMs = servedAt - joinedAt
    console.log(`The move took ${Math.round(moveMs)} ms, and updates waited at most ${Math.round(longestGapMs)} ms`)
    expect(moveMs).toBeGreaterThan(45_000)
    expect(longestGapMs).toBeLessThan((moveMs - 30_000) / 2)
    expect(b.warnings).toContainEqual(expect.stringContaining('raise consumer_byte_rate'))
  })
})
