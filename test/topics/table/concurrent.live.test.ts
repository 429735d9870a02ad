/**
 * Processes that claim the same entities at the same time, on a real broker; one of them is killed while it claims.
 *
 * Who owned what is judged by the raw log, and compared with what each process was told.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { decodeEntityRow } from '../../../src/format/fleet/entity.js'
import { decodeFleetKey } from '../../../src/format/fleet/key.js'
import { fleetTopic } from '../../../src/format/fleet/topic.js'
import { CoordinationClient } from '../../../src/index.js'
import { fleet } from '../../fleet/fleet-member.js'
import type { ClaimerSetup } from '../../fleet/programs/claimer.js'
import { Child } from '../../support/child.js'
import { rounds, tell } from '../../support/form.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds } from '../../support/kinds.js'
import type { RawRecord } from '../../support/raw-log.js'
import { readCommittedLog } from '../../support/raw-log.js'

const processes = 6
const entities = Array.from({ length: 300 }, (_, index) => `tenant-${index}`)
const timeoutMs = 120_000

type Told = readonly [entity: string, outcome: 'won' | 'lost' | 'failed', detail: string]

describe.each(kinds())('on $name', ({ kind }) => {
  describeWithKafka('processes that claim the same entities', kind, (cluster) => {
    const topic = freshName('claims')
    const members: Child[] = []

    beforeAll(async () => {
      const { bootstrap } = cluster()
      for (let index = 0; index < processes; index++) {
        const setup: ClaimerSetup = { bootstrap, topic, memberId: `m${index}` }
        members.push(Child.start('test/fleet/programs/claimer.js', { arguments: [JSON.stringify(setup)] }))
      }
      await Promise.all(members.map((member) => member.next('joined')))
    })

    afterAll(async () => {
      await Promise.all(members.map((member) => member.kill()))
    })

    test('win each entity only once, also if one process is killed meanwhile', async () => {
      const won: Told[] = []
      const claim = async (member: Child): Promise<readonly Told[]> => {
        const shuffled = entities.toSorted(() => Math.random() - 0.5)
        const { outcomes } = await member.ask({ do: 'claim', entities: shuffled, timeoutMs })
        return outcomes as Told[]
      }
      for (let round = 0; round < rounds(5, 50); round++) {
        const told = (await Promise.all(members.map(claim))).flat()
        expect(told.filter(([, outcome]) => outcome === 'failed')).toEqual([])
        const winners = told.filter(([, outcome]) => outcome === 'won')
        expect(winners.map(([entity]) => entity).toSorted()).toEqual(entities.toSorted())
        won.push(...winners)
        await Promise.all(members.map((member) => member.ask({ do: 'release' })))
      }

      const [victim, ...others] = members
      if (victim === undefined) throw new Error('no member')
      const lastWord = claim(victim).catch((): readonly Told[] => [])
      const told = Promise.all(others.map(claim))
      await victim.kill()
      // Otherwise the others may have to wait until a transaction of the victim times out.
      const operator = new CoordinationClient({ kafka: kafkaAt(cluster().bootstrap), topic, memberId: 'operator' })
      await operator.depose(`${fleet}/m0`)
      await operator.close()
      won.push(...[...(await told), await lastWord].flat().filter(([, outcome]) => outcome === 'won'))

      const log = await readCommittedLog(cluster().bootstrap, fleetTopic(topic))
      const claims = judge(log)
      // The victim may have won some that it was never told of.
      const offsets = new Set(claims.map(({ offset }) => String(offset)))
      expect(won.filter(([, , offset]) => !offsets.has(offset))).toEqual([])
      expect(won.length).toBeGreaterThanOrEqual(rounds(5, 50) * entities.length)
      const rows = log.filter(({ outcome }) => outcome === 'aborted').length
      tell(`${processes} processes: ${claims.length} claims committed, ${rows} rows aborted`)
    })
  })
})

/** The committed claims in the order of the log, each of which must have found its entity vacant. */
function judge(log: readonly RawRecord[]): readonly RawRecord[] {
  const owners = new Map<string, bigint>()
  return log.filter((record) => {
    const key = decodeFleetKey(record.key ?? new Uint8Array())
    if (record.outcome !== 'committed' || key.kind !== 'entity') return false
    const owner = owners.get(key.entity)
    if (record.value === null) {
      expect(record.producerId, `${key.entity} is released by its owner at ${record.offset}`).toBe(owner)
      owners.delete(key.entity)
      return false
    }
    expect(owner, `${key.entity} is vacant where it is claimed at ${record.offset}`).toBeUndefined()
    expect(decodeEntityRow(record.value).owner).toBeDefined()
    owners.set(key.entity, record.producerId)
    return true
  })
}
