/** The first calls of a fresh client, on young topics and on topics that `aged-topics.ts` has made a week old. */
import { type AgingBroker, changeSettings, startAgingBroker } from '../../test/system/age/aged-topics.js'
import {
  agedCount,
  busyMember,
  type Caller,
  firstMessage,
  foundService,
  joinAndUpdate,
  note,
  type Service,
  standingMember,
  starts,
  type Timer,
  topicsOf,
  trafficOf,
} from '../../test/system/age/starts.js'
import { runTransactions } from './cluster.js'
import { defaultPartitions } from './durable/accounts.js'
import { cpuUs } from './durable/callers.js'
import { type Bench, loadFleet, loadLibrary, type Measure, type Subject, type WarmCluster } from './measure.js'

const calls = { ...starts, joinAndUpdate }
type Start = keyof typeof calls

/** In markers a second. 0 stands for young topics. */
const rates = [0, 100, 1_000]
const agedRates = rates.filter((rate) => rate > 0)
const serviceAt = (rate: number): Service => ({ topic: `age-${rate}`, statePartitions: 16 })
const partitionedAt = (rate: number): Service => ({
  ...serviceAt(rate),
  statePartitions: defaultPartitions('partition'),
  isByPartition: true,
})

async function callerOf({ library, brokers }: Bench, service: Service): Promise<Caller> {
  const [{ CoordinationClient }, { Fleet }] = [await loadLibrary(library), await loadFleet(library)]
  return { CoordinationClient, Fleet, brokers, service }
}

/** A broker with these services, which `age` then ages. */
async function brokerWith(
  bench: Bench,
  services: readonly Service[],
  age: (broker: AgingBroker) => Promise<unknown>,
  signal: AbortSignal,
): Promise<WarmCluster> {
  const broker = await startAgingBroker({ hasJvmDefaults: true, signal })
  try {
    const { brokers } = broker
    for (const service of services) await foundService(await callerOf({ ...bench, brokers }, service))
    await age(broker)
    await runTransactions(brokers, 1_000, signal)
    return broker
  } catch (error) {
    await broker[Symbol.asyncDispose]()
    throw error
  }
}

/** At a lower rate the tail of a state topic would lack some entities. */
const shrunkRate = ({ shrink = 1 }: Bench, rate: number): number => Math.max(10, rate / shrink)

function agedCluster(bench: Bench, signal: AbortSignal): Promise<WarmCluster> {
  const traffic = agedRates.flatMap((rate) => trafficOf(serviceAt(rate), shrunkRate(bench, rate)))
  return brokerWith(bench, rates.map(serviceAt), (broker) => broker.age(traffic), signal)
}

/** The fleets of both ways share their coordination topic and the partition of their log. */
function clusterOfBothWays(bench: Bench, signal: AbortSignal): Promise<WarmCluster> {
  const traffic = agedRates.flatMap((rate) => {
    const [byEntity, byPartition, markers] = [serviceAt(rate), partitionedAt(rate), shrunkRate(bench, rate)]
    return [
      ...trafficOf(byEntity, markers).filter(({ topic }) => topic !== topicsOf(byEntity).notes),
      ...trafficOf(byPartition, markers).filter(({ topic }) => topic === topicsOf(byPartition).state),
    ]
  })
  const services = [...rates.map(serviceAt), ...rates.map(partitionedAt)]
  return brokerWith(bench, services, (broker) => broker.age(traffic), signal)
}

/** Makes the call with a fresh client, and resolves with how far `clock` went meanwhile. Rejects if its result is wrong. */
async function spentOn(start: Start, caller: Caller, isAged: boolean, clock: () => number): Promise<number> {
  let spent = Number.NaN
  const timed: Timer = async (call) => {
    const before = clock()
    const result = await call()
    spent = clock() - before
    return result
  }
  const result = await calls[start](caller, timed)
  const hasRisen = Array.isArray(result) && result.every((count) => count > (isAged ? agedCount : 1))
  const isRight: Record<Start, boolean> = {
    acquire: typeof result === 'bigint',
    describe: result === (isAged ? busyMember : undefined),
    join: result === true,
    lastNote: result === note,
    firstBatch: result === firstMessage,
    update: hasRisen,
    joinAndUpdate: hasRisen,
  }
  if (!isRight[start]) throw new Error(`${start} gave the wrong result ${result}`)
  return spent
}

