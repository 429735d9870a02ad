/** Work whose result the subjects of one run share, although each has a process of its own. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Bench } from './measure.js'

/** Only the first caller with this `name` does the work. Its result must survive JSON. */
export async function oncePerRun<T>({ shared }: Bench, name: string, work: () => Promise<T>): Promise<T> {
  const file = join(shared, `${encodeURIComponent(name)}.json`)
  if (!existsSync(file)) writeFileSync(file, JSON.stringify(await work()))
  return JSON.parse(readFileSync(file, 'utf8'))
}
