/** `npm run compare`: runs drawn programs on two builds, and fails if a user is worse off on the newer. */
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { Worker } from 'node:worker_threads'
import { projectPath, projectRoot } from '../../support/project-root.js'
import { lastRelease, olderPackage } from '../interop/older-build.js'
import { type Draw, drawOf, filterTextOf, luckOf, parseFilter } from './draw.js'
import { intended } from './intended.js'
import { brokenPromise, isBetween, type Measure, type Measures, worseMeasures } from './judge.js'
import type { Order } from './worker.js'

/** A measure must be worse in each of these pairs of runs. With three, one draw in 500 was worse by chance. */
const pairs = 5
/** Only a run that spins takes so long, because virtual time and requests have their own limits. */
const realLimitMs = 300_000

// The errors of this thread are about its flags, so a stack would only hide their text.
process.on('uncaughtException', (error) => {
  console.error(error.message)
  process.exit(2)
})

const { values: flags } = parseArgs({
  options: {
    older: { type: 'string', default: lastRelease.commit },
    newer: { type: 'string' },
    draws: { type: 'string', default: '200' },
    seed: { type: 'string', default: String(Math.floor(Math.random() * 1e9)) },
    only: { type: 'string', default: '' },
    threads: { type: 'string', default: String(availableParallelism()) },
    story: { type: 'boolean', default: false },
  },
})

function countOf(flag: 'draws' | 'seed' | 'threads'): number {
  if (/^[1-9]\d{0,8}$/.test(flags[flag])) return Number(flags[flag])
  throw new Error(`--${flag} is '${flags[flag]}'; give a whole number from 1 to 999999999`)
}

/** The working tree, unless a revision is given. */
async function buildOf(revision: string | undefined) {
  const words = ['-c', 'safe.directory=*', 'rev-parse', '--verify', '--quiet', `${revision}^{commit}`]
  const commit = revision && spawnSync('git', words, { cwd: projectRoot, encoding: 'utf8' }).stdout.trim()
  if (commit === '')
    throw new Error(`'${revision}' is no commit of this clone; in a shallow one, run: git fetch --unshallow`)
  const folder = commit ? join(await olderPackage({ ...lastRelease, commit }), 'dist') : projectPath('build', 'src')
  const { packageVersion }: typeof import('../../../src/version.js') = await import(
    pathToFileURL(join(folder, 'version.js')).href
  )
  return { folder, version: packageVersion, commit: commit?.slice(0, 8) }
}

const [firstSeed, draws, threads, filter] = [
  countOf('seed'),
  countOf('draws'),
  countOf('threads'),
  parseFilter(flags.only),
]
const [older, newer] = [await buildOf(flags.older), await buildOf(flags.newer)]
// A difference that the older commit lists already must not excuse a later change.
const listed = spawnSync('git', ['-c', 'safe.directory=*', 'show', `${older.commit}:test/system/compare/intended.ts`], {
  cwd: projectRoot,
  encoding: 'utf8',
}).stdout
const excuses = intended.filter(
  ({ release, reason }) => isBetween(release, older.version, newer.version) && !listed.includes(reason),
)
const replay = `npm run compare -- --older ${older.commit}${newer.commit ? ` --newer ${newer.commit}` : ''}`
const sides = ['older', 'newer'] as const

type Reply = { readonly measures: Measures; readonly story: readonly string[] } | { readonly failure: string }

class Thread {
  /** Undefined until the next run, after a thread has failed. */
  #worker: Worker | undefined

  async run(order: Order): Promise<Reply> {
    const options = { workerData: [older.folder, newer.folder], resourceLimits: { maxYoungGenerationSizeMb: 96 } }
    this.#worker ??= new Worker(new URL('worker.js', import.meta.url), options)
    this.#worker.postMessage(order)
    try {
      return (await once(this.#worker, 'message', { signal: AbortSignal.timeout(realLimitMs) }))[0]
    } catch (error) {
      await this.close()
      return { failure: `the run has crashed or hangs: ${Object(error).cause ?? Object(error).stack}` }
    }
  }

  async close(): Promise<void> {
    await this.#worker?.terminate()
    this.#worker = undefined
  }
}

/** What is wrong with a draw, in lines. */
async function faultsOf(draw: Draw, thread: Thread): Promise<string[]> {
  const seen: Measures[][] = []
  let worse: Measure[] | undefined
  while (seen.length < pairs && worse?.length !== 0) {
    const seedOf = (subject: string) => 2 ** 32 * luckOf(draw.seed, `${subject} ${seen.length}`)
    const pair: Measures[] = []
    for (const [build, side] of sides.entries()) {
      const seeds = { luck: seedOf('luck'), noise: seedOf(side) }
      const reply = await thread.run({ build, draw, seeds, tellsStory: flags.story })
      if ('failure' in reply) return [`On the ${side} build, ${reply.failure}`]
      if (flags.story) console.log(`\nThe ${side} build:\n${reply.story.join('\n')}\n${JSON.stringify(reply.measures)}`)
      const broken = brokenPromise(draw, reply.measures)
      if (broken !== undefined) return [`On the ${side} build, ${broken}`]
      pair.push(reply.measures)
    }
    const now = worseMeasures(draw, ...(pair as [Measures, Measures]), excuses)
    worse = (worse ?? now).filter((measure) => now.includes(measure))
    seen.push(pair)
  }
  const figures = (measure: Measure, side: number) => seen.map((pair) => Number(pair[side]?.[measure].toFixed(2)))
  return (worse ?? []).map(
    (measure) => `${measure}: ${figures(measure, 0).join(' ')} -> ${figures(measure, 1).join(' ')}`,
  )
}

console.log(
  `Comparing ${draws} draws from seed ${firstSeed}: ${older.commit} against ${newer.commit ?? 'the working tree'}`,
)
let [begun, failed] = [0, 0]
await Promise.all(
  Array.from({ length: threads }, async () => {
    const thread = new Thread()
    while (begun < draws) {
      const draw = drawOf(firstSeed + begun++, filter)
      const faults = await faultsOf(draw, thread)
      if (faults.length === 0) continue
      failed += 1
      const command = `${replay} --draws 1 --story --seed ${draw.seed} --only ${filterTextOf(draw)}`
      console.log([`\nSeed ${draw.seed} fails:`, ...faults, command].join('\n  '))
    }
    await thread.close()
  }),
)
console.log(`\n${draws - failed} passed, ${failed} failed`)
process.exitCode = failed > 0 ? 1 : 0
