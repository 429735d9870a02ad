/** Sessions of members, on the cluster in memory. */
import { beforeEach, describe, expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { openFleetLog } from '../../../src/fleet/log/fleet-log.js'
import { sessionOf } from '../../../src/fleet/log/fleet-view.js'
import { Member } from '../../../src/fleet/member/member.js'
import type { EntityName } from '../../../src/format/fleet/names.js'
import { memberRole, parseEntityName } from '../../../src/format/fleet/names.js'
import { parseMemberId } from '../../../src/format/names.js'
import type { ClientOptions, CoordinationClient } from '../../../src/index.js'
import type { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import type { MemoryLink } from '../../../src/testing/memory/connection.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { clock, cluster, newClient, useCluster, withDelays } from '../../support/memory.js'
import { fleet } from '../fleet-member.js'

const facts = {
  weight: 1,
  protocolLevel: 0,
  isJoined: true,
  isDraining: false,
  isSaturated: false,
  shardSets: new Map(),
}
const timeoutMs = 30_000
const acme = parseEntityName(fleet, 'acme')

useCluster(withDelays)

interface Joined {
  readonly client: CoordinationClient
  readonly member: Member
  readonly said: string[]
}

async function join(
  memberId: string,
  kafka: MemoryCluster | MemoryLink = cluster,
  lease: Pick<ClientOptions, 'leaseMs'> = {},
): Promise<Joined> {
  const client = newClient({ kafka, memberId, ...lease })
  const internals = internalsOf(client)
  const expiresAt = clock.monotonicNow() + timeoutMs
  const log = await clock.settle(openFleetLog(internals.services, fleet, { create: true }, { expiresAt }))
  const member = new Member(internals, log, fleet, facts)
  const said: string[] = []
  member.listen({
    running: (session) => said.push(`running ${session}`),
    lost: (error) => said.push(`lost ${Object(error).code}`),
  })
  await clock.settle(member.joined(undefined))
  return { client, member, said }
}

const claim = (member: Member, entity: EntityName = acme) =>
  clock.settle(member.claim(entity, { expiresAt: clock.monotonicNow() + timeoutMs }))

describe('a session', () => {
  test('is named by the offset of its first row, and owns what is claimed in it', async () => {
    const { member } = await join('one')
    expect(member.session).toBe(sessionOf(member.log.view, member.member))
    const claimed = await claim(member)
    expect(claimed.kind).toBe('won')
    expect(member.log.ownerOf(acme)).toMatchObject({ member: 'one', session: member.session })
    await clock.settle(member.leave())
  })

  test('goes on when the member has to lead its role again', async () => {
    const { member, client, said } = await join('one')
    await claim(member)
    const { session } = member
    await clock.settle(
      internalsOf(client).services.epochBumps.describeTransaction('x', { expiresAt: clock.monotonicNow() + 1_000 }),
    )
    const other = newClient({ memberId: 'operator' })
    await clock.settle(other.depose(memberRole(fleet, parseMemberId('one'))))
    await clock.settle(member.renew())
    expect(member.session).toBe(session)
    expect(said).toEqual([`running ${session}`, `running ${session}`])
    expect(member.log.ownerOf(acme)?.member).toBe('one')
    await clock.settle(member.leave())
  })

  test('ends when the member leaves: what it owns is vacant at once', async () => {
    const one = await join('one')
    const two = await join('two')
    await claim(one.member)
    await clock.settle(one.member.leave())
    await clock.advance(20)
    expect(two.member.log.ownerOf(acme)).toBeUndefined()
    expect((await claim(two.member)).kind).toBe('won')
    await clock.settle(two.member.leave())
  })
})

describe('a write whose commit gets no response', () => {
  const stamp = { name: acme, term: 7n }
  const record = (value: string) => [{ topic: 'orders', messages: [{ value }] }]
  const written = () => cluster.committed('orders').map(({ value }) => String(value))
  /** The first EndTxn meets the fault, and the repeated one a response that tells nothing. */
  const leaveInDoubt = (fault: 'drop' | 'dropAnswer') => {
    cluster.rule({ api: 'EndTxn' }, { do: fault })
    cluster.rule({ api: 'EndTxn' }, { do: 'answer', errorCode: 90 })
  }

  beforeEach(() => cluster.createTopic('orders', { partitions: 1 }))

  test('resolves if the log shows that it was committed', async () => {
    const { member } = await join('one')
    leaveInDoubt('dropAnswer')
    const positions = await clock.settle(member.send(record('first'), {}, stamp))
    expect(positions).toMatchObject([{ topic: 'orders', partition: 0, offset: 0n }])
    await clock.settle(member.send(record('second'), {}, stamp))
    await clock.advance(5)
    expect(written()).toEqual(['first', 'second'])
  })

  test('is repeated if it was not committed, before later ones', async () => {
    const { member } = await join('one')
    leaveInDoubt('drop')
    const first = member.send(record('first'), {}, stamp)
    await Promise.resolve()
    const later = ['second', 'third'].map((value) => member.send(record(value), {}, stamp))
    const [[position]] = await clock.settle(Promise.all([first, ...later]))
    await clock.advance(5)
    expect(written()).toEqual(['first', 'second', 'third'])
    expect(cluster.committed('orders')[0]?.offset).toBe(position?.offset)
  })

  test('rejects with COMMIT_UNKNOWN if the topic may not be read, and the session goes on', async () => {
    const { member } = await join('one')
    const isOrders = ({ request }: ArrivedRequest) =>
      request.api === 'Fetch' && request.topics.some(({ topic }) => topic === 'orders')
    cluster.rule({ api: 'Fetch', when: isOrders }, { do: 'answer', errorCode: 29 })
    leaveInDoubt('dropAnswer')
    const outcome = await clock.settle(Promise.allSettled([member.send(record('first'), {}, stamp)]))
    expect(outcome).toMatchObject([{ status: 'rejected', reason: { code: 'COMMIT_UNKNOWN' } }])
    await clock.settle(member.send(record('second'), {}, stamp))
    await clock.advance(5)
    expect(written()).toEqual(['first', 'second'])
  })
})

describe('a dead member', () => {
  test('is evicted by another one when its lease has expired, and a living one is not', async () => {
    const link = cluster.link()
    const one = await join('one', link)
    const two = await join('two')
    const three = await join('three')
    await claim(one.member)
    await clock.advance(120_000)
    expect(two.member.log.ownerOf(acme)?.member).toBe('one')
    link.cut()
    await clock.advance(20_000)
    expect(two.member.log.ownerOf(acme)?.member).toBe('one')
    await clock.advance(11_000)
    expect(two.member.log.ownerOf(acme)).toBeUndefined()
    expect(two.said.length + three.said.length).toBe(2)
    expect(one.said.at(-1)).toBe('lost LEASE_EXPIRED')
  })

  test('is distinguished from a living one whose renewals were read late', async () => {
    const members = [await join('one', cluster, { leaseMs: 4_000 }), await join('two', cluster, { leaseMs: 4_000 })]
    const said = members.map((member) => [...member.said])
    const isOfLeases = ({ request }: ArrivedRequest) =>
      request.api === 'Fetch' && request.topics.some(({ topic }) => topic === '__coordination_state')
    const late = cluster.rule({ api: 'Fetch', when: isOfLeases, times: 2 }, { do: 'delayAnswer', ms: 8_000 })
    await clock.advance(30_000)
    expect(late.treated).toHaveLength(2)
    expect(members.map((member) => member.said)).toEqual(said)
  })

  test('is evicted as soon as renewals have gone on for a while after the last failure', async () => {
    const links = [cluster.link(), cluster.link()]
    const one = await join('one', links[0])
    const two = await join('two', links[1])
    await claim(one.member)
    links[0]?.cut()
    await clock.advance(22_000)
    links[1]?.cut()
    await clock.advance(100)
    links[1]?.heal()
    await clock.advance(11_000)
    expect(two.member.log.ownerOf(acme)).toBeUndefined()
    expect(two.said).toHaveLength(1)
  })
})
