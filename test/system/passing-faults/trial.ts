/** Runs one part through one fault, and finds out how it ends. */
import { expect } from 'vitest'
import { isCoordinationError } from '../../../src/base/errors.js'
import type { CoordinationClient } from '../../../src/index.js'
import { MemoryNetwork } from '../../../src/testing/memory-network.js'
import { warningsTo, withCause } from '../../support/logger.js'
import { clock, freshCluster, newClient, withDelays } from '../../support/memory.js'
import { type Fault, Outage } from './faults.js'
import { isDone, type Part, type Program } from './parts.js'

/** In a takeover, another process works first. It dies as the fault begins, and the fault outlasts its lease. */
export const courses = ['short', 'long', 'takeover'] as const
export type Course = (typeof courses)[number]

export type Outcome = 'works' | 'warns' | `rejects ${string}`

const leaseMs = 10_000
/** The short fault ends within a lease. The long one outlasts leases and transactions. */
const faultMs = { short: 6_000, long: 70_000, takeover: 30_000 }
const recoveryMs = 15_000
const workMs = leaseMs
const ignore = (): void => undefined

export async function outcomeOf(part: Part, fault: Fault, course: Course): Promise<Outcome> {
  freshCluster({ ...withDelays, brokers: 3, internalPartitions: 3 })
  const outage = new Outage(fault)
  const network = new MemoryNetwork()
  const start = (memberId: string, kafka = outage.link(), warnings: string[] = []): CoordinationClient => {
    const client = newClient({ kafka, memberId, leaseMs, partitions: 1, logger: warningsTo(warnings, withCause) })
    network.attach(client)
    return client
  }
  const open = (client: CoordinationClient): Promise<Program> =>
    clock.settle(Promise.resolve(part(client, () => start('other'))))

  const killFormer = course === 'takeover' ? await startFormer() : undefined
  let hits = 0
  const warnings: string[] = []
  const client = start(
    'tested',
    outage.link(() => (hits += 1)),
    warnings,
  )
  const program = await open(client)
  let call = running(program)
  await clock.advance(2_000)
  if (killFormer === undefined) await expectWork(program, 'before')
  expect(call.end).toBeUndefined()

  killFormer?.()
  outage.begin()
  await keepAsking(program, faultMs[course])
  outage.end()
  expect(hits, 'the responses that showed the fault').toBeGreaterThan(0)
  await clock.advance(recoveryMs)

  const { end } = call
  if (end === undefined && warnings.some((warning) => /stopped for good/.test(warning))) return 'warns'
  if (end !== undefined) {
    // The user's remedy is to call again, which needs no new client.
    call = running(program)
    await clock.advance(recoveryMs)
  }
  try {
    await expectWork(program, 'after')
    await clock.advance(leaseMs)
    await expectWork(program, 'later')
    expect(client.health().roles.filter(({ isHealthy }) => !isHealthy)).toEqual([])
    expect(program.health?.().problem).toBeUndefined()
    expect([client.health().isHealthy, program.health?.().isHealthy ?? true]).toEqual([true, true])
    expect(call.end).toBeUndefined()
  } catch (cause) {
    const facts = [`first call: ${end}`, `call: ${call.end}`, `health: ${program.health?.().problem}`]
    throw new Error([`It does not work again: ${cause}`, ...facts, ...new Set(warnings)].join('\n'), { cause })
  }
  return end ?? 'works'

  async function startFormer(): Promise<() => void> {
    const link = outage.link()
    const former = start('former', link)
    const its = await open(former)
    running(its)
    await clock.advance(2_000)
    await expectWork(its, 'before')
    return () => {
      link.cut()
      former.close({ timeoutMs: 0 }).catch(ignore)
    }
  }
}

/** A call that resolves has stopped in silence, so it gets an outcome that no cell has. */
function running(program: Program): { readonly end?: Outcome } {
  const call: { end?: Outcome } = {}
  void program.run?.().then(
    () => (call.end = 'rejects nothing, but resolves'),
    (error: unknown) => (call.end = `rejects ${isCoordinationError(error) ? error.code : error}`),
  )
  return call
}

/** Single calls may fail during the fault, which excuses nothing. */
async function keepAsking(program: Program, forMs: number): Promise<void> {
  const stepMs = Math.max(2_000, forMs / 5)
  for (let ms = 0; ms < forMs; ms += stepMs) {
    program.ask(`during ${ms}`)?.catch(ignore)
    await clock.advance(stepMs)
  }
}

async function expectWork(program: Program, tag: string): Promise<void> {
  let result: unknown = 'pending'
  void Promise.resolve(program.ask(tag)).then(
    () => (result = 'resolved'),
    (error: unknown) => (result = error),
  )
  for (let ms = 0; ms < workMs && (result === 'pending' || !isDone(program, tag)); ms += 250) await clock.advance(250)
  if (result instanceof Error) throw result
  expect(`${result}, ${isDone(program, tag) ? 'done' : 'not done'}`, `the work '${tag}'`).toBe('resolved, done')
}
