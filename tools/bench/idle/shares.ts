/** What the busiest of four members fetches and indexes, as a share of what one member does alone for the same requests. */
import { check } from '../durable/accounts.js'
import type { Stored } from '../durable/stored.js'
import type { Bench, Measure } from '../measure.js'
import { Deployment } from './deployment.js'
import { bothWays } from './fleets.js'
import { rowsOf } from './trials.js'

type Figure = 'bytes' | 'bytesWithStart' | 'keys'

async function largestAmong(members: number, stored: Stored, bench: Bench): Promise<Record<Figure, number>> {
  const deployment = await Deployment.start(stored, bench, members)
  const count = () => Promise.all(deployment.pods.map((pod) => pod.ask('count')))
  const before = await count()
  const outcomes = await deployment.requestFor(4_000)
  const after = await count()
  await deployment.close()
  check('The number of failed requests', outcomes.filter(({ hasFailed }) => hasFailed).length, 0)
  return {
    bytes: Math.max(...after.map(({ bytes }, pod) => bytes - (before[pod]?.bytes ?? 0))),
    bytesWithStart: Math.max(...after.map(({ bytes }) => bytes)),
    keys: Math.max(...after.map(({ keys }) => keys)),
  }
}

async function compareShares(stored: Stored, bench: Bench): Promise<Record<Figure, readonly number[]>> {
  const [alone, ofFour] = [await largestAmong(1, stored, bench), await largestAmong(4, stored, bench)]
  const percentOf = (figure: Figure): readonly number[] => [(100 * ofFour[figure]) / alone[figure]]
  return { bytes: percentOf('bytes'), bytesWithStart: percentOf('bytesWithStart'), keys: percentOf('keys') }
}

const common = { unit: '%', better: 'lower', rounds: 1 } as const

export const shareMeasures: readonly Measure[] = [
  {
    name: 'idle-share',
    title:
      'The most bytes that one of four members gets from the broker at 1,000 requests a second, of those of a sole member',
    ...common,
    subjects: rowsOf(compareShares, 'bytes', bothWays),
  },
  {
    name: 'idle-share-start',
    partOf: 'idle-share',
    title: 'As idle-share, with the start of all four at once',
    ...common,
    subjects: rowsOf(compareShares, 'bytesWithStart', bothWays),
  },
  {
    name: 'idle-share-keys',
    partOf: 'idle-share',
    title: 'The most keys that one of four members indexes, of those of a sole member',
    ...common,
    subjects: rowsOf(compareShares, 'keys', bothWays),
  },
]
