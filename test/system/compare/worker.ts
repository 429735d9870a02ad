/** A thread that runs draws on both builds. Its parent can end it, even in a loop that never yields. */
import { parentPort, workerData } from 'node:worker_threads'
import { loadBuild } from './builds.js'
import type { Draw } from './draw.js'
import { run, type Seeds } from './run.js'

export interface Order {
  /** An index into the folders of `workerData`. */
  readonly build: number
  readonly draw: Draw
  readonly seeds: Seeds
  readonly tellsStory: boolean
}

const builds = await Promise.all((workerData as string[]).map(loadBuild))
let [story, unhandled] = [[] as string[], 0]
process.on('unhandledRejection', (error) => {
  unhandled += 1
  story.push(`Nothing has handled ${Object(error).stack}`)
})

async function obey({ build, draw, seeds, tellsStory }: Order): Promise<void> {
  ;[story, unhandled] = [[], 0]
  // An outage makes thousands of errors, and only a story shows their stacks.
  Error.stackTraceLimit = tellsStory ? 10 : 0
  const chosen = builds[build]
  if (chosen === undefined) throw new Error(`There is no build ${build}`)
  const measures = await run(chosen, draw, seeds, tellsStory ? (line) => story.push(line) : undefined)
  parentPort?.postMessage({ measures: { ...measures, errors: measures.errors + unhandled }, story })
}

parentPort?.on('message', (order: Order) => {
  obey(order).catch((error) => parentPort?.postMessage({ failure: `the run has thrown ${Object(error).stack}` }))
})
