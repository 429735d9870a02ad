/** Consumer groups: members, generations, and the offsets that a group commits outside transactions and within. */

import { expect } from 'vitest'
import type { Node } from '../../../../src/kafka/requests/api-table.js'
import { dispositionOf } from '../../../../src/kafka/requests/error-table.js'
import type { ServedResponse } from '../../../../src/testing/memory/served.js'
import { freshName } from '../../../support/kafka-suites.js'
import type { ContractClient } from '../client.js'
import type { OtherClient } from '../target.js'
import { type ContractCase, hasThreeBrokers, isBefore } from './case.js'

const shortestSessionMs = 6_000
/** Waited out by those that go on without a member. Whoever is to stay has to ask within it, however busy the machine is. */
const timeout = { rebalanceTimeoutMs: 3_000 }
/** Of 'consumer' Kafka reads what members say of themselves, and leaves a JoinGroup without a response for ever that says nonsense (4.1.2). */
const protocolOfAll = 'conformance'
/** JoinGroup from this version on gives a newcomer its id before it is let in. */
const idFirst = 4

/** A member of a group as it sends its requests, one after the other. */
class GroupMember {
  readonly groupId: string
  readonly #client: OtherClient
  readonly #node: Node
  memberId = ''
  generationId = -1

  constructor(client: OtherClient, node: Node, groupId: string) {
    this.#client = client
    this.#node = node
    this.groupId = groupId
  }

  /** The same member at another coordinator. */
  movedTo(node: Node): GroupMember {
    const moved = new GroupMember(this.#client, node, this.groupId)
    moved.memberId = this.memberId
    moved.generationId = this.generationId
    return moved
  }

  get #named(): { readonly groupId: string; readonly generationId: number; readonly memberId: string } {
    return { groupId: this.groupId, generationId: this.generationId, memberId: this.memberId }
  }

  /** JoinGroup, once; its response is what the member is from then on. */
  async join(
    options: {
      readonly version?: number
      readonly protocols?: readonly string[]
      readonly protocolType?: string
      readonly sessionTimeoutMs?: number
      readonly rebalanceTimeoutMs?: number
    } = {},
  ): Promise<ServedResponse<'JoinGroup'>> {
    const { version = idFirst, protocols = ['range'], protocolType = protocolOfAll } = options
    const { sessionTimeoutMs = 30_000, rebalanceTimeoutMs = 30_000 } = options
    const request = {
      api: 'JoinGroup',
      groupId: this.groupId,
      memberId: this.memberId,
      clientId: 'other',
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      protocolType,
      protocols: protocols.map((name) => ({ name, metadata: Buffer.from(`${name} of ${this.memberId}`) })),
    } as const
    const joined = await this.#client.ask(this.#node, request, version)
    this.memberId = joined.memberId
    this.generationId = joined.generationId
    return joined
  }

  /** Joins with the id that it is given first. */
  async enter(options: Parameters<GroupMember['join']>[0] = {}): Promise<ServedResponse<'JoinGroup'>> {
    expect(await this.join(options)).toMatchObject({ errorCode: 79, generationId: -1 })
    return await this.join(options)
  }

