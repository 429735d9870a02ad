import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { tell } from '../support/form.js'
import { freshCluster } from '../support/memory.js'
import { waitingEntities } from './idle-cost.js'

const count = 100_000

function heapBytes(): number {
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
  return process.memoryUsage().heapUsed
}

async function requestsOf(kind: 'pauses' | 'timers'): Promise<number> {
  freshCluster()
  const before = heapBytes()
  const idle = await waitingEntities(kind, count)
  await idle(600_000)
  tell(`${kind}: ${Math.round((heapBytes() - before) / count)} bytes of heap each, with the cluster's records`)
  const costs = [await idle(600_000), await idle(600_000), await idle(600_000), await idle(600_000)]
  for (const { requests, cpuMs } of costs) tell(`${kind}: ${requests} requests and ${cpuMs} ms of CPU in 10 minutes`)
  return costs.reduce((sum, { requests }) => sum + requests, 0)
}

test('100,000 entities that pause for an hour need no more requests than as many timers', async () => {
  const ofTimers = await requestsOf('timers')
  expect(await requestsOf('pauses')).toBeLessThanOrEqual(ofTimers)
})
