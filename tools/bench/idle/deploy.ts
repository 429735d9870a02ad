/** What callers see of a rolling deploy. An old member stops when its successor has got its partitions. */
import { setTimeout as delay } from 'node:timers/promises'
import { shrunk } from '../durable/accounts.js'
import type { Stored } from '../durable/stored.js'
import type { Bench, Measure } from '../measure.js'
import { Deployment } from './deployment.js'
import { bothWays } from './fleets.js'
import { rowsOf } from './trials.js'

async function deploy(stored: Stored, bench: Bench): Promise<Record<'slowest' | 'failed', readonly number[]>> {
  const deployment = await Deployment.start(stored, bench, 3)
  const replaceAll = async (): Promise<void> => {
    for (const old of deployment.pods) {
      await deployment.add()
      await deployment.settle(true)
      await deployment.remove(old)
    }
    await deployment.settle(true)
    // The last member may still be reading its partitions.
    await delay(shrunk(bench, 1_000))
  }
  // Members that are replaced have usually run for long.
  await deployment.requestFor(2_000)
  const all = await deployment.requestDuring(replaceAll())
  await deployment.close()
  return {
    slowest: [all.reduce((slowest, { ms }) => Math.max(slowest, ms), 0)],
    failed: [all.filter(({ hasFailed }) => hasFailed).length],
  }
}

const common = { better: 'lower', rounds: 1 } as const

export const deployMeasures: readonly Measure[] = [
  {
    name: 'idle-deploy',
    title: 'The slowest request, with its retry, in a rolling deploy of three members at 1,000 requests a second',
    unit: 'ms',
    ...common,
    subjects: rowsOf(deploy, 'slowest', bothWays),
  },
  {
    name: 'idle-deploy-failed',
    partOf: 'idle-deploy',
    title: 'The requests of idle-deploy that failed after one retry',
    unit: 'requests',
    ...common,
    subjects: rowsOf(deploy, 'failed', bothWays),
  },
]
