/**
 * This library and one of our own members in Go or Java on one role, each a process: they wait for each other, take over from each other,
 * fence each other and read each other's records alike. No real port runs here (see README.md).
 *
 * Members lead by their own rules and write guarded records all the while; what happened is judged by the raw log.
 */

import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { decodeKey } from '../../../src/index.js'
import { registeredMembers, tokensInOrder } from '../../support/coordination-topic.js'
import { isLongForm, rounds, testWhere } from '../../support/form.js'
import { describeWithKafka } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { bumpByHand } from '../../support/lookup.js'
import { headerText, readCommittedLog } from '../../support/raw-log.js'
import { Contest, deadlineOf, longLease, longTurns, steadyLease, tellTimes } from './contest.js'
import type { Implementation } from './group-member.js'
import { discardGroupAfterEach } from './group-member.js'
import { JavaMember } from './java-member.js'
import type { Port } from './port-program.js'
import { describeWithPorts, ports } from './port-program.js'

/** As this library, kafka-clients and franz-go name the refusal of an epoch that is not the newest. */
const fencedNames = /^(FENCED|ProducerFenced|InvalidProducerEpoch|PRODUCER_FENCED|INVALID_PRODUCER_EPOCH)/
const handOvers = rounds(2, 20)
/** The short form has the crashes of the queue. */
const crashes = 6

