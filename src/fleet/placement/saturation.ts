/** When a member has too much load: pure rules. */
import { type LoadRow, utilisationOf } from '../../format/fleet/load.js'

/** Members measure, publish and plan once in this time. */
export const tickMs = 5_000
/** A send that has waited for so long fills its axis. */
export const longestSendMs = 120_000
export const relievedBelow = 0.7
const saturatedAbove = 0.85
/** The weight of the newest measurement. An idle member is saturated after six ticks of full load. */
const smoothing = 0.3

export interface Saturation {
  readonly smoothed: number
  readonly isSaturated: boolean
}

export const unsaturated: Saturation = { smoothed: 0, isSaturated: false }

export function saturationAfter(before: Saturation, load: number): Saturation {
  const smoothed = before.smoothed + smoothing * (load - before.smoothed)
  return { smoothed, isSaturated: before.isSaturated ? smoothed >= relievedBelow : smoothed > saturatedAbove }
}

/** Whether a resource is used up and sends wait. */
export function isAtCeiling(row: LoadRow | undefined): boolean {
  return row !== undefined && utilisationOf(row) >= 0.98 && row.axes.sends > 0
}
