/** Rows of the lease store whose transaction has ended without a marker. */
import { expect, test } from 'vitest'
import { rolePartition } from '../../src/format/partition.js'
import { loseMarkers } from '../support/lost-markers.js'
import { cluster } from '../support/memory.js'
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
