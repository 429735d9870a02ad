/**
 * Who leads next, on real brokers: by the offsets of the registrations, a restarted member last, a restarted holder at once, the later of
 * two processes with one id, and past a crowd of dead registrations after one lease length at most.
 *
 * What happened is read from the coordination topic's raw log, not from what the members say.
 */
import { afterEach, describe, expect, test } from 'vitest'
import { Child } from '../../support/child.js'
import type { RoleInLog } from '../../support/coordination-topic.js'
import { registeredMembers, roleInLog, tokensInOrder } from '../../support/coordination-topic.js'
import { tell } from '../../support/form.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { discardMembersAfterEach, Member, monotonicNow, partitionOfRole } from '../../support/live-member.js'
import { describeRoles } from '../../support/lookup.js'
import { JavaMember } from '../interop/java-member.js'
import type { CrowdSetup } from './programs/crowd.js'

/** Nobody challenges because something ran out. */
const longLease = { leaseMs: 60_000, renewIntervalMs: 1_000, staggerMs: 1_000 }
const shortLease = { leaseMs: 3_000, renewIntervalMs: 1_000, staggerMs: 500 }
/** Whoever is first in the queue leads before the next one's challenge time, also where it is four seconds late. */
const queueLease = { leaseMs: 8_000, renewIntervalMs: 1_000, staggerMs: 4_000 }
/** What happens "at once" may take this long on a busy machine; a stagger or a lease that was waited for would take longer still. */
const atOnceMs = 10_000

const suites = kinds()

/** The members in the order in which they led, from their committed leases. */
function leadersInOrder({ leases }: RoleInLog): readonly string[] {
  const leaders: string[] = []
  let last: string | undefined
  for (const { token, member } of leases) {
    if (token === undefined || member === undefined || token === last) continue
    last = token
    leaders.push(member)
  }
  return leaders
}

/** Resolves when exactly these members wait, in this order. */
async function untilQueue(by: Member, role: string, queue: readonly string[]): Promise<void> {
  for (;;) {
    const { roster } = (await by.call({ do: 'describe', role })) as { roster: readonly { memberId: string }[] }
    if (roster.map(({ memberId }) => memberId).join() === queue.join()) return
  }
}

