/**
 * Writes rows of entities that this member owns: those that wait at the same time in one transaction.
 *
 * It never sends a row twice that the log shows. Rows that end a term share no transaction with users' records, so whoever sees such a row can read
 * everything that was written before it.
 */

import { recordBytes } from '../../cluster/batches.js'
import type { ProducedRecord } from '../../cluster/connection.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { FleetLog } from '../log/fleet-log.js'

/** Commits records in one transaction, unless `isWritten` says that an earlier attempt has done so. */
type Commit = (records: readonly ProducedRecord[], isWritten: () => boolean) => Promise<void>

interface Change {
  readonly entity: EntityName
  readonly record: ProducedRecord
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

/** Below the largest batch that brokers take by default. */
const mostBytes = 900_000

export class EntityChanges {
  readonly #log: FleetLog
  readonly #commit: Commit
  #waiting: Change[] = []
  #isRunning = false

  constructor(log: FleetLog, commit: Commit) {
    this.#log = log
    this.#commit = commit
  }

  /** Resolves when the log shows the row. @throws why it can no longer be written */
  write(entity: EntityName, record: ProducedRecord): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ entity, record, resolve, reject })
      void this.#run()
    })
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    // Changes of the same tick share the first transaction.
    await Promise.resolve()
    while (this.#waiting.length > 0) {
      const changes = this.#takeFirst()
      const [first] = changes
      const termBefore = first && this.#log.ownerOf(first.entity)?.term
      try {
        // All rows of a transaction have the same fate, so one of them tells it.
        const isWritten = (): boolean => first !== undefined && this.#log.ownerOf(first.entity)?.term !== termBefore
        await this.#commit(
          changes.map(({ record }) => record),
          isWritten,
        )
        for (const { resolve } of changes) resolve()
      } catch (error) {
        for (const { reject } of changes) reject(error)
      }
    }
    this.#isRunning = false
  }

  #takeFirst(): readonly Change[] {
    let bytes = 0
    const end = this.#waiting.findIndex(({ record }, index) => {
      bytes += recordBytes(record)
      return index > 0 && bytes > mostBytes
    })
    return this.#waiting.splice(0, end < 0 ? this.#waiting.length : end)
  }
}
