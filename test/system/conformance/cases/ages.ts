/** How old a transactional id's last transaction is, as DescribeTransactions and ListTransactions tell it to an observer. */
import { expect } from 'vitest'
import type { Node } from '../../../../src/kafka/requests/api-table.js'
import { freshName } from '../../../support/kafka-suites.js'
import type { ContractClient, ProducerIdAndEpoch } from '../client.js'
import type { TargetFacts } from '../target.js'
import { type ContractCase, hasThreeBrokers, isBefore } from './case.js'

const hourMs = 3_600_000
const filtersByAge = (facts: TargetFacts): boolean => !isBefore(facts, 3.8)

export const ageCases: readonly ContractCase[] = [
  {
    name: 'dates a transaction by its first partition, and lists it by that age while open, committed and aborted',
    where: filtersByAge,
    body: async (client) => {
      const [id, first, second] = [freshName('id'), await client.topic(), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      for (const committed of [true, false]) {
        const startMs = await begun(client, id, idAndEpoch, first)
        await client.wait(200)
        await client.begin(id, idAndEpoch, second)
        await expectAge(client, id, idAndEpoch, startMs)
        await client.ended(id, idAndEpoch, committed)
        await expectAge(client, id, idAndEpoch, startMs)
      }
    },
  },
  {
    name: 'lists a transaction only if it is older than the duration, not if it is exactly as old',
    where: filtersByAge,
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      const startMs = await begun(client, id, idAndEpoch, topic)
      await client.ended(id, idAndEpoch, true)
      // Only a response within the millisecond of its request tells the broker's time exactly.
      const askAt = async (lessMs: number): Promise<boolean | undefined> => {
        const sentAt = now(client)
        const listed = await isListed(client, id, idAndEpoch, sentAt - startMs - lessMs)
        return now(client) === sentAt ? listed : undefined
      }
      await client.wait(5)
      for (const lessMs of [0, 1]) {
        // A slow machine may never respond that fast. Then the bounds of `expectAge` remain.
        for (let tries = 0; tries < 100; tries += 1) {
          const listed = await askAt(lessMs)
          if (listed !== undefined) expect([lessMs, listed]).toEqual([lessMs, lessMs === 1])
        }
      }
      await expectAge(client, id, idAndEpoch, startMs)
    },
  },
  {
    name: 'forgets the start at an epoch bump, and then lists the id as if it had begun before 1970',
    where: (facts) => !isBefore(facts, 4.1),
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      let idAndEpoch = await client.bumped(id)
      await expectAge(client, id, idAndEpoch, -1)
      for (const isOpen of [false, true]) {
        await begun(client, id, idAndEpoch, topic)
        if (!isOpen) await client.ended(id, idAndEpoch, true)
        idAndEpoch = await client.bumped(id)
        await expectAge(client, id, idAndEpoch, -1)
      }
    },
  },
  {
    name: 'keeps the start at an epoch bump before Kafka 4.1, though the id is Empty',
    where: (facts) => filtersByAge(facts) && isBefore(facts, 4.1),
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      const startMs = await begun(client, id, idAndEpoch, topic)
      await client.ended(id, idAndEpoch, true)
      await expectAge(client, id, await client.bumped(id), startMs)
      expect(await client.describe(id)).toMatchObject({ state: 'Empty' })
    },
  },
  {
    name: 'lists only the ids that are both old enough and of a producer that is asked for',
    where: filtersByAge,
    body: async (client) => {
      const topic = await client.topic()
      const old = freshName('id')
      const node = await client.coordinator(old)
      const [unasked, young] = [await idAt(client, node), await idAt(client, node)]
      const pairs = new Map<string, ProducerIdAndEpoch>()
      for (const id of [old, unasked, young]) {
        if (id === young) await client.wait(500)
        const idAndEpoch = await client.bumped(id)
        pairs.set(id, idAndEpoch)
        await client.begin(id, idAndEpoch, topic)
        await client.ended(id, idAndEpoch, true)
      }
      const producerIds = [old, young].map((id) => pairs.get(id)?.producerId ?? -1n)
      const youngAt = Number((await client.describe(young)).startTimeMs)
      const { errorCode, transactions } = await client.until(
        async () => {
          const sentAt = now(client)
          const longerThanMs = sentAt - youngAt + 250
          const response = await client.send(node, { api: 'ListTransactions', states: [], producerIds, longerThanMs })
          return { ...response, tookMs: now(client) - sentAt }
        },
        ({ tookMs }) => tookMs <= 250,
        'a prompt response',
      )
      expect([errorCode, transactions.map(({ transactionalId }) => transactionalId)]).toEqual([0, [old]])
    },
  },
  {
    name: 'keeps the start at a new coordinator, while the former one leaves the id out of its list without an error',
    where: (facts) => hasThreeBrokers(facts) && filtersByAge(facts),
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      const startMs = await begun(client, id, idAndEpoch, topic)
      await client.ended(id, idAndEpoch, true)
      const former = await client.coordinator(id)
      const next = await client.anotherBroker(former)
      await client.target.moveCoordinator(id, next.id)
      await client.settled(
        () => client.describe(id, { node: next }),
        ({ errorCode }) => errorCode,
      )
      await client.until(
        () => client.describe(id, { node: former }),
        ({ errorCode }) => errorCode === 16,
        'the former coordinator to know it',
      )
      expect(await isListed(client, id, idAndEpoch, -1, former)).toBe(false)
      await client.until(
        () => {
          client.forgetPlaces()
          return client.coordinator(id)
        },
        (node) => node.id === next.id,
        'the new coordinator to be told',
      )
      await expectAge(client, id, idAndEpoch, startMs)
    },
  },
]

