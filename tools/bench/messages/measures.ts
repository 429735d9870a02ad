/** Messages and timers between the accounts of a fleet that is owned by partition. */
import type { Measure } from '../measure.js'
import { timerMemoryMeasures } from './timer-memory.js'
import { transferBytesMeasure, transferCpuMeasure, transferMeasure, transferTimeMeasure } from './transfers.js'

export const messageMeasures: readonly Measure[] = [
  transferMeasure,
  transferCpuMeasure,
  transferBytesMeasure,
  transferTimeMeasure,
  ...timerMemoryMeasures,
]
