/** What the library makes of these responses: `send` with records of several topics and consumer offsets, all or nothing (I9, unknown outcome). */
import { expect } from 'vitest'
import type { GuardedOffsets, GuardedRecord, Leadership } from '../../../../src/index.js'
import { CoordinationClient } from '../../../../src/index.js'
import type { ApiName, ApiRequest, ApiResponse, Node } from '../../../../src/kafka/requests/api-table.js'
import type { ChannelName, RequestOptions } from '../../../../src/kafka/requests/connection.js'
import { RequestFailure } from '../../../../src/kafka/requests/connection.js'
import { ForwardingConnection } from '../../../../src/testing/forwarding-connection.js'
import { freshName } from '../../../support/kafka-suites.js'
import type { ContractClient } from '../client.js'
import { type ContractCase, isBefore } from './case.js'

/** Calls `applied` when a commit was applied, and loses the response. */
class LossyConnection extends ForwardingConnection {
  applied: (() => Promise<unknown>) | undefined

  override async request<A extends ApiName>(
    node: Node | 'seed',
    channel: ChannelName,
    request: ApiRequest<A> & { readonly api: A },
    options: RequestOptions,
  ): Promise<ApiResponse<A>> {
    const response = await super.request<A>(node, channel, request, options)
    const { applied } = this
    if (applied === undefined || request.api !== 'EndTxn') return response
    this.applied = undefined
    await applied()
    throw new RequestFailure('timeout', 'the response was lost', { written: true })
  }
}

interface Scene {
  readonly client: ContractClient
  readonly leadership: Leadership
  readonly connection: LossyConnection
  readonly commands: string
  readonly audit: string
  /** The topic whose offsets are committed. */
  readonly inputs: string
  readonly group: string
  /** Offsets of the one partition of `inputs`. */
  offset(offset: string, metadata?: string): { readonly offsets: GuardedOffsets }
}

async function lead(client: ContractClient, work: (scene: Scene) => Promise<void>): Promise<void> {
  const { runtime } = client.target
  // Its own, because a long poll would hold up the questions of the case.
  const connection = new LossyConnection(client.target.connect())
  const library = new CoordinationClient({
    kafka: { connectCluster: () => connection },
    runtime,
    topic: 'conformance-coordination',
    partitions: 1,
  })
  try {
    // The default from Kafka 4.0 on.
    const timeLimit = isBefore(client.target.facts, 4) ? { 'message.timestamp.difference.max.ms': '3600000' } : {}
    const [commands, audit, inputs] = [await client.topic(timeLimit), await client.topic(), await client.topic()]
    const group = freshName('group')
    await work({
      client,
      leadership: await library.acquire(freshName('role')),
      connection,
      commands,
      audit,
      inputs,
      group,
      offset: (offset, metadata = '') => ({
        offsets: {
          consumerGroupId: group,
          topics: [{ topic: inputs, partitions: [{ partition: 0, offset, metadata }] }],
        },
      }),
    })
  } finally {
    await library.close()
  }
}

const record = (topic: string, value: string, timestamp?: string): GuardedRecord => ({
  topic,
  messages: [{ value, timestamp }],
})

/** What readers of committed records get of a topic, once the transaction of the leadership has its markers. */
async function committed({ client, leadership }: Scene, topic: string): Promise<readonly string[]> {
  await client.finished(leadership.role)
  const values: string[] = []
  let open: string[] = []
  for (const { control, records } of await client.log(topic)) {
    open.push(...records.map(({ value }) => Buffer.from(value ?? []).toString()))
    if (control === 'commit') values.push(...open)
    if (control !== undefined) open = []
  }
  return values
}

async function place({ client, group, inputs }: Scene, expected: bigint): Promise<void> {
  await client.until(
    () => client.committedOffset(group, inputs),
    (offset) => offset === expected,
    `offset ${expected}`,
  )
}

