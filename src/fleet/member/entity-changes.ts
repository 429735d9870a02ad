/**
 * Writes the rows of entities that this member owns, batched into transactions that hold nothing else.
 *
 * Each attempt to write a row first checks that the member still owns the entity in the term for which the change was
 * requested. If it does not, the change is dropped. So a retry cannot end a term twice or overwrite a later owner's
 * row.
 */
import { type Deferred, deferred } from '../../base/deferred.js'
import { type Runtime, sleep } from '../../base/runtime.js'
import type { EntityRow } from '../../format/fleet/entity.js'
import type { EntityName } from '../../format/fleet/names.js'
import { recordBytes } from '../../kafka/requests/batches.js'
import type { ProducedRecord } from '../../kafka/requests/record-types.js'
import { backoffMs } from '../../kafka/requests/retry.js'
import { maxBatchBytes, Withdrawn } from '../../topics/table/claims.js'
import type { RowCommit } from '../log/row-commit.js'
import type { RowWriter } from '../log/rows.js'
import type { Membership } from './membership.js'

export interface EntityChangesOptions {
  readonly membership: Pick<Membership, 'log' | 'member' | 'session' | 'termOf' | 'receivingSessionOf'>
  readonly runtime: Runtime
  readonly rows: RowWriter
  /** Commits the rows and waits until the log shows the commit. Retries if the member gets a new token meanwhile. */
  commit(rows: RowCommit): Promise<unknown>
}

interface RowChange extends Deferred<void> {
  readonly term: bigint | undefined
  readonly row: () => EntityRow | undefined
}

interface WrittenChange {
  readonly entity: EntityName
  readonly change: RowChange
  readonly owner: EntityRow['owner']
  readonly records: readonly ProducedRecord[]
}

/** The rows of a transaction are built, and later read back, without a pause. */
const maxRows = 2_500

export class EntityChanges {
  readonly #options: EntityChangesOptions
  /** The pending change of each entity, kept until its promise settles. */
  readonly #changes = new Map<EntityName, RowChange>()
  #isRunning = false

  constructor(options: EntityChangesOptions) {
    this.#options = options
  }

  /**
   * Queues a write of the entity's row, and resolves when the log shows it. If the entity's term ends before the row is
   * written, this resolves without writing.
   */
  write(entity: EntityName, row: () => EntityRow | undefined): Promise<void> {
    const change = { ...deferred<void>(), term: this.#options.membership.termOf(entity), row }
    const replaced = this.#changes.get(entity)
    if (replaced !== undefined) change.promise.then(replaced.resolve, replaced.reject)
    this.#changes.set(entity, change)
    void this.#run()
    return change.promise
  }

  /** Rewrites the current row of an entity that this member owns, unless a change of it is pending. */
  async repeat(entity: EntityName): Promise<void> {
    const { membership } = this.#options
    const term = membership.termOf(entity)
    const row = membership.log.view.entities.newest.get(entity)?.row
    if (term === undefined || row === undefined || this.#changes.has(entity)) return
    await this.write(entity, () => ({ ...row, term }))
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    const { runtime, membership } = this.#options
    while (this.#changes.size > 0) {
      try {
        await this.#commitSome()
      } catch (error) {
        if (error instanceof Withdrawn) continue
        const failed = [...this.#changes]
        // Callers may retry as soon as they are rejected. Wait first, so that a lasting error causes no busy loop.
        if (membership.session !== undefined) await sleep(runtime, backoffMs(runtime, 3))
        for (const [entity, change] of failed) this.#take(entity, change).reject(error)
      }
    }
    this.#isRunning = false
  }

  async #commitSome(): Promise<void> {
    let written: readonly WrittenChange[] = []
    await this.#options.commit({
      records: () => {
        written = this.#nextRows()
        if (written.length === 0) throw new Withdrawn()
        return written.flatMap(({ records }) => records)
      },
      check: () => this.#checkTargets(written),
    })
    for (const { entity, change } of written) this.#take(entity, change).resolve()
  }

  #nextRows(): readonly WrittenChange[] {
    const { membership, rows } = this.#options
    const written: WrittenChange[] = []
    let bytes = 0
    for (const [entity, change] of this.#changes) {
      if (change.term === undefined || change.term !== membership.termOf(entity)) {
        this.#take(entity, change).resolve()
        continue
      }
      const row = change.row()
      const records = [rows.entity(entity, row)]
      // A row without `term` ends the entity's current term. An operator's request to move the entity applies to that
      // term only, so delete it too. A request for the next term can only come after this tombstone, and survives it.
      if (row?.term === undefined && membership.log.view.requests.move.newest.has(entity)) {
        records.push(rows.request({ kind: 'move', entity }, undefined))
      }
      for (const record of records) bytes += recordBytes(record)
      if (bytes > maxBatchBytes || written.length >= maxRows) break
      written.push({ entity, change, owner: row?.owner, records })
    }
    return written
  }

  // Aborts the transaction if it hands an entity to a member that has begun to leave or has lost its session. That
  // member would never start the entity, and the entity's note would be lost. A member that begins to leave after this
  // check is safe: it sees this open transaction in the log, and waits for it to end.
  #checkTargets(written: readonly WrittenChange[]): void {
    const { membership } = this.#options
    const targets = new Map(written.flatMap(({ owner }) => (owner ? [[owner.member, owner.session]] : [])))
    targets.delete(membership.member)
    for (const [member, session] of targets) {
      if (membership.receivingSessionOf(member) !== session) throw new Withdrawn()
    }
  }

  #take(entity: EntityName, change: RowChange): RowChange {
    if (this.#changes.get(entity) === change) this.#changes.delete(entity)
    return change
  }
}
