/**
 * Today's golden vectors include each vector that the first release of a format published. The library is checked
 * against today's vectors in `test/project/golden-vectors`, so it also reads the data of those releases.
 */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { projectPath } from '../../support/project-root.js'
import {
  batchesRelease,
  callsRelease,
  durableRelease,
  fleetRelease,
  messagesRelease,
  olderText,
  type Release,
  timersRelease,
} from './older-build.js'

const published: readonly (readonly [Release, readonly string[]])[] = [
  [fleetRelease, ['notes-v0']],
  [durableRelease, ['state-v0', 'positions-v0']],
  [messagesRelease, ['partitions-v0', 'messages-v0']],
  [timersRelease, ['timers-v0', 'messages-v0', 'backups-v0']],
  [callsRelease, ['calls-v0', 'messages-v0', 'erasures-v0']],
  [batchesRelease, ['calls-v0']],
]

/** Each vector of a file, with the name of its list. */
function vectorsIn(text: string): readonly object[] {
  return Object.entries(JSON.parse(text)).flatMap(([list, vectors]) =>
    Array.isArray(vectors) ? vectors.map((vector: unknown) => ({ list, vector })) : [],
  )
}

test.each(published.flatMap(([release, folders]) => folders.map((folder) => ({ ...release, folder }))))(
  '$folder still has each vector of release $version',
  async ({ folder, ...release }) => {
    const path = `golden-vectors/${folder}/vectors.json`
    const released = vectorsIn(await olderText(release, path))
    const today = vectorsIn(readFileSync(projectPath(path), 'utf8'))
    expect(released).not.toEqual([])
    for (const vector of released) expect(today).toContainEqual(vector)
  },
)