/** The brokers of a test share this clock. */
function now(client: ContractClient): number {
  return Number(client.now())
}

async function idAt(client: ContractClient, node: Node): Promise<string> {
  for (;;) {
    const id = freshName('id')
    if ((await client.coordinator(id)).id === node.id) return id
  }
}

/** Begins a transaction, and gives its start. */
async function begun(
  client: ContractClient,
  id: string,
  idAndEpoch: ProducerIdAndEpoch,
  topic: string,
): Promise<number> {
  const before = now(client)
  await client.begin(id, idAndEpoch, topic)
  const after = now(client)
  const startMs = Number((await client.describe(id)).startTimeMs)
  expect(startMs).toBeGreaterThanOrEqual(before)
  expect(startMs).toBeLessThanOrEqual(after)
  return startMs
}

async function isListed(
  client: ContractClient,
  id: string,
  { producerId }: ProducerIdAndEpoch,
  longerThanMs: number,
  node?: Node,
): Promise<boolean> {
  const request = { api: 'ListTransactions', states: [], producerIds: [producerId], longerThanMs } as const
  const { errorCode, transactions } = await client.settled(
    async () => client.send(node ?? (await client.coordinator(id)), request),
    (response) => response.errorCode,
  )
  expect(errorCode).toBe(0)
  return transactions.some(({ transactionalId }) => transactionalId === id)
}

/** The id has this start, and is listed for exactly the durations that have passed since. */
async function expectAge(
  client: ContractClient,
  id: string,
  idAndEpoch: ProducerIdAndEpoch,
  startMs: number,
): Promise<void> {
  expect(await client.describe(id)).toMatchObject({ errorCode: 0, startTimeMs: BigInt(startMs) })
  for (const moreMs of [-100, -1, 0, 20, hourMs]) {
    const sentAt = now(client)
    const longerThanMs = Math.max(0, sentAt - startMs + moreMs)
    const listed = await isListed(client, id, idAndEpoch, longerThanMs)
    if (listed) expect(now(client) - startMs).toBeGreaterThan(longerThanMs)
    else expect(sentAt - startMs).toBeLessThanOrEqual(longerThanMs)
  }
}
