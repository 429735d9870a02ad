/**
 * Runs subjects of a measure, each in a process of its own, and alternates their rounds.
 */
import { whenAborted } from '../../src/base/linked-signal.js'
import { Child } from '../../test/support/child.js'
import type { Bench, Measure } from './measure.js'
import { longestCommandMs } from './remote.js'
import type { Outcome } from './result.js'
import type { Command } from './subject.js'

/** A subject that takes part in a run. */
export interface Contestant {
  /** The name of its row. */
  readonly name: string
  /** Its place in `measure.subjects`. */
  readonly index: number
  readonly bench: Bench
}

interface Entry {
  readonly subject: string
  readonly child: Child | undefined
  readonly samples: number[]
  /** Set once the subject takes no further part. */
  excluded: { readonly missing: string } | { readonly failed: string } | undefined
}

const killAfterMs = 5_000

/**
 * Runs the measure's warm-up and `rounds` rounds of each contestant, and resolves with their outcomes in the same order. Each round begins with another subject, so that a
 * disturbance of the machine meets all of them. A subject that fails takes no further part. Rejects with the signal's reason when it aborts.
 * Afterwards no process of a subject is left.
 */
export async function runSubjects(
  measure: Measure,
  contestants: readonly Contestant[],
  rounds: number,
  signal: AbortSignal,
): Promise<readonly Outcome[]> {
  const entries: Entry[] = []
  const forAll = async <T>(all: readonly T[], step: (one: T) => Promise<unknown>): Promise<void> => {
    if (measure.isConcurrent) await Promise.all(all.map(step))
    else for (const one of all) await step(one)
  }
  try {
    await forAll(contestants, async ({ name, index, bench }) => {
      const missing = measure.subjects[index]?.missing?.(bench)
      const entry: Entry = {
        subject: name,
        child: missing === undefined ? start(measure, index) : undefined,
        samples: [],
        excluded: missing === undefined ? undefined : { missing },
      }
      entries.push(entry)
      await ask(entry, { do: 'open', bench }, signal)
    })
    const warmUpRounds = Math.floor((measure.warmUpRounds ?? 0) / (contestants[0]?.bench.shrink ?? 1))
    for (let round = 0; round < warmUpRounds + rounds; round++) {
      const first = round % entries.length
      await forAll([...entries.slice(first), ...entries.slice(0, first)], async (entry) => {
        const samples = await ask(entry, { do: 'round' }, signal)
        if (round >= warmUpRounds && Array.isArray(samples)) entry.samples.push(...samples)
      })
    }
    await Promise.all(entries.map((entry) => ask(entry, { do: 'close' }, signal)))
  } finally {
    await Promise.all(entries.map(({ child }) => end(child)))
  }
  return entries.map(({ subject, samples, excluded }) => {
    if (excluded !== undefined) return { subject, ...excluded }
    return samples.length === 0 ? { subject, failed: 'it gave no samples' } : { subject, samples }
  })
}

function start(measure: Measure, index: number): Child {
  return Child.start('tools/bench/subject.js', { arguments: [measure.name, `${index}`] })
}

/** Resolves with the subject's response. A failure excludes the subject and ends its process. */
async function ask(entry: Entry, command: Command, signal: AbortSignal): Promise<unknown> {
  signal.throwIfAborted()
  const { child } = entry
  if (child === undefined || entry.excluded !== undefined) return undefined
  const unlisten = whenAborted(signal, () => void end(child))
  try {
    const { failed, value } = await child.ask(command, longestCommandMs)
    if (typeof failed !== 'string') return value
    entry.excluded = { failed }
  } catch (error) {
    signal.throwIfAborted()
    entry.excluded = { failed: error instanceof Error ? error.message : String(error) }
  } finally {
    unlisten()
  }
  await end(child)
  return undefined
}

/** Ends the process of a subject, which then ends the programs that it started. */
async function end(child: Child | undefined): Promise<void> {
  if (child === undefined) return
  const timer = setTimeout(() => void child.kill(), killAfterMs)
  await child.kill('SIGTERM')
  clearTimeout(timer)
}
