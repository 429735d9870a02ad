/** Rows of the lease store whose transaction has ended without a marker. */
import { expect, test } from 'vitest'
import { rolePartition } from '../../src/format/partition.js'
import { loseMarkers } from '../support/lost-markers.js'
import { cluster, pause } from '../support/memory.js'
import { onRunningClock, startStore } from './stores.js'

test.each(['another', 'a restarted'])('%s process aborts such a row, and gets the lease', (which) =>
  onRunningClock(async () => {
    const a = startStore('a')
    await a.store.acquire('g', 1, 'a', 30_000)
    loseMarkers(cluster, '__coordination_fleet', rolePartition('g', 16))
    await expect(a.store.acquire('g', 0, 'a', 30_000)).rejects.toThrow()
    a.link.cut()
    const { store } = startStore(which === 'another' ? 'b' : 'a')
    expect(await store.acquire('g', 0, 'b', 30_000)).toMatchObject({ owner: 'b' })
  })(),
)

test(
  'the padding of a restarted process does not commit such a row',
  onRunningClock(async () => {
    const a = startStore('a')
    await a.store.acquire('g', 1, 'a', 1_000)
    const held = a.holdNext('EndTxn')
    a.store.acquire('g', 0, 'a', 600_000).catch(() => undefined)
    await held
    a.link.cut()
    loseMarkers(cluster, '__coordination_fleet', rolePartition('g', 16))
    await pause(2_000)
    expect(await startStore('a').store.owners('g')).toEqual([])
  }),
)

test(
  'a marker that is only slow to be read does not count as lost',
  onRunningClock(async () => {
    const [a, b] = [startStore('a'), startStore('b')]
    const held = a.holdNext('EndTxn')
    a.store.acquire('g', 0, 'a', 30_000).catch(() => undefined)
    await held
    a.link.cut()
    await b.store.acquire('g', 1, 'b', 30_000)
    const bump = b.holdNext('InitProducerId')
    const lease = b.store.acquire('g', 0, 'b', 30_000)
    const letBumpGo = await bump
    const resume = b.holdResponses('Fetch')
    letBumpGo()
    await pause(1_000)
    resume()
    expect(await lease).toMatchObject({ owner: 'b' })
    expect(b.warnings).toEqual([expect.stringContaining('has left open')])
  }),
)
