/** Claims of members that want the same entities, on the cluster in memory. */
import { describe, expect, test } from 'vitest'
import type { EntityOwner } from '../../../src/fleet/log/fleet-view.js'
import type { EntityName } from '../../../src/format/fleet/names.js'
import { parseEntityName } from '../../../src/format/fleet/names.js'
import { parseMemberId } from '../../../src/format/names.js'
import { termOf } from '../../../src/roles/term/leadership.js'
import type { ClaimOutcome } from '../../../src/topics/table/claims.js'
import { entityRecord, evictionRecord, FleetMember, fleet } from '../../fleet/fleet-member.js'
import { watched } from '../../kafka/requests/support.js'
import { clock, cluster, newClient, useCluster, withDelays } from '../../support/memory.js'

type Outcome = ClaimOutcome<EntityOwner>

useCluster(withDelays)

const join = (memberId: string): Promise<FleetMember> => clock.settle(FleetMember.join(newClient({ memberId })))

const names = (count: number): readonly EntityName[] =>
  Array.from({ length: count }, (_, index) => parseEntityName(fleet, `t${index}`))

const acme = parseEntityName(fleet, 'acme')
const soon = (ms: number): { expiresAt: number } => ({ expiresAt: clock.monotonicNow() + ms })

const claimAll = (member: FleetMember, entities: readonly EntityName[]): Promise<readonly Outcome[]> =>
  Promise.all(entities.map((entity) => member.claim(entity)))

/** How many transactions ended on the partition of the fleet since `from` batches, by how they ended. */
function markers({ log }: FleetMember, from = 0): { readonly commit: number; readonly abort: number } {
  const ended = cluster.batches(log.topic, log.partition).slice(from)
  const count = (control: string): number => ended.filter((batch) => batch.control === control).length
  return { commit: count('commit'), abort: count('abort') }
}

const batchesOf = ({ log }: FleetMember): number => cluster.batches(log.topic, log.partition).length

/** Holds a transaction of the member open that has a row of each entity, until it is aborted. */
async function occupy(member: FleetMember, entities: readonly EntityName[]): Promise<() => void> {
  let abort: () => void = () => undefined
  const { log, client, session, leadership } = member
  const records = entities.map((entity) => entityRecord(entity, { client, session }))
  const aborted = termOf(leadership).producer.runTransaction(async (transaction, deadline) => {
    await transaction.send([{ topic: log.topic, partition: log.partition, records }], deadline)
    await new Promise((_resolve, reject) => {
      abort = () => reject(new Error('enough'))
    })
  })
  aborted.catch(() => undefined)
  await clock.advance(20)
  return abort
}

describe('one member', () => {
  test('wins 1,000 vacant entities in at most two transactions, and has read its claims when they resolve', async () => {
    const one = await join('one')
    const before = batchesOf(one)
    const outcomes = await clock.settle(claimAll(one, names(1_000)))
    expect(new Set(outcomes.map(({ kind }) => kind))).toEqual(new Set(['won']))
    expect(markers(one, before).commit).toBeLessThanOrEqual(2)
    for (const [index, entity] of names(1_000).entries()) {
      const outcome = outcomes[index]
      expect(one.log.ownerOf(entity)?.term).toBe(outcome?.kind === 'won' ? outcome.offset : undefined)
    }
  })

  test('writes no batch that a broker would refuse for its size', async () => {
    const one = await join('one')
    const value = new Uint8Array(3_000)
    const before = batchesOf(one)
    const write = (entity: EntityName) => () => ({ ...entityRecord(entity), value })
    const claims = names(1_000).map((entity) => one.claims.claim(entity, write(entity), one.deadline))
    await clock.settle(Promise.all(claims))
    const sizes = cluster
      .batches(one.log.topic, one.log.partition)
      .slice(before)
      .map(({ records }) => records.length)
    expect(Math.max(...sizes)).toBeLessThan(300)
    expect(markers(one, before).commit).toBeLessThanOrEqual(5)
  })

  test('loses a claim to an owned entity, even its own, and learns the owner without a transaction', async () => {
    const [one, other] = [await join('one'), await join('other')]
    await clock.settle(one.claim(acme))
    await clock.settle(other.log.readToEnd(soon(1_000)))
    const before = batchesOf(one)
    const owner = { member: 'one', session: one.session }
    expect(await clock.settle(other.claim(acme))).toMatchObject({ kind: 'lost', owner })
    expect(await clock.settle(one.claim(acme))).toMatchObject({ kind: 'lost', owner })
    expect(batchesOf(one)).toBe(before)
  })

  test('may not claim the same entity twice at a time', async () => {
    const one = await join('one')
    const first = one.claim(acme)
    await expect(one.claim(acme)).rejects.toThrow('acme is being claimed already')
    expect(await clock.settle(first)).toMatchObject({ kind: 'won' })
  })

  test('fails only the claim whose record cannot be built, and wins the others', async () => {
    const one = await join('one')
    const broken = one.claims.claim(
      acme,
      () => {
        throw new Error('no session')
      },
      one.deadline,
    )
    broken.catch(() => undefined)
    const [entity] = names(1)
    if (entity === undefined) throw new Error('no name')
    expect(await clock.settle(one.claim(entity))).toMatchObject({ kind: 'won' })
    await expect(broken).rejects.toThrow('no session')
  })
})