describe.each(suites)('succession: $name', ({ name, kind }) => {
  describeWithKafka('the next leader', kind, (cluster) => {
    const topic = freshName('coordination')
    const crowds: Child[] = []
    discardMembersAfterEach()
    afterEach(async () => {
      for (const crowd of crowds.splice(0)) await crowd.kill()
    })

    const member = (memberId: string, lease: object): Promise<Member> =>
      Member.start({ brokers: cluster().bootstrap, topic, memberId, ...lease })
    const read = (role: string): Promise<RoleInLog> => roleInLog(cluster().bootstrap, topic, role)

    test('is the member that registered first; a restarted member goes to the back of the queue', async () => {
      const role = freshName('order')
      const [d, b, c, a] = await Promise.all(['d', 'b', 'c', 'a'].map((id) => member(id, queueLease)))
      if (d === undefined || b === undefined || c === undefined || a === undefined) throw new Error('no members')
      await d.acquire(role)
      const bWaits = b.ask({ do: 'acquire', role }).catch(() => undefined)
      await untilQueue(d, role, ['b'])
      const cLeads = c.acquire(role)
      await untilQueue(d, role, ['b', 'c'])
      const aLeads = a.acquire(role)
      await untilQueue(d, role, ['b', 'c', 'a'])

      await b.kill()
      await bWaits
      const again = await member('b', queueLease)
      const bLeads = again.acquire(role)
      await untilQueue(d, role, ['c', 'a', 'b'])
      const { registrations } = await read(role)
      const joined = registrations.filter(({ isTombstone }) => !isTombstone).map((registration) => registration.member)
      expect(joined, 'had b kept its first place, the order would be another').toEqual(['d', 'b', 'c', 'a', 'b'])

      expect(await d.call({ do: 'resign', role })).toBe('resigned')
      await cLeads
      await c.kill()
      await aLeads
      const returned = await member('c', queueLease)
      const cLeadsAgain = returned.acquire(role)
      await untilQueue(a, role, ['b', 'c'])
      expect(await a.call({ do: 'resign', role })).toBe('resigned')
      await bLeads
      expect(await again.call({ do: 'resign', role })).toBe('resigned')
      await cLeadsAgain

      const log = await read(role)
      expect(leadersInOrder(log)).toEqual(['d', 'c', 'a', 'b', 'c'])
      const terms = tokensInOrder(log).map(({ term }) => term)
      expect(terms).toEqual([...terms].sort((one, other) => (one < other ? -1 : 1)))
      for (const last of [d, a, again, returned]) await last.end()
    })

    test('is the holder if it restarts with the same id: it leads at once, ahead of the queue', async () => {
      const role = freshName('restart')
      const [holder, waiting] = [await member('holder', longLease), await member('waiting', longLease)]
      const before = await holder.acquire(role)
      const waits = waiting.ask({ do: 'acquire', role })
      waits.catch(() => undefined)
      await untilQueue(holder, role, ['waiting'])
      await holder.kill()

      // The control: the lease is live, and it stops whoever is not its holder.
      const stranger = await member('stranger', longLease)
      expect(await stranger.call({ do: 'tryAcquire', role })).toBeNull()
      const restarted = await member('holder', longLease)
      const startedAt = monotonicNow()
      const after = await restarted.acquire(role)
      const tookMs = after.at - startedAt
      tell(
        `${name}: a restarted holder leads again after ${tookMs.toFixed(0)} ms of a lease of ${longLease.leaseMs} ms`,
      )
      expect(tookMs).toBeLessThan(atOnceMs)
      expect(BigInt(after.term)).toBeGreaterThan(BigInt(before.term))
      expect(leadersInOrder(await read(role))).toEqual(['holder', 'holder'])
      await untilQueue(restarted, role, ['waiting'])
      for (const last of [stranger, restarted, waiting]) await last.end()
      expect(registeredMembers(await read(role)), 'nobody is left').toEqual([])
    })

    test('is the later of two live processes with one id: the earlier ends with SUPERSEDED, and never bumps the epoch again', async () => {
      const role = freshName('twins')
      const [earlier, later] = [await member('twin', longLease), await member('twin', longLease)]
      const earlierLeads = earlier.ask({ do: 'lead', role })
      await earlier.child.next('leading')
      const laterLeads = later.ask({ do: 'lead', role })
      const leading = await later.child.next('leading')
      expect((await earlierLeads).error).toMatchObject({ code: 'SUPERSEDED', role })
      expect((await earlier.child.next('over')).error).toMatchObject({ code: 'SUPERSEDED' })
      for (let renewals = 0; renewals < 3; renewals += 1) await later.child.next('renewed')
      expect(tokensInOrder(await read(role))).toHaveLength(2)
      const lookup = await describeRoles(cluster().bootstrap, role)
      expect(`${lookup.producerId}:${lookup.producerEpoch}`, 'nobody bumped the epoch after it').toBe(leading.token)

      expect((await earlier.ask({ do: 'lead', role })).error, 'however it insists').toMatchObject({
        code: 'SUPERSEDED',
      })
      expect(tokensInOrder(await read(role))).toHaveLength(2)

      // The control: a process that comes after both is seen in the same log.
      const last = await member('twin', longLease)
      const lastLeads = last.ask({ do: 'lead', role })
      await last.child.next('leading')
      expect((await laterLeads).error).toMatchObject({ code: 'SUPERSEDED' })
      expect(tokensInOrder(await read(role))).toHaveLength(3)
      await Promise.all([earlier.end(), later.end(), last.end()])
      expect((await lastLeads).error).toBeUndefined()
    })

    test('is the newer of two waiting processes that share a member id', async () => {
      const role = freshName('waiting-twins')
      const holder = await member('holder', longLease)
      await holder.acquire(role)
      const [earlier, later] = [await member('twin', longLease), await member('twin', longLease)]
      const earlierWaits = earlier.failureOf({ do: 'acquire', role })
      await untilQueue(holder, role, ['twin'])
      const laterLeads = later.acquire(role)
      expect(await earlierWaits).toMatchObject({ code: 'SUPERSEDED', role })
      await untilQueue(holder, role, ['twin'])
      const resigned = await holder.ask({ do: 'resign', role })
      expect(resigned.value).toBe('resigned')
      expect((await laterLeads).at - resigned.startedAt).toBeLessThan(atOnceMs)
      expect(leadersInOrder(await read(role))).toEqual(['holder', 'twin'])
      for (const last of [earlier, later, holder]) await last.end()
    })

    test.each([
      ['', false],
      [', also if it was fenced before the other had a lease', true],
    ])(
      'is a Java member that reuses the id of our leader, and our leader ends with SUPERSEDED%s',
      async (_, isFencedFirst) => {
        const { bootstrap } = cluster()
        const role = freshName('java-twin')
        const java = await JavaMember.start({ bootstrap, role, memberId: 'twin' })
        try {
          const ours = await member('twin', longLease)
          const leads = ours.ask({ do: 'lead', role })
          await ours.child.next('leading')
          // Other ports register only where the roster lacks their id, so its lease is all that it writes.
          const renewal = async (): Promise<void> => {
            await java.call({ do: 'begin' })
            await java.call({ do: 'lease', topic, partition: partitionOfRole(role), leaseMs: longLease.leaseMs })
            await java.call({ do: 'commit' })
          }
          // Once it is fenced it takes the role back from whoever writes no lease for a second, and a fresh JVM may take longer.
          ours.child.stop()
          await java.call({ do: 'init' })
          if (isFencedFirst) {
            ours.child.continue()
            expect((await ours.ask({ do: 'renew', role })).error).toMatchObject({ code: 'FENCED' })
            ours.child.stop()
          }
          await renewal()
          ours.child.continue()
          expect((await leads).error).toMatchObject({ code: 'SUPERSEDED', role })
          // These commits show that our member bumps the epoch no further, which would fence the Java producer.
          for (let renewals = 0; renewals < 3; renewals += 1) await renewal()
          expect(leadersInOrder(await read(role)).slice(0, 2)).toEqual(['twin', 'twin'])
          await ours.end()
          await renewal()
        } finally {
          await java.discard()
        }
      },
    )

    test('waits at most one lease behind 50 dead members, and removes their registrations', async () => {
      const role = freshName('crowd')
      const count = 50
      const holder = await member('holder', shortLease)
      await holder.acquire(role)
      const setup: CrowdSetup = { brokers: cluster().bootstrap, topic, role, count, ...shortLease }
      const crowd = Child.start('test/system/terms/programs/crowd.js', { arguments: [JSON.stringify(setup)] })
      crowds.push(crowd)
      await crowd.next('waiting')
      const survivor = await member('survivor', { ...longLease, staggerMs: shortLease.staggerMs })
      const leads = survivor.acquire(role)
      await expect
        .poll(async () => registeredMembers(await read(role)).includes('survivor'), { timeout: 120_000 })
        .toBe(true)

      await Promise.all([crowd.kill(), holder.kill()])
      const diedAt = monotonicNow()
      const { at } = await leads
      const waitedMs = at - diedAt
      const inTurnMs = count * shortLease.staggerMs
      tell(`${name}: led ${waitedMs.toFixed(0)} ms after ${count} members in front had died; in turn: ${inTurnMs} ms`)
      // What is left of the dead holder's lease, one length, and the flow.
      expect(waitedMs).toBeLessThan(2 * shortLease.leaseMs + atOnceMs)
      expect(registeredMembers(await read(role)), 'swept').toEqual(['survivor'])

      // Nobody stands between it and its successor any more.
      const successor = await member('successor', { ...longLease, staggerMs: 2 * atOnceMs })
      const succeeds = successor.acquire(role)
      await untilQueue(survivor, role, ['successor'])
      const resigned = await survivor.ask({ do: 'resign', role })
      expect(resigned.value).toBe('resigned')
      expect((await succeeds).at - resigned.startedAt).toBeLessThan(atOnceMs)
      for (const last of [survivor, successor]) await last.end()
    })
  })
})