export const guardedSendCases: readonly ContractCase[] = [
  {
    name: 'commits the records of several topics and the offsets of one call together, or offsets alone',
    body: (client) =>
      lead(client, async (scene) => {
        const { leadership, commands, audit, offset } = scene
        const records = [record(commands, 'one'), record(audit, 'two'), record(commands, 'three')]
        expect(await leadership.send(records, offset('5'))).toMatchObject([
          { topic: commands, partition: 0, offset: 0n },
          { topic: audit, partition: 0, offset: 0n },
          { topic: commands, partition: 0, offset: 1n },
        ])
        expect(await committed(scene, commands)).toEqual(['one', 'three'])
        expect(await committed(scene, audit)).toEqual(['two'])
        await place(scene, 5n)
        expect(await leadership.send([], offset('6'))).toEqual([])
        await place(scene, 6n)
      }),
  },
  {
    name: 'commits nothing of a call of which it refuses a record or an offset, and all of the calls beside it, in order',
    body: (client) =>
      lead(client, async (scene) => {
        const { leadership, commands, audit, offset } = scene
        const year2286 = '9999999999999'
        const skipIf = (): boolean => true
        const calls = [
          leadership.send(record(commands, 'first'), offset('1')),
          leadership.send([record(audit, 'x'), record(commands, 'x', year2286)], { ...offset('2'), skipIf }),
          leadership.send(record(commands, 'second'), offset('3')),
          leadership.send(record(commands, 'y'), { ...offset('4', 'm'.repeat(5_000)), skipIf }),
          leadership.send(record(commands, 'y'), {
            skipIf,
            offsets: {
              ...offset('5').offsets,
              topics: [{ topic: freshName('no'), partitions: [{ partition: 0, offset: 1n }] }],
            },
          }),
        ]
        expect(await Promise.allSettled(calls)).toMatchObject([
          { status: 'fulfilled', value: [{ topic: commands }] },
          { status: 'rejected', reason: { code: 'REFUSED', topic: commands, kafkaCode: 32 } },
          { status: 'fulfilled', value: [{ topic: commands }] },
          { status: 'rejected', reason: { code: 'REFUSED', topic: scene.inputs, kafkaCode: 12 } },
          { status: 'rejected', reason: { code: 'REFUSED', partition: 0, kafkaCode: 3 } },
        ])
        expect(await committed(scene, commands)).toEqual(['first', 'second'])
        expect(await committed(scene, audit)).toEqual([])
        await place(scene, 3n)
      }),
  },
  {
    name: 'keeps of the offsets that calls commit for one partition in one transaction the last one',
    body: (client) =>
      lead(client, async (scene) => {
        const offsets = ['9', '4', '7']
        await Promise.all(offsets.map((offset) => scene.leadership.send([], scene.offset(offset))))
        await client.finished(scene.leadership.role)
        await place(scene, 7n)
      }),
  },
  {
    name: 'takes neither records nor offsets of a leader whose epoch was bumped since',
    body: (client) =>
      lead(client, async (scene) => {
        const { leadership, commands, offset } = scene
        await leadership.send(record(commands, 'before'), offset('1'))
        await client.bumped(leadership.role)
        for (const records of [[record(commands, 'after')], []]) {
          await expect(leadership.send(records, offset('2'))).rejects.toMatchObject({ code: 'FENCED' })
        }
        expect(await committed(scene, commands)).toEqual(['before'])
        await place(scene, 1n)
      }),
  },
  {
    name: 'has committed records and offsets, or neither, where the response to a commit was lost',
    body: (client) =>
      lead(client, async (scene) => {
        const { leadership, connection, commands, offset } = scene
        // The next response is a refusal of the token, which tells nothing of the first.
        connection.applied = () => client.bumped(leadership.role)
        const sent = leadership.send(record(commands, 'unknown'), offset('1'))
        await expect(sent).rejects.toMatchObject({ code: 'COMMIT_UNKNOWN' })
        expect(await committed(scene, commands)).toEqual(['unknown'])
        await place(scene, 1n)
      }),
  },
]
