/** `history` on real brokers: what a log tells of terms that were resigned, deposed and taken over, and of the one that lives. */
import { afterEach, beforeAll, describe, expect, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds } from '../../support/kinds.js'
import { discardMembersAfterEach, historyTopic, Member } from '../../support/live-member.js'

/** Of the member that is killed: no other lease is to run out. */
const short = { leaseMs: 5_000, renewIntervalMs: 400, staggerMs: 300 }

const clients: CoordinationClient[] = []
discardMembersAfterEach()
afterEach(async () => {
  for (const client of clients.splice(0)) await client.close({ timeoutMs: 3_000 })
})

describe.each(kinds())('$name', ({ kind }) => {
  describeWithKafka('the history of a role', kind, (cluster) => {
    let topic: string
    beforeAll(async () => {
      topic = await historyTopic(cluster().bootstrap)
    })

    function clientOf(memberId: string): CoordinationClient {
      const client = new CoordinationClient({ kafka: kafkaAt(cluster().bootstrap), topic, memberId })
      clients.push(client)
      return client
    }

    test('has every term, oldest first, with its end', async () => {
      const role = freshName('history')
      const observer = clientOf('observer')
      expect(await observer.history(role)).toEqual([])
      const began = Date.now()
      const first = await clientOf('first').acquire(role)
      await first.renew()
      await first.resign()
      const second = await clientOf('second').acquire(role)
      await observer.depose(role)
      const member = await Member.start({ brokers: cluster().bootstrap, topic, memberId: 'killed', ...short })
      const killed = await member.acquire(role)
      const heir = clientOf('heir')
      const inheriting = heir.acquire(role)
      while (!(await observer.describe(role)).roster.some(({ memberId }) => memberId === 'heir'));
      await member.kill()
      const last = await inheriting
      await clientOf('other').acquire(freshName('history'))
      const terms = await observer.history(role)
      expect(terms.map(({ holder, token, term, ending }) => [holder, token.toString(), term, ending])).toEqual([
        ['first', first.token.toString(), first.term, 'vacated'],
        ['second', second.token.toString(), second.term, 'vacated'],
        ['killed', killed.token, BigInt(killed.term), 'succeeded'],
        ['heir', last.token.toString(), last.term, 'open'],
      ])
      let earlier = BigInt(began) - 1_000n
      for (const { beganAt, beganExact, termExact, confirmedAt, endedAt } of terms) {
        expect([beganExact, termExact]).toEqual([true, true])
        for (const at of [beganAt, confirmedAt, endedAt ?? BigInt(Date.now()) + 1_000n]) {
          expect(at).toBeGreaterThanOrEqual(earlier)
          earlier = at
        }
      }
      expect(JSON.parse(JSON.stringify(terms[3]))).toMatchObject({ holder: 'heir', term: last.term.toString() })
    })

    test('rejects as describe does', async () => {
      const observer = clientOf('observer')
      await expect(observer.history('')).rejects.toMatchObject({ code: 'CONFIG' })
      const stop = AbortSignal.abort(new Error('enough'))
      await expect(observer.history('orders', { signal: stop })).rejects.toThrow('enough')
      await observer.close()
      await expect(observer.history('orders')).rejects.toMatchObject({ code: 'CLOSED' })
    })
  })
})