  /** SyncGroup; returns the code, or what this member has to do. */
  async sync(assignments: Readonly<Record<string, string>> = {}): Promise<number | string> {
    const { errorCode, assignment } = await this.#client.ask(
      this.#node,
      {
        api: 'SyncGroup',
        ...this.#named,
        assignments: Object.entries(assignments).map(([memberId, text]) => ({
          memberId,
          assignment: Buffer.from(text),
        })),
      },
      2,
    )
    return errorCode === 0 ? Buffer.from(assignment).toString() : errorCode
  }

  async heartbeat(): Promise<number> {
    return (await this.#client.ask(this.#node, { api: 'Heartbeat', ...this.#named }, 2)).errorCode
  }

  async leave(): Promise<number> {
    const { groupId, memberId } = this
    return (await this.#client.ask(this.#node, { api: 'LeaveGroup', groupId, memberId }, 2)).errorCode
  }

  async commit(topic: string, offset: bigint): Promise<number | undefined> {
    const topics = [{ topic, partitions: [{ partition: 0, offset, metadata: 'noted' }] }]
    const response = await this.#client.ask(this.#node, { api: 'OffsetCommit', ...this.#named, topics }, 6)
    return response.topics[0]?.partitions[0]?.errorCode
  }

  async describe(): Promise<ServedResponse<'DescribeGroups'>> {
    return await this.#client.ask(this.#node, { api: 'DescribeGroups', groupId: this.groupId }, 2)
  }
}

/** Two members to be, each on a connection of its own. */
async function twoMembers(client: ContractClient): Promise<readonly [GroupMember, GroupMember]> {
  const groupId = freshName('group')
  const node = await client.coordinator(groupId, 'group')
  const { other, another } = client.target
  // A coordinator that was just made may still load its groups.
  const first = new GroupMember(other, node, groupId)
  await client.settled(
    () => first.commit('no-such-topic', 0n),
    (errorCode) => (errorCode === 3 ? 0 : (errorCode ?? 0)),
  )
  return [first, new GroupMember(another, node, groupId)]
}

/** A group of one that knows what to do. */
async function settledMember(client: ContractClient): Promise<readonly [GroupMember, GroupMember]> {
  const [member, other] = await twoMembers(client)
  await member.enter()
  expect(await member.sync({ [member.memberId]: 'all' })).toBe('all')
  return [member, other]
}

/** A generation is over: every member has to join again. */
async function untilCalledBack(client: ContractClient, member: GroupMember): Promise<void> {
  await client.until(
    () => member.heartbeat(),
    (errorCode) => errorCode === 27,
    `'${member.memberId}' to be called back`,
  )
}

export const groupCases: readonly ContractCase[] = [
  {
    name: 'finds no group of the new protocol under a name that nobody has used',
    // Neither the dev broker nor Kafka 3 serves the request.
    where: ({ kafka }) => kafka !== undefined && kafka >= 4,
    body: async (client) => {
      const groupId = freshName('group')
      const node = await client.coordinator(groupId, 'group')
      const { errorCode, members } = await client.settled(
        () => client.send(node, { api: 'ConsumerGroupDescribe', groupId }),
        (response) => response.errorCode,
      )
      expect(dispositionOf('ConsumerGroupDescribe', errorCode)).toBe('absent')
      expect(members).toEqual([])
      expect(await client.send(node, { api: 'DescribeGroups', groupId })).toMatchObject({ errorCode: 0, state: 'Dead' })
    },
  },
  {
    name: 'lets a first member in as the leader of the first generation, from JoinGroup 4 on with an id that it gives first',
    body: async (client) => {
      const [member, old] = await twoMembers(client)
      expect((await member.describe()).state).toBe('Dead')
      const joined = await member.enter()
      const { memberId } = member
      expect(joined).toEqual({
        errorCode: 0,
        generationId: 1,
        protocolName: 'range',
        leaderId: memberId,
        memberId,
        members: [{ memberId, metadata: Buffer.from(`range of ${memberId}`) }],
      })
      expect(await member.leave()).toBe(0)
      expect(await old.join({ version: 3 })).toMatchObject({ errorCode: 0, generationId: 3 })
    },
  },
  {
    name: 'calls the members of a group back when somebody joins, and gives each what the leader says',
    body: async (client) => {
      const [leader, follower] = await settledMember(client)
      expect(await leader.heartbeat()).toBe(0)
      expect(await follower.join()).toMatchObject({ errorCode: 79 })
      expect(await leader.heartbeat()).toBe(0)
      const entering = follower.join()
      await untilCalledBack(client, leader)
      expect(await leader.sync()).toBe(27)
      expect((await leader.describe()).state).toBe('PreparingRebalance')
      const again = await leader.join()
      expect(again).toMatchObject({ errorCode: 0, generationId: 2, leaderId: leader.memberId })
      expect(again.members.map(({ memberId }) => memberId).toSorted()).toEqual(
        [leader.memberId, follower.memberId].toSorted(),
      )
      expect(await entering).toMatchObject({ errorCode: 0, generationId: 2, leaderId: leader.memberId, members: [] })

      expect((await leader.describe()).state).toBe('CompletingRebalance')
      expect(await leader.heartbeat()).toBe(0)
      const waiting = follower.sync()
      expect(await leader.sync({ [leader.memberId]: 'half', [follower.memberId]: 'the rest' })).toBe('half')
      expect(await waiting).toBe('the rest')
      expect(await follower.sync()).toBe('the rest')
      const described = await leader.describe()
      expect(described).toMatchObject({ state: 'Stable', protocolType: protocolOfAll, protocolName: 'range' })
      expect(described.members.map(({ assignment }) => Buffer.from(assignment).toString()).toSorted()).toEqual([
        'half',
        'the rest',
      ])
    },
  },
  {
    name: 'tells a follower that joins again unchanged of its generation, and begins another for a leader that does',
    body: async (client) => {
      const [leader, follower] = await settledMember(client)
      await follower.join()
      const entering = follower.join()
      await untilCalledBack(client, leader)
      await Promise.all([leader.join(), entering])
      await Promise.all([leader.sync(), follower.sync()])
      expect(await follower.join()).toMatchObject({ errorCode: 0, generationId: 2 })
      expect(await leader.heartbeat()).toBe(0)
      const again = leader.join()
      await untilCalledBack(client, follower)
      expect(await follower.join()).toMatchObject({ errorCode: 0, generationId: 3 })
      expect(await again).toMatchObject({ errorCode: 0, generationId: 3 })
    },
  },
  {
    name: 'takes the protocol that all members have and most like best, and refuses who has none of them with 23',
    body: async (client) => {
      const [first, second] = await twoMembers(client)
      await first.enter({ protocols: ['sticky', 'range'] })
      expect(await second.join({ protocols: ['other'] })).toMatchObject({ errorCode: 23 })
      expect(await second.join({ protocolType: 'connect' })).toMatchObject({ errorCode: 23 })
      expect(await second.join({ protocols: [] })).toMatchObject({ errorCode: 23 })
      await second.join({ protocols: ['other', 'range'] })
      const entering = second.join({ protocols: ['other', 'range'] })
      await untilCalledBack(client, first)
      expect(await first.join({ protocols: ['sticky', 'range'] })).toMatchObject({ protocolName: 'range' })
      await entering
    },
  },
  {
    name: 'refuses who is no member with 25, an old generation with 22, a group without a name with 24 and a hasty session with 26',
    body: async (client) => {
      const [member, stranger] = await settledMember(client)
      expect(await stranger.join({ sessionTimeoutMs: shortestSessionMs - 1 })).toMatchObject({ errorCode: 26 })
      stranger.memberId = 'nobody'
      stranger.generationId = 1
      expect(await stranger.heartbeat()).toBe(25)
      expect(await stranger.sync()).toBe(25)
      expect(await stranger.leave()).toBe(25)
      expect(await stranger.join()).toMatchObject({ errorCode: 25 })
      member.generationId = 0
      expect(await member.heartbeat()).toBe(22)
      expect(await member.sync()).toBe(22)
      const { other } = client.target
      const node = await client.coordinator(member.groupId, 'group')
      const [nameless, unknown] = [new GroupMember(other, node, ''), new GroupMember(other, node, member.groupId)]
      expect(await nameless.join()).toMatchObject({ errorCode: 24 })
      expect(await unknown.heartbeat()).toBe(25)
    },
  },
  {
    name: 'goes on without a member that leaves, and is empty after the last; only then it can be deleted',
    body: async (client) => {
      const [member, other] = await settledMember(client)
      await other.join()
      const entering = other.join()
      await untilCalledBack(client, member)
      expect(await member.leave()).toBe(0)
      expect(await entering).toMatchObject({ errorCode: 0, generationId: 2, leaderId: other.memberId })
      const node = await client.coordinator(member.groupId, 'group')
      const remove = async (): Promise<number> =>
        (await client.target.other.ask(node, { api: 'DeleteGroups', groupId: member.groupId }, 1)).errorCode
      expect(await remove()).toBe(68)
      expect(await other.leave()).toBe(0)
      expect(await other.describe()).toMatchObject({ state: 'Empty', protocolType: protocolOfAll, members: [] })
      expect(await remove()).toBe(0)
      expect(await other.describe()).toMatchObject({ state: 'Dead' })
    },
  },
  {
    name: 'goes on without a member that does not come back within the time that the members give each other',
    body: async (client) => {
      const [lost, other] = await twoMembers(client)
      await lost.enter(timeout)
      expect(await lost.sync({})).toBe('')
      await other.join(timeout)
      expect(await other.join(timeout)).toMatchObject({ errorCode: 0, generationId: 2, leaderId: other.memberId })
      expect(await lost.heartbeat()).toBe(25)
    },
  },
  {
    name: 'goes on without a member that was silent for its whole session',
    // It takes a while where time is real.
    where: ({ brokers, transactionVersion }) => brokers === 1 && transactionVersion === 0,
    body: async (client) => {
      const [member] = await twoMembers(client)
      await member.enter({ sessionTimeoutMs: shortestSessionMs })
      await member.sync({})
      // Both together are longer than a session; each leaves a busy machine nearly half of one.
      for (let heartbeats = 0; heartbeats < 2; heartbeats += 1) {
        await client.wait(shortestSessionMs / 2 + 100)
        expect(await member.heartbeat()).toBe(0)
      }
      await client.until(
        () => member.describe(),
        ({ state }) => state === 'Empty',
        'the session to end',
      )
      expect(await member.heartbeat()).toBe(25)
    },
  },
  {
    name: 'takes offsets from the members of a group while it works, and from anybody while it has none',
    body: async (client) => {
      const topic = await client.topic()
      const [member, stranger] = await twoMembers(client)
      expect(await stranger.commit(topic, 5n)).toBe(0)
      expect(await client.committedOffset(member.groupId, topic)).toBe(5n)
      await member.enter()
      expect(await stranger.commit(topic, 6n)).toBe(25)
      expect(await member.commit(topic, 6n)).toBe(27)
      await member.sync({})
      expect(await member.commit(topic, 7n)).toBe(0)
      member.generationId = 0
      expect(await member.commit(topic, 8n)).toBe(22)
      expect(await client.committedOffset(member.groupId, topic)).toBe(7n)
      stranger.generationId = 1
      stranger.memberId = 'nobody'
      expect(await stranger.commit(topic, 9n)).toBe(25)
      const newcomer = new GroupMember(client.target.other, await client.coordinator('g', 'group'), freshName('group'))
      newcomer.generationId = 1
      newcomer.memberId = 'nobody'
      const refused = await newcomer.commit(topic, 1n)
      expect([16, 22]).toContain(refused)
    },
  },
  {
    name: 'takes offsets without a generation from anybody while a group is empty, and of a group without a name',
    // Where every group has the same coordinator.
    where: ({ brokers }) => brokers === 1,
    body: async (client) => {
      const topic = await client.topic()
      const [member, stranger] = await settledMember(client)
      await member.leave()
      // Kafka 3.0 responds with 25 to a member id that it does not know.
      stranger.memberId = isBefore(client.target.facts, 3.7) ? '' : 'nobody'
      expect(await stranger.commit(topic, 1n)).toBe(0)
      const node = await client.coordinator(member.groupId, 'group')
      expect(await new GroupMember(client.target.other, node, '').commit(topic, 1n)).toBe(0)
    },
  },
  {
    name: 'forgets the offsets of a topic that is deleted',
    body: async (client) => {
      const [topic, kept] = [await client.topic(), await client.topic()]
      const [member] = await twoMembers(client)
      expect([await member.commit(topic, 5n), await member.commit(kept, 6n)]).toEqual([0, 0])
      await client.target.other.ask(await client.controller(), { api: 'DeleteTopics', topic }, 4)
      await client.until(
        () => client.committedOffset(member.groupId, topic),
        (offset) => offset === undefined,
        'the offset to be forgotten',
      )
      expect(await client.committedOffset(member.groupId, kept)).toBe(6n)
    },
  },
  {
    name: 'goes on without a member that lives and never asks what it has to do',
    body: async (client) => {
      const [leader, idle] = await twoMembers(client)
      // The longest timeout of all members counts, so only the generation that the idle one is in has the short one.
      await leader.enter()
      await idle.join(timeout)
      const entering = idle.join(timeout)
      await untilCalledBack(client, leader)
      await Promise.all([leader.join(timeout), entering])
      await leader.sync({})
      await client.until(
        async () => [await idle.heartbeat(), await leader.heartbeat()],
        ([ofIdle, ofLeader]) => ofIdle === 25 && ofLeader === 27,
        'the idle one to be out',
      )
      expect(await leader.join()).toMatchObject({ errorCode: 0, generationId: 3 })
    },
  },
  {
    name: 'goes on at the next coordinator of a group with the generation that was settled last, and without who came since',
    where: hasThreeBrokers,
    body: async (client) => {
      const [member, newcomer] = await settledMember(client)
      const { groupId } = member
      await newcomer.join()
      const entering = newcomer.join().catch(() => undefined)
      await untilCalledBack(client, member)
      const coordinator = await client.coordinator(groupId, 'group')
      const bystander = await client.anotherBroker(coordinator)
      const { id } = coordinator
      await client.target.stopBroker(id)
      try {
        await entering
        const { node: next } = await client.until(
          () => client.send(bystander, { api: 'FindCoordinator', keyType: 'group', key: groupId }),
          ({ errorCode, node }) => errorCode === 0 && node.id !== id,
          'another coordinator',
        )
        const [moved, lost] = [member.movedTo(next), newcomer.movedTo(next)]
        expect(
          await client.settled(
            () => moved.heartbeat(),
            (errorCode) => errorCode,
          ),
        ).toBe(0)
        expect(await lost.join()).toMatchObject({ errorCode: 25 })
        expect(await moved.join()).toMatchObject({ errorCode: 0, generationId: 2, members: [{}] })
        await moved.leave()
      } finally {
        await client.target.startBroker(id)
        client.forgetPlaces()
      }
    },
  },
  {
    name: 'compares the generation of offsets in a transaction where they name one',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const [member] = await settledMember(client)
      const { groupId, memberId } = member
      const idAndEpoch = await client.bumped(id)
      const node = await client.coordinator(groupId, 'group')
      const commit = async (named: { readonly generationId?: number; readonly memberId?: string }) => {
        const topics = [{ topic, partitions: [{ partition: 0, offset: 3n, metadata: null }] }]
        const request = {
          api: 'TxnOffsetCommit',
          transactionalId: id,
          groupId,
          ...idAndEpoch,
          ...named,
          topics,
        } as const
        const response = await client.target.other.ask(node, request, 3)
        return response.topics[0]?.partitions[0]?.errorCode
      }
      expect(await client.addOffsets(id, idAndEpoch, groupId)).toBe(0)
      expect(await commit({ generationId: 0, memberId })).toBe(22)
      expect(await commit({ generationId: 1, memberId: 'nobody' })).toBe(25)
      expect(await commit({ generationId: 1, memberId })).toBe(0)
      expect(await commit({})).toBe(0)
      await client.ended(id, idAndEpoch, true)
      expect(await client.committedOffset(groupId, topic)).toBe(3n)
    },
  },
]
