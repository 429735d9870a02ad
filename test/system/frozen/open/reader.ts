/** Gives a test the facts about one release's data, and access to that data with today's build. */
import { createReadStream } from 'node:fs'
import { importFleet } from '../../../../src/fleet/backup/import.js'
import type { ClientOptions, CoordinationClient } from '../../../../src/index.js'
import { LiveClients } from '../../../support/live.js'
import { warningsTo } from '../../../support/logger.js'
import {
  backupFile,
  coordinationTopicOf,
  type Era,
  type Format,
  type FrozenRelease,
  nameOf,
  stores,
} from '../frozen-data.js'

/** Where a fleet's data comes from. */
export type Source = 'its topic' | 'its backup' | 'its own import'

export class Reader extends LiveClients {
  readonly version: string
  readonly era: Era
  readonly client: CoordinationClient
  /** What the clients have logged. */
  readonly warnings: string[] = []
  readonly #release: FrozenRelease

  constructor(bootstrap: readonly string[], release: FrozenRelease, era: Era) {
    super(bootstrap, { topic: coordinationTopicOf(era), requestTimeoutMs: 30_000 })
    this.version = release.version
    this.era = era
    this.#release = release
    this.client = this.newClient()
  }

  override newClient(options: Partial<ClientOptions> = {}): CoordinationClient {
    return super.newClient({ logger: warningsTo(this.warnings), ...options })
  }

  stores(format: Format): boolean {
    return stores(this.version, format)
  }

  name(stem: string): string {
    return nameOf(this.version, this.era, stem)
  }

  /** A value that the release has reported while it wrote. */
  fact(fact: string): string {
    const value = this.#release.facts[`${this.era} ${fact}`]
    if (value === undefined) throw new Error(`Release ${this.version} has not reported '${fact}'`)
    return value
  }

  /** Resolves with the name of the fleet that holds the data. A backup is imported for that. */
  async fleetFrom(source: Source, stem: string): Promise<string> {
    const name = this.name(stem)
    if (source !== 'its backup') return source === 'its topic' ? name : `${name}-copy`
    const text = () => createReadStream(backupFile(name), 'utf8')
    await importFleet(this.client, `${name}-restored`, text, { timeoutMs: 180_000 })
    return `${name}-restored`
  }

  /** Leaves the library's positions as the only trace of the group, as the expiry of its offsets does. */
  async deleteGroup(groupId: string): Promise<void> {
    const admin = this.kafka.admin()
    await admin.connect()
    await admin.deleteGroups([groupId])
    await admin.disconnect()
  }
}

/** The values that a loop delivers, up to the last record of each input. */
export async function valuesToEnd(
  batches: AsyncIterable<{ readonly messages: readonly { readonly value: Buffer | null }[] }>,
): Promise<readonly string[]> {
  const values: string[] = []
  for await (const { messages } of batches) {
    values.push(...messages.map(({ value }) => String(value)))
    if (values.includes('e')) break
  }
  return values
}
