/** Work whose result the subjects of one run share, although each has a process of its own. */
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Bench } from './measure.js'

const fileOf = ({ shared }: Bench, name: string): string =>
  join(shared, `${createHash('sha256').update(name).digest('hex')}.json`)

export const wasDone = (bench: Bench, name: string): boolean => existsSync(fileOf(bench, name))

/** Only the first caller with this `name` does the work. All get its result, which must survive JSON, or its failure. */
export async function oncePerRun<T>(bench: Bench, name: string, work: () => Promise<T>): Promise<T> {
  const file = fileOf(bench, name)
  if (!existsSync(file)) {
    const outcome = await work().then(
      (value) => ({ value }),
      (error: unknown) => ({ failed: error instanceof Error ? error.message : String(error) }),
    )
    writeFileSync(file, JSON.stringify(outcome))
  }
  const outcome: { readonly value: T } | { readonly failed: string } = JSON.parse(readFileSync(file, 'utf8'))
  if ('failed' in outcome) throw new Error(outcome.failed)
  return outcome.value
}

/**
 * Rounds that subjects share: the first subject that reaches a round does its work, and the others get that result.
 * Each build and each series has rounds of its own.
 */
export function sharedRounds<T>(bench: Bench, name: string, work: () => Promise<T>): () => Promise<T> {
  let rounds = 0
  return () => oncePerRun(bench, `${name} ${bench.library} ${bench.series} ${rounds++}`, work)
}