// Each test starts up to five processes.
describe.each(kinds())('mixed pairs: $name', ({ name, kind }) => {
  describeWithKafka('on one role', kind, (cluster) => {
    let contest: Contest
    beforeEach(async () => {
      contest = await Contest.open(cluster().bootstrap)
    })
    afterEach(() => contest.close())
    discardGroupAfterEach()

    // A JVM's start is the dearest thing here, and the mixed group has one on both versions.
    const opponents = isLongForm || kind.transactionVersion === 2 ? ports : (['go'] as const)
    for (const port of opponents) describeWithPorts(`ours and ${port}`, [port], () => withPort(port))

    function withPort(port: Port): void {
      test(`hand over by resigning, ${handOvers} times each way`, async () => {
        const ours = await contest.start('mandate', 'ours', longLease)
        const led = [(await ours.leads()).token]
        const theirs = await contest.start(port, 'theirs', longLease)
        await contest.untilQueue(['theirs'])
        const toTheirs: number[] = []
        const toOurs: number[] = []
        for (let round = 0; round < handOvers; round++) {
          await ours.hasWritten(led.at(-1) ?? '', 2)
          const toThem = Date.now()
          const [next] = await Promise.all([theirs.leads(), ours.call({ do: 'resign' })])
          toTheirs.push(next.at - toThem)
          led.push(next.token)
          await ours.call({ do: 'contend' })
          await contest.untilQueue(['ours'])
          await theirs.hasWritten(next.token, 2)
          const toUs = Date.now()
          const [back] = await Promise.all([ours.leads(), theirs.call({ do: 'resign' })])
          toOurs.push(back.at - toUs)
          led.push(back.token)
          // A lease that is committed, and whose marker is not written yet, is none to a reader up to the last stable offset.
          // It would bump the epoch at once. The next transaction begins only behind the marker.
          await ours.hasWritten(back.token, 1)
          await theirs.call({ do: 'contend' })
        }
        tellTimes(`${name}, resign: ours to ${port}`, toTheirs)
        tellTimes(`${name}, resign: ${port} to ours`, toOurs)
        expect(Math.max(...toTheirs, ...toOurs), 'no lease had to run out').toBeLessThan(longLease.leaseMs / 2)

        const order = tokensInOrder(await contest.log())
        expect(order.map(({ token }) => token)).toEqual(led)
        expect(order.map(({ term }) => term)).toEqual([...order.map(({ term }) => term)].sort((a, b) => Number(a - b)))
        expect([...ours.said('lost'), ...theirs.said('lost')]).toEqual([])
        await Promise.all([ours.end(), theirs.end()])
      })

      testWhere(isLongForm, `take over from a dead one, ${crashes} times each way`, async () => {
        const led: string[] = []
        const toTheirs: number[] = []
        const toOurs: number[] = []
        let ours = await contest.start('mandate', 'ours', steadyLease)
        led.push((await ours.leads()).token)
        let theirs = await contest.start(port, 'theirs', steadyLease)
        for (let round = 0; round < crashes; round++) {
          await contest.untilQueue(['theirs'])
          await ours.kill()
          const next = await theirs.leads()
          toTheirs.push(next.at - deadlineOf(await contest.log(), led.at(-1)))
          led.push(next.token)
          ours = await contest.start('mandate', 'ours', steadyLease)
          await contest.untilQueue(['ours'])
          await theirs.kill()
          const back = await ours.leads()
          toOurs.push(back.at - deadlineOf(await contest.log(), led.at(-1)))
          led.push(back.token)
          // A port's dead process leaves its registration; ours swept it with its first lease.
          expect(registeredMembers(await contest.log())).toEqual(['ours'])
          theirs = await contest.start(port, 'theirs', steadyLease)
        }
        tellTimes(`${name}, kill: ours to ${port}, past the deadline`, toTheirs)
        tellTimes(`${name}, kill: ${port} to ours, past the deadline`, toOurs)
        expect(Math.min(...toTheirs, ...toOurs), 'nobody was early').toBeGreaterThanOrEqual(0)
        expect(tokensInOrder(await contest.log()).map(({ token }) => token)).toEqual(led)
        await Promise.all([ours.end(), theirs.end()])
      })

      test.each(['mandate', port] as const)(
        'refuse the writes of a deposed leader of %s that wakes',
        async (deposed) => {
          const old = await contest.start(deposed, 'old', steadyLease)
          const before = await old.leads()
          const next = await contest.start(deposed === 'mandate' ? port : 'mandate', 'next', steadyLease)
          await contest.untilQueue(['next'])
          await old.hasWritten(before.token, 3)
          old.child.stop()
          const after = await next.leads()
          await next.hasWritten(after.token, 3)
          if (deposed !== 'mandate') await old.child.next('registered')
          old.child.continue()
          const reason = await old.loses(before.token)
          // Where the stop fell between a request and its response, ours may notice its own deadline first.
          if (reason !== 'LEASE_EXPIRED') expect(reason).toMatch(fencedNames)
          await next.hasWritten(after.token, Number(next.said('wrote').at(-1)?.n ?? 0) + 3)

          const log = await readCommittedLog(contest.bootstrap, contest.commands)
          const tokens = log
            .filter(({ outcome }) => outcome === 'committed')
            .map(({ value }) => String(JSON.parse(String(value)).token))
          const changes = tokens.filter((token, index) => token !== tokens[index - 1])
          expect(changes, 'nothing of the old term is committed behind the first of the new one').toEqual([
            before.token,
            after.token,
          ])
          // It comes back to the queue: ours, and a port whose registration we swept, by registering again.
          await contest.untilQueue(['old'])
          if (deposed !== 'mandate') await old.child.next('registered')
          const [again] = await Promise.all([old.leads(), next.call({ do: 'resign' })])
          expect(tokensInOrder(await contest.log()).map(({ token }) => token)).toEqual([
            before.token,
            after.token,
            again.token,
          ])
          await Promise.all([old.end(), next.end()])
        },
      )

      test.each<readonly Implementation[]>([
        ['mandate', port],
        [port, 'mandate'],
      ])('lead in the order of their offsets: %s before %s', async (...queue) => {
        const holder = await contest.start('mandate', 'holder', longTurns)
        const { token } = await holder.leads()
        const waiting = []
        for (const [index, implementation] of queue.entries()) {
          waiting.push(await contest.start(implementation, `${index}-${implementation}`, longTurns))
          await contest.untilQueue(waiting.map(({ memberId }) => memberId))
        }
        const ranked = waiting.map(({ memberId }, rank) => ({ memberId, rank }))
        for (const member of waiting) {
          const { roster } = await contest.untilAgreed(member)
          expect(roster.filter(({ rank }) => rank !== null)).toMatchObject(ranked)
        }
        const [first, second] = waiting
        if (first === undefined || second === undefined) throw new Error('two wait')
        await holder.kill()
        const next = await first.leads()
        expect(second.said('leading')).toEqual([])
        await first.hasWritten(next.token, 1)
        await first.kill()
        const last = await second.leads()
        await second.hasWritten(last.token, 1)

        const log = await contest.log()
        expect(tokensInOrder(log).map((entry) => entry.token)).toEqual([token, next.token, last.token])
        for (const [late, to, of] of [
          [next.at - deadlineOf(log, token), first, 'mandate'],
          [last.at - deadlineOf(log, next.token), second, first.implementation],
        ] as const) {
          tellTimes(`${name}, kill: ${of} to ${to.implementation}, past the deadline`, [late])
          expect(late).toBeGreaterThanOrEqual(0)
        }
        // A dead leader's registration goes with the first lease of ours.
        if (second.implementation === 'mandate') expect(registeredMembers(log)).not.toContain(first.memberId)
        await second.end()
      })

      test('never show a healthy leader of theirs as superseded, nor a fenced one as current', async () => {
        // On transaction.version 2 it is seen as current only from a renewal to the next write.
        const theirs = await contest.start(port, 'theirs', { ...steadyLease, renewMs: 100 })
        const { token } = await theirs.leads()
        const seen = new Map<string, number>()
        const least = 50
        await contest.until(
          () =>
            theirs.said('wrote').length >= least &&
            [...seen.values()].reduce((sum, one) => sum + one, 0) >= least &&
            seen.has('current'),
          ({ authority, holder }) => {
            expect(holder).toBe('theirs')
            seen.set(authority, (seen.get(authority) ?? 0) + 1)
          },
        )
        expect(theirs.said('lost')).toEqual([])
        expect([...seen.keys()], 'the control: it is seen at all, and not as superseded').not.toContain('superseded')
        expect(seen.get('current') ?? 0).toBeGreaterThan(0)

        theirs.child.stop()
        await bumpByHand(contest.bootstrap, contest.role)
        for (let lookups = 0; lookups < least; lookups++) {
          const { holder, current, authority } = await contest.describe()
          expect({ holder, current }).toEqual({ holder: 'theirs', current: false })
          if (kind.transactionVersion < 2) expect(authority).toBe('superseded')
          expect(await contest.observer.checkToken(contest.role, token)).not.toBe('current')
        }
        theirs.child.continue()
        expect(await theirs.loses(token)).toMatch(fencedNames)
        await theirs.end()
      })

      test('read a role with everything in its history alike', async () => {
        const aborter = await JavaMember.start({
          bootstrap: contest.bootstrap,
          role: contest.role,
          memberId: 'aborter',
        })
        const { partition } = contest
        await aborter.call({ do: 'init' })
        await aborter.call({ do: 'register', topic: contest.topic, partition })
        await aborter.call({ do: 'begin' })
        await aborter.call({ do: 'lease', topic: contest.topic, partition, leaseMs: 600_000 })
        await aborter.call({ do: 'abort' })
        await aborter.end()
        const first = await contest.start('mandate', 'ours', longLease)
        await first.leads()
        const theirs = await contest.start(port, 'theirs', longLease)
        await contest.untilQueue(['theirs'])
        const [ledByThem] = await Promise.all([theirs.leads(), first.call({ do: 'resign' })])
        await first.end()
        expect((await contest.untilAgreed(theirs)).token).toBe(ledByThem.token)

        const ours = await contest.start('mandate', 'ours', longLease)
        await contest.untilQueue(['ours'])
        const [led] = await Promise.all([ours.leads(), theirs.call({ do: 'resign' })])
        // Behind the lease's marker, or the port sees none and bumps the epoch.
        await ours.hasWritten(led.token, 1)
        await theirs.call({ do: 'contend' })
        // One that has watched, and one that reads all of it now.
        const late = await contest.start(port, 'late', longLease)
        await late.child.next('registered')
        await contest.until(({ roster }) => roster.some(({ memberId }) => memberId === 'late'))
        const expected = {
          holder: 'ours',
          token: led.token,
          term: tokensInOrder(await contest.log())
            .at(-1)
            ?.term.toString(),
        }
        expect(await contest.untilAgreed(theirs)).toMatchObject(expected)
        expect(await contest.untilAgreed(late)).toMatchObject(expected)
        expect((await late.status()).roster.map(({ memberId }) => memberId).sort()).toEqual(['late', 'ours', 'theirs'])

        // The control: all of that was there to be read wrongly.
        const records = (await readCommittedLog(contest.bootstrap, contest.topic)).filter(
          ({ key }) => key !== null && decodeKey(key).role === contest.role,
        )
        const kindOf = ({ key }: { key: Buffer | null }): string => (key === null ? '' : decodeKey(key).kind)
        expect(records.filter((record) => kindOf(record) === 'lease' && record.outcome === 'aborted')).not.toEqual([])
        for (const recordKind of ['registration', 'lease']) {
          const ofKind = records.filter((record) => kindOf(record) === recordKind && record.outcome !== 'aborted')
          expect(ofKind.filter(({ value }) => value === null)).not.toEqual([])
          expect(ofKind.filter((record) => headerText(record, 'mandate-incarnation') !== undefined)).not.toEqual([])
          expect(ofKind.filter(({ headers }) => headers.length === 0)).not.toEqual([])
        }
        await Promise.all([ours.end(), theirs.end(), late.end()])
      })
    }
  })
})
