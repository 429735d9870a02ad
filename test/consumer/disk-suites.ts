/** Suites that look at a broker's disk. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll } from 'vitest'
import type { KafkaCluster } from '../../tools/brokers/cluster.js'
import { describeWithOwnKafka } from '../support/kafka-suites.js'
import { kinds } from '../support/kinds.js'

/** A `describe` with one broker of its own for each transaction version. `folder` is its `log.dirs`. */
export function describeWithDisk(
  name: string,
  overrides: Readonly<Record<string, string>>,
  suite: (cluster: () => KafkaCluster, folder: string) => void,
): void {
  for (const { name: kindName, kind } of kinds()) {
    const folder = mkdtempSync(join(tmpdir(), 'mandate-reading-'))
    afterAll(() => rmSync(folder, { recursive: true, force: true }))
    const options = { ...kind, overrides: { ...overrides, 'log.dirs': folder } }
    describeWithOwnKafka(`${name}, on ${kindName}`, options, (cluster) => suite(cluster, folder))
  }
}
