/** What a program hears whose brokers cannot be reached: at once where that can never change, else within seconds. */
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { brokerPoolOf } from '../../src/kafka/wire/kafkajs-internals.js'
import { nextSeedBroker } from '../../src/kafka/wire/seed-broker.js'
import { kafkaAt } from '../support/kafkajs.js'
import { warningsTo } from '../support/logger.js'
import { clock, cluster, newClient, useCluster } from '../support/memory.js'

describe('a list of brokers with which nothing can work', () => {
  test.each([
    [['localhost'], "'localhost'"],
    [['kafka-1', 'kafka-2'], "'kafka-"],
    [['SASL_SSL://kafka:9092'], "'SASL_SSL'"],
    [['localhost:70000'], "'localhost'"],
    [[], 'empty'],
  ])('is refused by every call: %j', async (brokers, named) => {
    const client = new CoordinationClient({ kafka: kafkaAt(brokers) })
    const wanted = { code: 'CONFIG', option: 'kafka', message: expect.stringContaining(named) }
    await expect(client.acquire('pump')).rejects.toMatchObject(wanted)
    await expect(client.lead('pump', async () => undefined)).rejects.toMatchObject(wanted)
    await expect(client.describe('pump')).rejects.toMatchObject(wanted)
    await client.close()
  })

  test('is used where one entry has a port', async () => {
    const brokers = brokerPoolOf(kafkaAt(['localhost', 'kafka:9092']))
    for (let round = 0; round < 4; round++) {
      expect(await nextSeedBroker(brokers)).toMatchObject({ host: 'kafka', port: 9092 })
    }
  })
})

describe('a cluster that is away', () => {
  const warnings: string[] = []

  useCluster({ brokers: 1 })
  beforeEach(() => {
    cluster.stopBroker(1)
    warnings.length = 0
    vi.spyOn(process, 'emitWarning').mockImplementation((message) => warnings.push(String(message)))
  })

  afterEach(() => vi.restoreAllMocks())

  test('is reported once, within seconds, to a program without a logger', async () => {
    const client = newClient()
    const acquired = client.acquire('pump')
    await clock.advance(4_900)
    expect(warnings).toEqual([])
    await clock.advance(5_000)
    expect(warnings).toEqual([expect.stringMatching(/^No Kafka broker has answered for \d+ s: /)])
    await clock.advance(60_000)
    expect(warnings).toHaveLength(1)
    cluster.startBroker(1)
    expect(await clock.settle(acquired)).toMatchObject({ role: 'pump' })
    await clock.settle(client.close())
  })

  test('with a coordinator that is not available is reported once for each role', async () => {
    cluster.startBroker(1)
    const refusal = cluster.rule({ api: 'FindCoordinator', times: 100_000 }, { do: 'answer', errorCode: 15 })
    const client = newClient()
    const acquired = client.acquire('pump')
    await clock.advance(120_000)
    expect(warnings).toEqual([
      expect.stringMatching(
        /^This process could not take part in the election for 'pump' in \d+ s: .*COORDINATOR_NOT_AVAILABLE/,
      ),
    ])
    refusal.remove()
    expect(await clock.settle(acquired)).toMatchObject({ role: 'pump' })
    await clock.settle(client.close())
  })

  test('is reported to the logger alone where there is one', async () => {
    const warned: string[] = []
    const client = newClient({ logger: warningsTo(warned) })
    client.acquire('pump').catch(() => undefined)
    await clock.advance(20_000)
    expect(warned).toContain('the coordination topic could not be opened; trying again')
    expect(warnings).toEqual([])
    await clock.settle(client.close())
  })

  test('is named by the error of a call that got no response', async () => {
    const client = newClient()
    const described = clock.settle(client.describe('pump', { timeoutMs: 2_000 }))
    await expect(described).rejects.toMatchObject({
      code: 'TRANSPORT',
      message: expect.stringMatching(/^describe\('pump'\) was not answered within 2000 ms: ./),
      cause: expect.objectContaining({ name: 'RequestFailure' }),
    })
    await clock.settle(client.close())
  })
})