function startAt(start: Start, rate: number, subject = 'mandate', serviceOf = serviceAt): Subject {
  return {
    name: rate === 0 ? `${subject}, young` : `${subject}, a week of ${rate.toLocaleString('en')} markers a second`,
    usesLibrary: true,
    async open(bench) {
      const now = (): number => performance.now()
      // The process warms up on young topics only, because a real start meets its first marker with cold code.
      await spentOn(start, await callerOf(bench, serviceOf(0)), false, now)
      const caller = await callerOf(bench, serviceOf(rate))
      const other = start === 'join' ? await standingMember(caller) : undefined
      return {
        round: async () => [await spentOn(start, caller, rate > 0, now)],
        close: async () => await other?.close(),
      }
    },
  }
}

function startMeasure(start: Start, name: string, title: string): Measure {
  const subjects = rates.map((rate) => startAt(start, rate))
  const common = { unit: 'ms', better: 'lower', rounds: 5, showsDifference: true, ownCluster: agedCluster } as const
  return { ...common, name, ...(name !== 'age' && { partOf: 'age' }), title, subjects }
}

/** The start that reads each kind of topic. */
const startOn = { coordination: 'describe', fleet: 'join', notes: 'lastNote', state: 'update' } as const
const topicKinds = ['coordination', 'fleet', 'notes', 'state'] as const

/** Topic settings to compare. */
interface Variant {
  readonly name: string
  readonly markersPerSecond: number
  readonly settings: Readonly<Record<string, string>>
}

// The cost grows in step with the rate, and a day of 100 markers a second would be 2.7 GB for the four topics.
const retentions = [1, 6, 24].map((hours) => ({
  name: `${hours} h`,
  markersPerSecond: 10,
  settings: { 'delete.retention.ms': `${hours * 3_600_000}` },
}))
const segments = [1, 10].map((minutes) => ({
  name: `${minutes} min`,
  markersPerSecond: 100,
  settings: { 'segment.ms': `${minutes * 60_000}` },
}))

const serviceWith = ({ name }: Variant): Service => ({
  topic: `age-${name.replace(' ', '')}`,
  statePartitions: 16,
  releasesEvery: 10,
})

function clusterWith(variants: readonly Variant[], bench: Bench, signal: AbortSignal): Promise<WarmCluster> {
  const age = async (broker: AgingBroker): Promise<void> => {
    for (const one of variants) {
      await changeSettings(broker.brokers, Object.values(topicsOf(serviceWith(one))), one.settings)
    }
    await broker.age(variants.flatMap((one) => trafficOf(serviceWith(one), shrunkRate(bench, one.markersPerSecond))))
  }
  return brokerWith(bench, [serviceAt(0), ...variants.map(serviceWith)], age, signal)
}

function cpuOfStart(kind: (typeof topicKinds)[number], variant: Variant): Subject {
  const start = startOn[kind]
  return {
    name: `mandate, ${kind} topic, ${variant.name}`,
    usesLibrary: true,
    async open(bench) {
      await spentOn(start, await callerOf(bench, serviceAt(0)), false, cpuUs)
      const caller = await callerOf(bench, serviceWith(variant))
      const other = start === 'join' ? await standingMember(caller) : undefined
      return {
        round: async () => [(await spentOn(start, caller, true, cpuUs)) / 1_000],
        close: async () => await other?.close(),
      }
    },
  }
}

function settingsMeasure(name: string, setting: string, variants: readonly Variant[]): Measure {
  return {
    name,
    title: `CPU time of a start by \`${setting}\`, after a week of ${variants[0]?.markersPerSecond} markers a second`,
    unit: 'ms',
    better: 'lower',
    rounds: 3,
    ownCluster: (bench, signal) => clusterWith(variants, bench, signal),
    subjects: topicKinds.flatMap((kind) => variants.map((variant) => cpuOfStart(kind, variant))),
  }
}

export const ageMeasures: readonly Measure[] = [
  startMeasure('update', 'age', 'First `update` of 64 entities by a new member'),
  startMeasure('join', 'age-join', '`join` of a fresh client, as the second member'),
  startMeasure('acquire', 'age-acquire', '`acquire` of a fresh client'),
  startMeasure('describe', 'age-describe', '`describe` of a fresh client'),
  startMeasure('lastNote', 'age-note', 'First `lastNote` of a leader'),
  startMeasure('firstBatch', 'age-batch', "First batch of a leader's new group"),
  {
    name: 'age-start',
    title: 'From `join` of a sole member until its first `update` of 64 entities',
    unit: 'ms',
    better: 'lower',
    rounds: 3,
    showsDifference: true,
    ownCluster: clusterOfBothWays,
    subjects: [
      ...rates.map((rate) => startAt('joinAndUpdate', rate, 'mandate, by partition', partitionedAt)),
      ...rates.map((rate) => startAt('joinAndUpdate', rate, 'mandate, by entity')),
    ],
  },
  settingsMeasure('age-retention', 'delete.retention.ms', retentions),
  settingsMeasure('age-segments', 'segment.ms', segments),
]
