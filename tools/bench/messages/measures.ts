/** Messages and timers between the accounts of a fleet that is owned by partition. */
import type { Measure } from '../measure.js'
import { backlogMeasures } from './backlog.js'
import { badEntityMeasures } from './bad-entities.js'
import { creditMeasure } from './credit.js'
import { latenessMeasure } from './lateness.js'
import { namedTimerMeasures } from './named-timers.js'
import { transferBytesMeasure, transferCpuMeasure, transferMeasure, transferTimeMeasure } from './transfers.js'

export const messageMeasures: readonly Measure[] = [
  transferMeasure,
  transferCpuMeasure,
  transferBytesMeasure,
  transferTimeMeasure,
  creditMeasure,
  latenessMeasure,
  ...backlogMeasures,
  ...badEntityMeasures,
  ...namedTimerMeasures,
]
