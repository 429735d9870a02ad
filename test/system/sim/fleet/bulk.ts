/** Tells the two paths of a receipt apart, which a user cannot. */
import type { FleetWorld } from './world.js'

/** Call it within `receive`. */
export function countPath({ setting, counts }: FleetWorld): void {
  if (setting.isSynchronous !== true) return
  counts.note(new Error().stack?.includes('BulkEntity') ? 'receive: in bulk' : 'receive: in a mailbox beside bulk')
}
