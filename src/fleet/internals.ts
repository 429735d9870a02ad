/** The parts of a fleet that `mandate/entities` borrows. The package does not export this file. */
import type { FleetSettings } from './options.js'
import type { Participation } from './participation.js'
import type { Router } from './routing/router.js'

export interface FleetInternals {
  readonly settings: FleetSettings<unknown>
  readonly participation: Participation<unknown>
  readonly router: Router
}

const lent = new WeakMap<object, FleetInternals>()

/** Called once, by the constructor of the fleet. */
export function lendFleet(fleet: object, internals: FleetInternals): void {
  lent.set(fleet, internals)
}

export function internalsOfFleet(fleet: object): FleetInternals {
  const internals = lent.get(fleet)
  if (internals === undefined) throw new Error('The object is not a Fleet; pass one made by this copy of the package')
  return internals
}
