/**
 * A leader made of Kafka's Java producer, whose epoch rises at each commit until its producer id runs out and rotates, while its lease
 * goes on naming the producer id and epoch that it was given: it is healthy all along, and nobody may take it for deposed (I7, proven lease).
 */
import { afterEach, describe, expect, test } from 'vitest'
import type { CoordinationClient } from '../../../src/index.js'
import { bumpUntil, lastEpoch } from '../../support/epoch-bumps.js'
import { tell } from '../../support/form.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kinds, knowsTransactionVersion2 } from '../../support/kinds.js'
import { useLiveClients } from '../../support/live.js'
import { describeRoles, lookWhenFinished } from '../../support/lookup.js'
import { JavaMember } from '../interop/java-member.js'

const commits = 8
const longLeaseMs = 60_000
const lastLeaseMs = 3_000

if (!knowsTransactionVersion2) {
  test('only transaction.version 0 is tested on this Kafka, so no commit rotates a producer id', () => {
    expect(kinds().map(({ kind }) => kind.transactionVersion)).toEqual([0])
  })
}

describe.each(kinds().filter(({ kind }) => kind.transactionVersion === 2))('$name', ({ kind }) => {
  describeWithKafka('a Java leader whose producer id runs out', kind, (cluster) => {
    const topic = freshName('coordination')
    // Hooks run in reverse order, so the members end before the clients.
    const newClient = useLiveClients(cluster)
    const members: JavaMember[] = []

    afterEach(async () => {
      await Promise.all(members.splice(0).map((member) => member.discard()))
    })

    function clientOf(memberId: string): CoordinationClient {
      return newClient({ memberId, topic, partitions: 1, leaseMs: lastLeaseMs })
    }

    test('is still seen as the holder, and its successor gets a higher term', async () => {
      const { bootstrap } = cluster()
      const role = freshName('rotating')
      const observer = clientOf('observer')
      await observer.describe(role)
      const [address = ''] = bootstrap
      await bumpUntil(address, role, lastEpoch - commits / 2)

      const java = await JavaMember.start({ bootstrap, role, memberId: 'java' })
      members.push(java)
      const bumped = String(await java.call({ do: 'init' }))
      await java.call({ do: 'register', topic })
      const renew = async (leaseMs: number): Promise<string> => {
        await java.call({ do: 'begin' })
        await java.call({ do: 'lease', topic, leaseMs })
        await java.call({ do: 'commit' })
        return String(await java.call({ do: 'token' }))
      }
      await renew(longLeaseMs)

      const standby = clientOf('standby')
      const acquired = standby.acquire(role)
      const tokens: string[] = []
      const authorities: string[] = []
      let term: bigint | undefined
      for (let commit = 1; commit <= commits; commit += 1) {
        tokens.push(await renew(longLeaseMs))
        await lookWhenFinished(bootstrap, role)
        const status = await observer.describe(role)
        expect(status, `after commit ${commit}, under ${tokens.at(-1)}`).toMatchObject({
          state: 'held',
          holder: 'java',
        })
        expect(String(status.token)).toBe(bumped)
        expect(status.authority).not.toBe('superseded')
        authorities.push(status.authority)
        term ??= status.term
        expect(status.term).toBe(term)
        const { producerId, producerEpoch } = await describeRoles(bootstrap, role)
        expect(`${producerId}:${producerEpoch}`, 'nobody bumped the epoch').toBe(tokens.at(-1))
      }
      const ids = new Set(tokens.map((token) => token.split(':')[0]))
      expect(ids.size, `the producer id rotated: ${tokens.join(' ')}`).toBe(2)
      tell(`bumped to ${bumped}, then ${tokens.join(' ')}: ${authorities.join(' ')}`)

      await renew(lastLeaseMs)
      await java.child.kill()
      const leadership = await acquired
      expect(leadership.term).toBeGreaterThan(term ?? leadership.term)
      await leadership.renew()
      expect(await observer.describe(role)).toMatchObject({ holder: 'standby', authority: 'current' })
    })
  })
})
