/** The committed state, ids and timers of one entity, and the records that change them. No clock and no I/O. */
import { encodeTimers, type StoredTimer } from '../../../format/fleet/timers.js'
import type { DurableSettings } from '../options.js'
import { type EntityNames, encodedOf, encodeInitial, type ShapedState } from './encoding.js'
import { noTimers } from './named-timers.js'
import { type NewId, noIds, RememberedIds, type WriteTimes } from './remembered-ids.js'
import { erasureOf } from './state-records.js'
import type { LoadedEntity, StateRecord } from './storage.js'

export interface CommittedEntity {
  /** The result of `initial`, unless the entity `hasState`. */
  readonly state: ShapedState
  readonly hasState: boolean
  readonly ids: RememberedIds
  readonly timers: readonly StoredTimer[]
  readonly timersRecord: 'none' | 'valid' | 'void'
}

/** The merged changes of the updates of one write. */
export interface EntityChanges {
  /** Set if it changed, or has to be written for the sake of its ids. */
  readonly state: ShapedState | undefined
  readonly ids: ReadonlyMap<string, NewId> | undefined
  readonly timers: readonly StoredTimer[] | undefined
  /** The last of those updates forgets the entity. */
  readonly forgets: boolean
}

export interface PlannedWrite {
  readonly records: readonly StateRecord[]
  /** Call it after the commit, with the monotonic time. Undefined if the entity has to be loaded again. */
  committed(at: number): CommittedEntity | undefined
}

/** @throws as `encodeInitial` */
export function committedEntity(
  settings: DurableSettings,
  names: EntityNames,
  { state, timers }: LoadedEntity,
): CommittedEntity {
  return {
    state: state
      ? { encoded: encodedOf(settings, state.value), shape: state.shape, isLoaded: true }
      : encodeInitial(settings, names),
    hasState: state !== undefined,
    ids: new RememberedIds(state?.ids ?? noIds, settings.idMs, settings.isDefinition),
    timers: typeof timers === 'object' ? timers : noTimers,
    timersRecord: typeof timers === 'object' ? 'valid' : (timers ?? 'none'),
  }
}

export function planWrite(before: CommittedEntity, changes: EntityChanges, times: () => WriteTimes): PlannedWrite {
  if (changes.forgets) {
    const records = erasureOf(before.ids.numbers, {
      hasTimers: before.timersRecord !== 'none',
    })
    return { records, committed: () => undefined }
  }
  // Timers without a state are void.
  const state = changes.state ?? (!before.hasState && changes.timers?.length ? before.state : undefined)
  const idsWrite = state && before.ids.write(changes.ids?.values() ?? [], times(), state.shape)
  const records: StateRecord[] = idsWrite?.records.map(([number, value]) => ({ number, value })) ?? []
  if (state !== undefined) records.push({ value: state.encoded, stateHeader: idsWrite?.header })
  const idsCommitted = idsWrite?.committed
  const hasState = before.hasState || state !== undefined
  // A new state must not make void timers count again.
  const timers = changes.timers ?? (state !== undefined && before.timersRecord === 'void' ? noTimers : undefined)
  const hasRecord = hasState && (before.timersRecord === 'valid' || Boolean(timers?.length))
  if (timers !== undefined && (hasRecord || before.timersRecord !== 'none')) {
    records.push({ number: 'timers', value: hasRecord ? encodeTimers(timers) : null })
  }
  return {
    records,
    committed: (at) => {
      idsCommitted?.(at)
      const timersRecord = timers === undefined ? before.timersRecord : hasRecord ? 'valid' : 'none'
      return { state: state ?? before.state, hasState, ids: before.ids, timers: timers ?? before.timers, timersRecord }
    },
  }
}
