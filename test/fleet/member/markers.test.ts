/** Markers of a member's own rows that it reads late, or that Kafka never writes. */
import { expect, onTestFinished, test, vi } from 'vitest'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { PartitionLog } from '../../../src/testing/memory/log.js'
import { clock, cluster, failure, useCluster, withOrders } from '../../support/memory.js'
import type { Process } from '../members.js'
import { join, open } from '../members.js'

useCluster(withOrders)

/** Kafka 4.3 and 4.4 do this to a partition without a leader. Here the marker goes to an unused producer id. */
function loseNextMarker(): void {
  const { appendMarker } = PartitionLog.prototype
  const spy = vi.spyOn(PartitionLog.prototype, 'appendMarker')
  spy.mockImplementationOnce(function (this: PartitionLog, marker, stamp) {
    return appendMarker.call(this, { ...marker, producerId: 987_654n }, stamp)
  })
  onTestFinished(() => spy.mockRestore())
}

async function withNote(): Promise<Process> {
  const one = await join('one', { finish: () => 'saved', idleMs: 10 })
  await (await open(one)).close()
  await clock.advance(100)
  return one
}

test.each<[string, (loser: Process) => Promise<unknown>]>([
  ['claim', ({ fleet }) => fleet.open('next')],
  ['release', ({ fleet }) => fleet.forget('own')],
  ['leave', ({ fleet }) => fleet.leave()],
])("a lost claim whose abort has no marker is not committed by the member's next %s", async (_what, next) => {
  const [loser, winner] = [await join('loser', { placement: 'here' }), await join('winner', { placement: 'here' })]
  await open(loser, 'own')
  const slow = cluster.rule({ api: 'Produce' }, { do: 'delay', ms: 100 })
  const lost = loser.fleet.open('acme')
  await clock.settle(slow.hit())
  const { term } = await open(winner)
  loseNextMarker()
  expect(await failure(lost)).toMatchObject({ owner: 'winner' })
  await clock.settle(next(loser))
  expect(await clock.settle(winner.fleet.describe('acme'))).toMatchObject({ owner: 'winner', term })
})

test('a claim whose commit has no marker keeps the note', async () => {
  const one = await withNote()
  loseNextMarker()
  expect(await failure(one.fleet.open('acme'))).toBeInstanceOf(Error)
  await open(one, 'next')
  await open(one)
  expect(one.starts.at(-1)?.last?.note).toBe('saved')
})

test('a claim whose marker is read after its caller has given up keeps the note', async () => {
  const one = await withNote()
  const when = ({ request }: ArrivedRequest): boolean =>
    request.api === 'Fetch' && request.topics[0]?.topic === '__coordination_fleet'
  const deaf = cluster.rule({ when, times: Number.POSITIVE_INFINITY }, { do: 'dropAnswer' })
  expect(await failure(one.fleet.open('acme'))).toBeInstanceOf(Error)
  await clock.advance(5_000)
  deaf.remove()
  await clock.advance(20_000)
  await open(one)
  expect(one.starts.at(-1)?.last?.note).toBe('saved')
})
