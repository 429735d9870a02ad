/** Deposits over HTTP to any of three pods, which forward them to the owner, during a rolling deploy. */
import { cpus } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { rolloutOf } from '../../../test/project/examples/kubernetes/manifests.js'
import { defaultStage, shrunk, shrunkAccounts, sumOf } from '../durable/accounts.js'
import type { Stored } from '../durable/stored.js'
import { byPartition, million, storedFleet } from '../idle/fleets.js'
import { indexAll } from '../idle/indexing.js'
import type { Bench, Measure, Subject } from '../measure.js'
import { sharedRounds } from '../once-per-run.js'
import { missingJava } from '../writes.js'
import { Service } from './service.js'

const { replicas } = rolloutOf('fleet')
/** On two cores it leaves a third of the CPU idle. */
const deployRate = 100
/** At this rate a pod needs about 30 s to read its third of a million entities, which is 225 MB. */
const slowMegabits = 60
const slowRow = `mandate, a million entities, ${slowMegabits} Mbit/s from Kafka to each pod`

async function unstored(bench: Bench, accounts: number): Promise<Stored> {
  return { stage: await defaultStage(bench, 'partition'), accounts: shrunkAccounts(bench, accounts) }
}

type Deploy = Readonly<Record<'slowest' | 'failed' | 'idle', number>>

interface Variant {
  readonly megabits?: number
  readonly stopMs?: number
}

function machineTimes(): { readonly idle: number; readonly all: number } {
  const times = cpus().map((cpu) => cpu.times)
  return { idle: sumOf(times.map(({ idle }) => idle)), all: sumOf(times.flatMap((ms) => Object.values(ms))) }
}

async function deploy(stored: Stored, bench: Bench, { megabits, stopMs }: Variant): Promise<Deploy> {
  const service = await Service.start(stored, bench, stopMs)
  if (megabits !== undefined) await service.limit(megabits)
  // Members that are replaced have usually run for long.
  await service.requestDuring(deployRate, delay(shrunk(bench, 5_000)))
  const before = machineTimes()
  const all = await service.requestDuring(deployRate, service.deploy('v2'))
  const after = machineTimes()
  await service.close()
  return {
    slowest: all.reduce((slowest, { ms }) => Math.max(slowest, ms), 0),
    failed: all.filter(({ hasFailed }) => hasFailed).length,
    idle: (100 * (after.idle - before.idle)) / (after.all - before.all),
  }
}

function deployRows(figure: keyof Deploy): readonly Subject[] {
  const row = (name: string, storedOn: (bench: Bench) => Promise<Stored>, variant: Variant = {}): Subject => ({
    name,
    async open(bench) {
      const next = sharedRounds(bench, `http-deploy ${name}`, async () => deploy(await storedOn(bench), bench, variant))
      return { round: async () => [(await next())[figure]], close: async () => {} }
    },
  })
  const stored = (name: string, variant?: Variant): Subject => ({
    ...row(name, (bench) => storedFleet(bench, byPartition), variant),
    missing: missingJava,
  })
  return [
    row('mandate, nothing stored before', (bench) => unstored(bench, million)),
    stored('mandate, a million entities'),
    stored(slowRow, { megabits: slowMegabits }),
    stored(`${slowRow}, STOP_MS of 20 s`, { megabits: slowMegabits, stopMs: 20_000 }),
  ]
}

const slowRead: Subject = {
  name: slowRow,
  missing: missingJava,
  async open(bench) {
    const stored = await storedFleet(bench, byPartition)
    return { round: async () => [(await indexAll(stored, slowMegabits)) / replicas], close: async () => {} }
  },
}

export const httpMeasures: readonly Measure[] = [
  {
    name: 'http-deploy',
    title:
      'The slowest request over HTTP, with its retry, in a rolling deploy of the Kubernetes example at 100 requests a second',
    unit: 'ms',
    better: 'lower',
    rounds: 1,
    subjects: deployRows('slowest'),
  },
  {
    name: 'http-deploy-failed',
    partOf: 'http-deploy',
    title: 'The requests of http-deploy that failed after one retry',
    unit: 'requests',
    better: 'lower',
    rounds: 1,
    subjects: deployRows('failed'),
  },
  {
    name: 'http-deploy-idle',
    partOf: 'http-deploy',
    title: "The share of the machine's CPU that was idle during http-deploy",
    unit: '%',
    better: 'higher',
    rounds: 1,
    subjects: deployRows('idle'),
  },
  {
    name: 'http-deploy-read',
    partOf: 'http-deploy',
    title: 'The time in which a pod of http-deploy reads its share: a third of what a sole member needs for all',
    unit: 'ms',
    better: 'lower',
    rounds: 1,
    subjects: [slowRead],
  },
]
