/**
 * Measures the CPU time of a process that leads many idle roles, and the latency of a write beside them.
 *
 * Each round wins its roles anew and gives them up, because a subject must be idle between its rounds.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { kafkaAt } from '../../test/support/kafkajs.js'
import { percentile } from '../../test/support/percentile.js'
import { type Bench, loadLibrary, type Measure, type Subject } from './measure.js'
import { sharedRounds } from './once-per-run.js'
import { compactedTopic, placeOn } from './place.js'
import { atIntervals, cpuMsOf } from './scale.js'

export interface Leading {
  readonly roles: number
  readonly leaseMs: number
}

interface Figures {
  readonly cpuPercent: number
  readonly writeP99Ms: number
}

/** A whole number of intervals with both leases, so each role is renewed equally often. */
const spanMs = 10_000
const settleMs = 2_000
const writes = 500
const warmUpWrites = 100
const shortLeases: Leading = { roles: 200, leaseMs: 6_000 }
const defaultLeases: Leading = { roles: 1_000, leaseMs: 30_000 }

export async function lead(bench: Bench, { roles, leaseMs }: Leading): Promise<Figures> {
  const { CoordinationClient } = await loadLibrary(bench.library)
  const place = await placeOn(bench.brokers)
  const client = new CoordinationClient({
    kafka: kafkaAt(bench.brokers),
    topic: await compactedTopic(bench.brokers),
    leaseMs,
  })
  try {
    const writer = await client.acquire(place.transactionalId)
    const write = (): Promise<unknown> => writer.send({ topic: place.topic, messages: [{ value: 'v'.repeat(200) }] })
    for (let done = 0; done < warmUpWrites; done++) await write()
    const led = await Promise.all(
      Array.from({ length: roles }, (_, index) => client.acquire(`${place.transactionalId}-${index}`)),
    )
    await delay(settleMs)
    const cpuPercent = (100 * (await cpuMsOf(() => delay(spanMs)))) / spanMs
    // The writes keep their schedule. If each waited for the last, a long delay would count only once.
    const times: number[] = []
    await atIntervals(Array.from({ length: writes }), spanMs / writes, async () => {
      const startedAt = performance.now()
      await write()
      times.push(performance.now() - startedAt)
    })
    const lost = led.filter(({ signal }) => signal.aborted).length
    if (lost > 0) throw new Error(`${lost} of ${roles} terms ended`)
    return { cpuPercent, writeP99Ms: percentile(times, 0.99) }
  } finally {
    await client.close()
  }
}

function leading(setup: Leading, figure: keyof Figures): Subject {
  return {
    name: 'mandate',
    usesLibrary: true,
    async open(bench) {
      const next = sharedRounds(bench, `leading ${setup.roles}`, () => lead(bench, setup))
      return { round: async () => [(await next())[figure]], close: async () => undefined }
    },
  }
}

const lower = { better: 'lower', warmUpRounds: 1, rounds: 5 } as const

export const leadingMeasures: readonly Measure[] = [
  {
    ...lower,
    name: 'leading-200',
    title: 'CPU time of leading 200 roles, leases of 6 s',
    unit: '% of a core',
    subjects: [leading(shortLeases, 'cpuPercent')],
  },
  {
    ...lower,
    name: 'leading-200-write',
    partOf: 'leading-200',
    title: 'p99 of one fenced write every 20 ms beside those roles',
    unit: 'ms',
    subjects: [leading(shortLeases, 'writeP99Ms')],
  },
  {
    ...lower,
    name: 'leading-1000',
    title: 'CPU time of leading 1,000 roles, leases of 30 s',
    unit: '% of a core',
    subjects: [leading(defaultLeases, 'cpuPercent')],
  },
  {
    ...lower,
    name: 'leading-1000-write',
    partOf: 'leading-1000',
    title: 'p99 of one fenced write every 20 ms beside those roles',
    unit: 'ms',
    subjects: [leading(defaultLeases, 'writeP99Ms')],
  },
]
