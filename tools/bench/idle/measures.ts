/** Fleets of a million entities or more, in which nearly every request finds its entity idle. */
import type { Measure } from '../measure.js'
import { deployMeasures } from './deploy.js'
import { failoverMeasures } from './failover.js'
import { idleMany } from './many.js'
import { tripMeasures } from './round-trips.js'
import { shareMeasures } from './shares.js'
import { tenMillionMeasures } from './ten-million.js'

export const idleMeasures: readonly Measure[] = [
  idleMany,
  ...tripMeasures,
  ...failoverMeasures,
  ...shareMeasures,
  ...deployMeasures,
  ...tenMillionMeasures,
]
