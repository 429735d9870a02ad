/** Decides when a member is saturated, which means that it has too much load. */
import { type LoadRow, utilisationOf } from '../../format/fleet/load.js'

/** The interval at which a member measures its load, publishes it, and plans moves. */
export const tickMs = 5_000
/** The wait of the oldest unsettled send is one measure of load. A wait of this length counts as full load (1). */
export const longestSendMs = 120_000
export const relievedBelow = 0.7
const saturatedAbove = 0.85
/** The newest sample's weight in the moving average of the load. An idle member saturates after 30 s of full load. */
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

/** Whether a member can take nothing more: a resource is fully used, and its sends are backing up. */
export function isAtCeiling(row: LoadRow | undefined): boolean {
  return row !== undefined && utilisationOf(row) >= 0.98 && row.axes.sends > 0
}
