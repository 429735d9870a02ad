/** Fleets of a million entities or more, in which nearly every request finds its entity idle. */
import type { Measure } from '../measure.js'
import { idleMany } from './many.js'

export const idleMeasures: readonly Measure[] = [idleMany]
