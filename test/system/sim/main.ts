/**
 * `npm run test:sim`: seeds from `SEED` on (default 1), `RUNS` of them (default 1000), until one fails. `WORLD=fleet` simulates services
 * that use a `Fleet`, in place of members that lead roles, and `WORLD=durable` such services with `update`.
 * `WORLD=partition` gives those `placement: 'partition'`, and `WORLD=messages` also messages and timers.
 * `WORLD=lifecycle` has named timers, `turn.forget` and members of different shapes.
 * `WORLD=calls` calls the methods and reads of a definition over a faulty network.
 * `WORLD=retries` has retry policies, and members with and without a migration's `down`.
 * `WORLD=outage` crashes a broker under a lease of 2 s.
 * `WORLD=operator` triggers, pauses and resumes a job.
 *
 * A failing seed prints the one command that replays it; with one run the story is printed, line by line. `KEEP_GOING=1` goes on after a
 * failure. From 250 seeds on, a fault or a state that came too rarely fails the run.
 */
import { Counts } from './counts.js'
import { runFleetSeed } from './fleet/seed.js'
import {
  minimumsOfCalls,
  minimumsOfDurable,
  minimumsOfFleets,
  minimumsOfLifecycles,
  minimumsOfMessages,
  minimumsOfOperators,
  minimumsOfOutages,
  minimumsOfPartitions,
  minimumsOfRetries,
  minimumsOfRoles,
  shortfalls,
} from './minimums.js'
import { runOperatorSeed } from './operator/seed.js'
import { runOutageSeed } from './outage/seed.js'
import { runSeed } from './seed.js'
import type { SimulatedWorld } from './worlds.js'

const first = Number(process.env.SEED ?? 1)
const runs = Number(process.env.RUNS ?? (process.env.SEED === undefined ? 1_000 : 1))

const worlds = {
  roles: { run: runSeed, minimums: minimumsOfRoles },
  fleet: { run: (seed: number) => runFleetSeed(seed), minimums: minimumsOfFleets },
  durable: { run: (seed: number) => runFleetSeed(seed, 'durable'), minimums: minimumsOfDurable },
  partition: { run: (seed: number) => runFleetSeed(seed, 'partition'), minimums: minimumsOfPartitions },
  messages: { run: (seed: number) => runFleetSeed(seed, 'messages'), minimums: minimumsOfMessages },
  lifecycle: { run: (seed: number) => runFleetSeed(seed, 'lifecycle'), minimums: minimumsOfLifecycles },
  calls: { run: (seed: number) => runFleetSeed(seed, 'calls'), minimums: minimumsOfCalls },
  retries: { run: (seed: number) => runFleetSeed(seed, 'retries'), minimums: minimumsOfRetries },
  outage: { run: runOutageSeed, minimums: minimumsOfOutages },
  operator: { run: runOperatorSeed, minimums: minimumsOfOperators },
} satisfies Record<SimulatedWorld, unknown>
const world = process.env.WORLD ?? 'roles'
if (!Object.hasOwn(worlds, world)) throw new Error(`WORLD is '${world}', wanted one of ${Object.keys(worlds)}`)
const { run, minimums } = worlds[world as SimulatedWorld]

let unhandled: unknown
process.on('unhandledRejection', (error) => {
  unhandled = error
})

/** In fewer, what comes at random may well be missing. */
const fewestToCount = 250
const counts = new Counts()
const startedAt = performance.now()
let failed = 0
// Before the first seed, so that a run that crashes or hangs can be repeated too.
if (runs > 1) console.log(`WORLD=${world} SEED=${first} RUNS=${runs} npm run test:sim`)
for (let seed = first; seed < first + runs; seed += 1) {
  const verdict = await run(seed)
  counts.add(verdict.counts)
  if (runs === 1) console.log(verdict.story.join('\n'))
  const violations = unhandled === undefined ? verdict.violations : [...verdict.violations, `unhandled: ${unhandled}`]
  if (violations.length > 0) {
    failed += 1
    console.log(
      `seed ${seed} fails:\n  ${violations.join('\n  ')}\nreplay: ${world === 'roles' ? '' : `WORLD=${world} `}SEED=${seed} npm run test:sim`,
    )
    if (process.env.KEEP_GOING === undefined) break
  }
  unhandled = undefined
}
const rare = runs >= fewestToCount && failed === 0 ? shortfalls(counts, runs, minimums, first) : []
for (const shortfall of rare) console.log(`too rare: ${shortfall}`)
console.log(`${runs} seed(s), ${failed} failed, ${((performance.now() - startedAt) / 1_000).toFixed(1)} s`)
if (runs > 1) for (const [what, times] of counts.entries) console.log(`${String(times).padStart(8)}  ${what}`)
process.exitCode = failed > 0 || rare.length > 0 ? 1 : 0
