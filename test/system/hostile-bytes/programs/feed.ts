/**
 * Feeds the decoders of one file, in a process that may hang or crash in place of the test's. Needs `node --expose-gc`.
 *
 * Arguments: the task, the file, and for `mutations` the seed and their number. Standard error names each decoder before it is fed.
 */
import { Session } from 'node:inspector/promises'
import { nextLoopIteration } from '../../../../src/base/runtime.js'
import type { Decoder, Tally } from '../fuzz.js'
import { attempt, fuzz, usedBytes } from '../fuzz.js'

interface Cost {
  readonly cpuMs: number
  /** Memory that the decoded value holds. */
  readonly keptBytes: number
}

export interface Results {
  readonly mutations: Tally & { readonly name: string }
  readonly growth: { readonly name: string; readonly small: Cost; readonly large: Cost }
  /** A function that the samples have called, as `format/key decodeKey`. */
  readonly calls: string
}

const [task, file, seed, mutations] = process.argv.slice(2)

async function* decoders(): AsyncGenerator<Decoder> {
  for (const decoder of (await import(`../${file}.js`)).decoders) {
    console.error(`feeding ${decoder.name}`)
    yield decoder
  }
}

async function liveBytes(): Promise<number> {
  await nextLoopIteration()
  // V8 keeps the text of the last match.
  'x'.match(/x/)
  // The second collection waits for the buffers that the first one has freed.
  globalThis.gc?.()
  globalThis.gc?.()
  return usedBytes()
}

async function costOf(decoder: Decoder, bytes: Buffer): Promise<Cost> {
  const before = await liveBytes()
  const kept: unknown[] = []
  let cpuMs = Number.POSITIVE_INFINITY
  while (kept.length < 3) {
    const start = process.cpuUsage()
    kept.push(await attempt(decoder, bytes))
    const { user, system } = process.cpuUsage(start)
    cpuMs = Math.min(cpuMs, (user + system) / 1_000)
  }
  return { cpuMs, keptBytes: Math.max(0, (await liveBytes()) - before) / kept.splice(0).length }
}

const tasks: { readonly [Task in keyof Results]: () => AsyncGenerator<Results[Task]> } = {
  async *mutations() {
    for await (const decoder of decoders()) {
      yield { name: decoder.name, ...(await fuzz(decoder, Number(seed), Number(mutations))) }
    }
  },
  async *growth() {
    for await (const decoder of decoders()) {
      for (const [shape, make] of Object.entries(decoder.shapes ?? {})) {
        // The large input comes first, so that the time of compiling does not flatter the ratio.
        const large = await costOf(decoder, make(1_000_000))
        yield { name: `${decoder.name}: ${shape}`, large, small: await costOf(decoder, make(100_000)) }
      }
    }
  },
  async *calls() {
    const session = new Session()
    session.connect()
    await session.post('Profiler.enable')
    await session.post('Profiler.startPreciseCoverage', { callCount: true })
    for await (const decoder of decoders()) await fuzz(decoder, 1, 0)
    for (const { url, functions } of (await session.post('Profiler.takePreciseCoverage')).result) {
      const [, path] = /\/build\/src\/(.*)\.js$/.exec(url) ?? []
      for (const { functionName, ranges } of functions) if (path && ranges[0]?.count) yield `${path} ${functionName}`
    }
  },
}

const results: unknown[] = []
for await (const result of tasks[task as keyof Results]()) results.push(result)
console.log(JSON.stringify({ event: 'fed', results }))
