/** The worlds of the simulation. The nightly workflow loads this file without a build, so it imports nothing. */

/** How many seeds of each world the short and the long form of the tests run. */
export const seedsOfWorlds = {
  messages: [40, 1_000],
  partition: [50, 1_500],
  calls: [30, 1_500],
  lifecycle: [40, 3_000],
  retries: [20, 1_500],
  roles: [1_000, 10_000],
  durable: [50, 3_000],
  fleet: [50, 3_000],
  outage: [50, 3_000],
  operator: [35, 2_000],
} as const

export type SimulatedWorld = keyof typeof seedsOfWorlds

export const worlds = Object.keys(seedsOfWorlds) as readonly SimulatedWorld[]
