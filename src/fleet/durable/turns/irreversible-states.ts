/** Reports the states that were committed in a newer shape in spite of `down`. */

import type { Runtime } from '../../../base/runtime.js'
import { WarningLimit } from '../../../base/warning-limit.js'
import type { CommittedEntity } from './committed-entity.js'
import { type EntityNames, named } from './encoding.js'

export interface IrreversibleContext {
  readonly runtime: Runtime
  warn(fields: { readonly fleet: string; readonly err?: unknown }, message: string): void
  countIrreversible?(fleet: string): void
  irreversibleWarning?: WarningLimit
}

const warningIntervalMs = 60_000

/** Call it after each commit of an entity. */
export function reportIfIrreversible(
  context: IrreversibleContext,
  names: EntityNames,
  before: CommittedEntity | undefined,
  after: CommittedEntity | undefined,
): void {
  if (after?.state.whyIrreversible === undefined || !after.hasState) return
  if (before?.hasState && before.state === after.state) return
  context.countIrreversible?.(names.fleet)
  context.irreversibleWarning ??= new WarningLimit({ runtime: context.runtime, everyMs: warningIntervalMs })
  if (!context.irreversibleWarning.allows()) return
  const { shape, whyIrreversible } = after.state
  const message = `The state of ${named(names)} cannot be rolled back, and is stored in state version ${shape}, because ${whyIrreversible}. Nothing is lost, but code with fewer migrations refuses this entity; make the migration's \`down\` keep all of the state`
  context.warn(names, message)
}