describe('several members', () => {
  test('get each entity once, and all learn who has it', async () => {
    const members = [await join('a'), await join('b'), await join('c'), await join('d')]
    const entities = names(300)
    const outcomes = await clock.settle(Promise.all(members.map((member) => claimAll(member, entities))))
    for (const [index, entity] of entities.entries()) {
      const told = outcomes.map((ofMember) => ofMember[index])
      const [winner] = told.flatMap((outcome, at) => (outcome?.kind === 'won' ? [members[at]] : []))
      expect(told.filter((outcome) => outcome?.kind === 'won')).toHaveLength(1)
      const losers = told.filter((outcome) => outcome?.kind === 'lost')
      expect(losers).toHaveLength(3)
      for (const loser of losers) expect(loser).toMatchObject({ owner: { member: winner?.client.memberId } })
      expect(members[0]?.log.ownerOf(entity)).toMatchObject({ member: winner?.client.memberId })
    }
  })

  test('do not wait for each other where they want different entities', async () => {
    const [one, other] = [await join('one'), await join('other')]
    const abort = await occupy(one, names(5))
    expect(await clock.settle(other.claim(acme, soon(500)))).toMatchObject({ kind: 'won' })
    abort()
  })

  test('wait for an earlier open claim, and win the entity if that claim is aborted', async () => {
    const [one, other] = [await join('one'), await join('other')]
    const abort = await occupy(one, [acme])
    let transactions = 0
    const { leadership } = other
    const run = termOf(leadership).producer.runTransaction.bind(termOf(leadership).producer)
    termOf(leadership).producer.runTransaction = (job) => {
      transactions += 1
      return run(job)
    }
    const claimed = watched(other.claim(acme))
    await clock.advance(2_000)
    expect(claimed.now().state).toBe('pending')
    // It checks before it writes, and then only waits.
    expect(transactions).toBe(1)
    abort()
    await clock.advance(100)
    expect(claimed.now().value).toMatchObject({ kind: 'won' })
  })

  test('take over the entities of an evicted member', async () => {
    const [one, other] = [await join('one'), await join('other')]
    await clock.settle(one.claim(acme))
    await clock.settle(one.write([evictionRecord(parseMemberId('one'))]))
    await clock.settle(other.log.readToEnd(soon(1_000)))
    expect(await clock.settle(other.claim(acme))).toMatchObject({ kind: 'won' })
  })
})

describe('a caller that gives up', () => {
  const reason = new Error('the client went away')

  test.each([
    ['before its row was written', 'AddPartitionsToTxn'],
    ['after its row was written', 'Produce'],
  ] as const)('%s leaves no claim behind, and others go on', async (_when, api) => {
    const one = await join('one')
    const abort = new AbortController()
    cluster.rule({ api }, { do: 'delayAnswer', ms: 100 })
    const [entity] = names(1)
    if (entity === undefined) throw new Error('no name')
    const given = watched(one.claim(acme, { ...soon(5_000), signal: abort.signal }))
    const other = one.claim(entity)
    await clock.advance(50)
    abort.abort(reason)
    await clock.advance(0)
    expect(given.now().error).toBe(reason)
    expect(await clock.settle(other)).toMatchObject({ kind: 'won' })
    await clock.settle(one.log.readToEnd(soon(1_000)))
    expect(one.log.newestOffsetOf(acme)).toBeUndefined()
    expect(await clock.settle(one.claim(acme))).toMatchObject({ kind: 'won' })
  })

  test('while the commit is in flight gets the outcome, so that it can release what it won', async () => {
    const one = await join('one')
    const abort = new AbortController()
    cluster.rule({ api: 'EndTxn' }, { do: 'delayAnswer', ms: 100 })
    const claimed = watched(one.claim(acme, { ...soon(60), signal: abort.signal }))
    await clock.advance(50)
    abort.abort(reason)
    await clock.advance(30)
    expect(claimed.now().state).toBe('pending')
    await clock.advance(100)
    expect(claimed.now().value).toMatchObject({ kind: 'won' })
  })

  test('at its deadline or by an aborted signal is rejected, and leaves no claim behind', async () => {
    const [one, other] = [await join('one'), await join('other')]
    const abort = await occupy(one, [acme])
    await expect(clock.settle(other.claim(acme, soon(500)))).rejects.toMatchObject({
      code: 'TRANSPORT',
      retriable: true,
    })
    abort()
    await clock.advance(100)
    expect(other.log.newestOffsetOf(acme)).toBeUndefined()
    const aborted = AbortSignal.abort(reason)
    await expect(other.claim(acme, { ...soon(500), signal: aborted })).rejects.toBe(reason)
  })
})

describe('a transaction that fails', () => {
  test('rejects its claims, and later claims in the same term, with FENCED', async () => {
    const one = await join('one')
    await cluster.mint(one.leadership.role)
    const claims = claimAll(one, names(2))
    await expect(clock.settle(claims)).rejects.toMatchObject({ code: 'FENCED' })
    await expect(clock.settle(one.claim(acme))).rejects.toMatchObject({ code: 'FENCED' })
  })

  test('with lost EndTxn responses is decided by what the log shows', async () => {
    const one = await join('one')
    // The broker commits, and no response arrives while the lease lasts.
    cluster.rule({ api: 'EndTxn', times: 100 }, { do: 'dropAnswer' })
    expect(await clock.settle(one.claim(acme, soon(60_000)))).toMatchObject({ kind: 'won' })
    await clock.advance(60_000)
    expect(one.leadership.signal.reason).toMatchObject({
      code: expect.stringMatching('TERM_ENDED|COMMIT_UNKNOWN|LEASE_EXPIRED'),
    })
  })

  test('with an outcome that the log never shows rejects with COMMIT_UNKNOWN', async () => {
    const one = await join('one')
    cluster.rule({ api: 'EndTxn', times: 100 }, { do: 'drop' })
    const claimed = watched(one.claim(acme, soon(20_000)))
    await clock.advance(100_000)
    expect(claimed.now().error).toMatchObject({ code: 'COMMIT_UNKNOWN' })
  })
})
