/** A transaction with records and offsets commits both or neither, wherever it is cut. */
import { describe, expect, test } from 'vitest'
import type { Leadership } from '../../src/index.js'
import { copied, createTopics, group, numbers, offsetOf, write } from '../support/input-topic.js'
import { silentLogger } from '../support/logger.js'
import { cluster, newClient, pause, until, useCluster, withDelays } from '../support/memory.js'

const apis = ['AddPartitionsToTxn', 'AddOffsetsToTxn', 'Produce', 'TxnOffsetCommit', 'EndTxn'] as const
const faults = ['cut', 'cutAnswer', 'drop', 'dropAnswer'] as const

describe.each([0, 2] as const)('with transaction.version %i', (transactionVersion) => {
  useCluster({ ...withDelays, brokers: 3, transactionVersion })

  test.each(apis.flatMap((api) => faults.flatMap((fault) => [1, 30].map((times) => ({ api, fault, times })))))(
    'each record is copied once although $api meets $fault $times times',
    async ({ api, fault, times }) => {
      createTopics(1)
      write(0, numbers(6))
      let rule: ReturnType<typeof cluster.rule> | undefined
      const copy = async (term: Leadership): Promise<void> => {
        for await (const { messages, offsets } of term.read('in', { ...group, from: 'earliest', maxMessages: 2 })) {
          if (copied().length > 0) rule ??= cluster.rule({ api, times }, { do: fault })
          await term.send({ topic: 'out', messages: messages.map(({ value }) => ({ value })) }, { offsets })
        }
      }
      const client = newClient({ logger: silentLogger, leaseMs: 3_000, requestTimeoutMs: 500 })
      // The same term goes on after an abort, so that its next commit would include what was left open.
      void client.lead('copier', async (term) => {
        while (!term.signal.aborted) await copy(term).catch(() => pause(10))
      })
      await until(() => offsetOf(0) === 6n && copied().length >= 6, 600_000)
      expect(copied()).toEqual(numbers(6))
      expect(rule?.treated.length).toBeGreaterThan(0)
    },
  )
})
