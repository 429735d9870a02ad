/**
 * Computes the markers and records that Kafka's cleaner leaves of steady commits to one compacted partition. Pure. `cleaner-model.long.test.ts` holds it
 * against the real cleaner.
 *
 * A commit is one batch and its marker. A pass of the cleaner takes each commit outside the active segment one step further:
 * it removes a superseded record, then gives the marker a delete horizon, and removes the marker once that has passed. A
 * tombstone waits for a horizon of its own first.
 */

/** The settings of a topic that decide how large it grows. */
export interface GrowthSettings {
  readonly deleteRetentionMs: number
  readonly segmentMs: number
  readonly segmentBytes: number
  readonly dirtyRatio: number
  readonly maxCompactionLagMs: number
}

export interface Load {
  readonly markersPerSecond: number
  readonly ageMs: number
  /** Of the batch of a commit whose record a later commit supersedes. */
  readonly batchBytes: number
  /** The share of commits that write a tombstone of a key that never comes back, and the size of their batches. */
  readonly tombstones?: { readonly share: number; readonly batchBytes: number } | undefined
  /** The bytes that the partition holds for good. The more they are, the later the cleaner finds the partition dirty enough. */
  readonly storedBytes: number
  /** The broker's `log.cleaner.backoff.ms`. Default Kafka's. */
  readonly cleanerBackoffMs?: number | undefined
}

/** The parts of a commit that are still in the log. A horizon is in ms since the first commit. */
export type Remains =
  | { readonly left: 'batch'; readonly horizonMs?: number }
  | { readonly left: 'marker'; readonly horizonMs?: number }
  | { readonly left: 'nothing' }

/** The commits of one segment as it was written: the numbers `first` to `next - 1`. */
export interface Span {
  readonly first: number
  readonly next: number
  readonly isDirty: boolean
  readonly ofRecords: Remains
  readonly ofTombstones: Remains
}

export interface AgedLog {
  /** Oldest first. The last one is the active segment. */
  readonly spans: readonly Span[]
  /** Without `storedBytes`. */
  readonly bytes: number
  readonly markers: number
  /** The commits that the cleaner has not seen yet. */
  readonly tail: number
  /** Those that the cleaner has seen and kept. */
  readonly tombstones: number
}

const markerBytes = 78
const nothing: Remains = { left: 'nothing' }
const untouched = { isDirty: true, ofRecords: { left: 'batch' }, ofTombstones: { left: 'batch' } } as const

/** The worst case: the largest that the log gets within `ageMs`. That is just before a pass, or at the end. */
export function largestLog(settings: GrowthSettings, load: Load): AgedLog {
  const { markersPerSecond, ageMs, cleanerBackoffMs = 15_000 } = load
  if (!(markersPerSecond > 0 && ageMs > 0)) {
    throw new RangeError(
      `A log ages at a rate and for a time above 0, not ${markersPerSecond} a second for ${ageMs} ms`,
    )
  }
  const commitsBy = (ms: number): number => Math.floor((ms * markersPerSecond) / 1_000)
  const sizeOf = (spans: readonly Span[]): AgedLog => measured(spans, settings, load)
  const commitBytes = sizeOf([{ first: 0, next: 1, ...untouched }]).bytes
  const rollMs = Math.min(settings.segmentMs, settings.maxCompactionLagMs)
  const perSegment = Math.max(1, Math.min(commitsBy(rollMs) + 1, Math.floor(settings.segmentBytes / commitBytes)))

  let clean = sizeOf([])
  let dirty: Span[] = []
  let activeFrom = 0
  let largest = clean
  // The cleaner sleeps for its backoff whenever it finds nothing to do.
  for (let nowMs = cleanerBackoffMs; ; nowMs += cleanerBackoffMs) {
    const commits = commitsBy(Math.min(nowMs, ageMs))
    for (; activeFrom + perSegment < commits; activeFrom += perSegment) {
      dirty.push({ first: activeFrom, next: activeFrom + perSegment, ...untouched })
    }
    const dirtyBytes = dirty.length * perSegment * commitBytes
    const isLate = dirty[0] !== undefined && dirty[0].first < commitsBy(nowMs - settings.maxCompactionLagMs)
    const isDue = isLate || dirtyBytes > settings.dirtyRatio * (load.storedBytes + clean.bytes + dirtyBytes)
    if (!isDue && nowMs < ageMs) continue
    const log = sizeOf([...clean.spans, ...dirty, { first: activeFrom, next: commits, ...untouched }])
    if (log.bytes >= largest.bytes) largest = log
    if (nowMs >= ageMs) return largest
    const passed = [...clean.spans, ...dirty].map((span) => afterPass(span, nowMs, settings, load))
    clean = sizeOf(passed.filter((span) => span.ofRecords.left !== 'nothing' || span.ofTombstones.left !== 'nothing'))
    dirty = []
  }
}

function afterPass(span: Span, nowMs: number, { deleteRetentionMs }: GrowthSettings, { tombstones }: Load): Span {
  const step = (remains: Remains): Remains => {
    if (remains.left === 'nothing') return remains
    if (remains.horizonMs === undefined) return { left: remains.left, horizonMs: nowMs + deleteRetentionMs }
    if (remains.horizonMs > nowMs) return remains
    return remains.left === 'batch' ? { left: 'marker' } : nothing
  }
  return {
    first: span.first,
    next: span.next,
    isDirty: false,
    ofRecords: span.isDirty ? { left: 'marker' } : step(span.ofRecords),
    ofTombstones: tombstones === undefined ? nothing : step(span.ofTombstones),
  }
}

export function measured(spans: readonly Span[], { deleteRetentionMs }: GrowthSettings, load: Load): AgedLog {
  const { share = 0, batchBytes: tombstoneBytes = 0 } = load.tombstones ?? {}
  // A horizon replaces the batch's base timestamp, so the record's own timestamp becomes a longer varint.
  const horizonBytes = Math.ceil(Math.log2(2 * deleteRetentionMs + 2) / 7) - 1
  let [bytes, markers, tail, tombstones] = [0, 0, 0, 0]
  const add = (remains: Remains, commits: number, batchBytes: number): void => {
    if (remains.left === 'nothing') return
    const extra = (remains.left === 'batch' ? batchBytes : 0) + (remains.horizonMs === undefined ? 0 : horizonBytes)
    bytes += commits * (markerBytes + extra)
    markers += commits
  }
  for (const { first, next, isDirty, ofRecords, ofTombstones } of spans) {
    const commits = next - first
    add(ofRecords, commits * (1 - share), load.batchBytes)
    add(ofTombstones, commits * share, tombstoneBytes)
    if (isDirty) tail += commits
    else if (ofTombstones.left === 'batch') tombstones += commits * share
  }
  return { spans, bytes, markers, tail, tombstones }
}
