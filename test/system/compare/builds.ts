/** Loads a build from its compiled modules. Each build brings its own cluster in memory, whose seam is internal. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

export interface Build {
  readonly mandate: typeof import('../../../src/index.js')
  readonly fleet: typeof import('../../../src/fleet/index.js')
  readonly entities: typeof import('../../../src/entities/index.js')
  readonly testing: typeof import('../../../src/testing/index.js')
  /** The two internal modules are for the world, and no program uses them. */
  readonly kafkaNetwork: typeof import('../../../src/testing/memory/connection.js')
  readonly callNetwork: typeof import('../../../src/testing/memory-network.js')
}

export async function loadBuild(folder: string): Promise<Build> {
  const load = (path: string) => import(pathToFileURL(join(folder, path)).href)
  return {
    mandate: await load('index.js'),
    fleet: await load('fleet/index.js'),
    entities: await load('entities/index.js'),
    testing: await load('testing/index.js'),
    kafkaNetwork: await load('testing/memory/connection.js'),
    callNetwork: await load('testing/memory-network.js'),
  }
}
