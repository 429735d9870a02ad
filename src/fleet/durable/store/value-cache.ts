/**
 * Keeps the newest records of the indexed partitions in memory, up to a budget of bytes, so that a load needs no Fetch.
 *
 * Records are found by their offsets, which the index knows already. They lie in pages outside the heap, each for a
 * range of offsets. So a record costs its own bytes and 24 more, and the garbage collector does not visit it.
 */
import { maxInt32 } from '../../../format/bytes.js'
import { stateHeader } from '../../../format/fleet/state.js'
import { headerValue } from '../../../format/headers.js'
import type { SettledRecord } from '../../../topics/read/markers.js'
import type { FoundRecord } from '../../../topics/read/record-lookup.js'

const pageBytes = 64 * 1024
/** Larger records are fetched. They would leave much of a page unused. */
const maxRecordBytes = pageBytes / 4
/** The rough size of a page's objects on the heap, in bytes. */
const pageOverhead = 400
/**
 * A record begins with its timestamp (f64), the time to its marker (i32), and the lengths of value and header (u16
 * each).
 */
const headBytes = 16
/**
 * A page ends with its sorted entries. Each has a record's offset minus the page's (u32), and its place (u32).
 */
const entryBytes = 8
const released = 0xffffffff
const maxSparePages = 16
/** A page is compacted from one half to the other, because a copy between two buffers makes a view for each record. */
const scratch = new Uint8Array(2 * pageBytes)

interface Page {
  readonly owner: PartitionValues
  readonly firstOffset: number
  /** Once `isViewed`, written bytes never change, so a load may keep views of them. Only the entries change. */
  bytes: Buffer
  /** A view of `bytes`. The methods of a Buffer that write numbers are several times slower. */
  view: DataView
  entries: number
  /** Where the next record would begin. */
  end: number
  /** The bytes of the records that were not released, with their entries. */
  liveBytes: number
  /** Whether `get` has returned a view of `bytes`. */
  isViewed: boolean
}

type Content = Omit<Page, 'owner' | 'firstOffset'>

/** The budget that the partitions of one member share. */
export class ValueBudget {
  bytes = 0
  readonly limit: number
  /** Oldest first. */
  readonly pages: Set<Page> = new Set()
  /** The memory of dropped pages, for the next ones. Each 64 MB of new buffers cost a full garbage collection. */
  readonly spare: Buffer[] = []

  constructor(limit: number) {
    this.limit = limit
  }

  /**
   * An old page in which many records were replaced is compacted and kept. One in which few were is cold, and is
   * dropped.
   */
  makeRoom(bytes: number): void {
    for (const page of this.pages) {
      if (this.bytes + bytes <= this.limit) return
      if (8 * page.liveBytes > 7 * page.bytes.length) page.owner.remove(page)
      else page.owner.compact(page)
    }
  }
}

export class PartitionValues {
  readonly #budget: ValueBudget
  /** By rising offsets. */
  readonly #pages: Page[] = []
  /** The page that was begun last. Only it and the page with the highest offsets may stay half empty. */
  #filling: Page | undefined
  /** The records of a batch share their times, and converting a bigint is slow. */
  #times = { appendTime: 0n, markerTime: 0n, appendedAt: 0, openMs: 0 }

  constructor(budget: ValueBudget) {
    this.#budget = budget
  }

  /**
   * Caches the record, unless it is a tombstone or too large. Records come in the order of their commits, not of their
   * offsets.
   */
  add(offset: number, { value, headers, appendTime, markerTime }: SettledRecord): void {
    if (value === null || appendTime === undefined || markerTime === undefined) return
    const header = headerValue(headers, stateHeader)
    const size = headBytes + value.length + (header?.length ?? 0)
    if (appendTime !== this.#times.appendTime || markerTime !== this.#times.markerTime) {
      this.#times = { appendTime, markerTime, appendedAt: Number(appendTime), openMs: Number(markerTime - appendTime) }
    }
    const { appendedAt, openMs } = this.#times
    if (size > maxRecordBytes || header?.length === 0 || Math.abs(openMs) > maxInt32) return
    const page = this.#pageFor(offset, size)
    if (page === undefined) return
    const { bytes, view, end } = page
    view.setFloat64(end, appendedAt)
    view.setInt32(end + 8, openMs)
    view.setUint16(end + 12, value.length)
    view.setUint16(end + 14, header?.length ?? 0)
    bytes.set(value, end + headBytes)
    if (header) bytes.set(header, end + headBytes + value.length)
    addEntry(page, offset - page.firstOffset, size)
  }

  get(offset: number, key: Uint8Array): FoundRecord | undefined {
    const page = this.#pages[this.#pageIndexOf(offset)]
    const place = page === undefined ? released : placeIn(page, entryOf(page, offset))
    if (page === undefined || place === released) return undefined
    page.isViewed = true
    const { bytes, view } = page
    const timestamp = view.getFloat64(place)
    const valueEnd = place + headBytes + view.getUint16(place + 12)
    const end = place + sizeAt(page, place)
    return {
      offset: BigInt(offset),
      key,
      value: bytes.subarray(place + headBytes, valueEnd),
      headers: end === valueEnd ? [] : [[stateHeader, bytes.subarray(valueEnd, end)]],
      timestamp,
      markerTimestamp: timestamp + view.getInt32(place + 8),
    }
  }

  /** Call it when a newer record has replaced this one. */
  release(offset: number): void {
    const page = this.#pages[this.#pageIndexOf(offset)]
    if (page === undefined) return
    const entry = entryOf(page, offset)
    const place = placeIn(page, entry)
    if (place === released) return
    page.liveBytes -= sizeAt(page, place) + entryBytes
    page.view.setUint32(entryAt(page, entry) + 4, released)
    if (isSparse(page) && page !== this.#filling && page !== this.#pages.at(-1)) this.compact(page)
  }

  clear(): void {
    for (const page of this.#pages.splice(0)) this.#uncount(page)
  }

  remove(page: Page): void {
    this.#pages.splice(this.#pageIndexOf(page.firstOffset), 1)
    this.#uncount(page)
  }

  /** Copies the live records to a buffer of their size. The page then counts as the newest. */
  compact(page: Page): void {
    if (page.liveBytes === 0) {
      this.remove(page)
      return
    }
    this.#uncount(page)
    this.#count(Object.assign(page, copyOf(page, 0, page.firstOffset)))
  }

  #pageFor(offset: number, size: number): Page | undefined {
    const found = this.#pages[this.#pageIndexOf(offset)]
    const hasRoom = found !== undefined && found.end + size <= entryAt(found, found.entries)
    if (hasRoom && offset - found.firstOffset < released) return found
    if (pageBytes + pageOverhead > this.#budget.limit) return undefined
    if (found !== undefined) this.#endBelow(found, offset)
    const filled = this.#filling
    if (filled !== undefined && isSparse(filled) && filled !== this.#pages.at(-1)) this.compact(filled)
    this.#budget.makeRoom(pageBytes + pageOverhead)
    this.#filling = this.#insert(offset, emptyPage(this.#budget.spare.pop() ?? Buffer.allocUnsafeSlow(pageBytes)))
    return this.#filling
  }

  /** Moves the records above the offset to a page of their own, because the ranges of pages must not overlap. */
  #endBelow(page: Page, offset: number): void {
    const entry = entriesBelow(page, offset - page.firstOffset)
    if (entry < page.entries) {
      const firstOffset = page.firstOffset + deltaIn(page, entry)
      const above = copyOf(page, entry, firstOffset)
      if (above.liveBytes > 0) this.#insert(firstOffset, above)
      page.liveBytes -= above.liveBytes
      page.entries = entry
    }
    if (isSparse(page)) this.compact(page)
  }

  #insert(firstOffset: number, content: Content): Page {
    const page = { owner: this, firstOffset, ...content }
    this.#pages.splice(this.#pageIndexOf(firstOffset) + 1, 0, page)
    this.#count(page)
    return page
  }

  /** The last page that begins at or below the offset, or -1. */
  #pageIndexOf(offset: number): number {
    let [low, high] = [-1, this.#pages.length - 1]
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if ((this.#pages[middle]?.firstOffset ?? 0) <= offset) low = middle
      else high = middle - 1
    }
    return low
  }

  #count(page: Page): void {
    this.#budget.pages.add(page)
    this.#budget.bytes += page.bytes.length + pageOverhead
  }

  #uncount(page: Page): void {
    if (page === this.#filling) this.#filling = undefined
    this.#budget.pages.delete(page)
    this.#budget.bytes -= page.bytes.length + pageOverhead
    const { spare } = this.#budget
    if (!page.isViewed && page.bytes.length === pageBytes && spare.length < maxSparePages) spare.push(page.bytes)
  }
}

function isSparse({ liveBytes, bytes }: Page): boolean {
  return 2 * liveBytes < bytes.length
}

function emptyPage(bytes: Buffer): Content {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  return { bytes, view, entries: 0, end: 0, liveBytes: 0, isViewed: false }
}

/** The live records from entry `from` on, in a buffer of their size, for a page that begins at `firstOffset`. */
function copyOf(page: Page, from: number, firstOffset: number): Content {
  const live: number[] = []
  for (let entry = from; entry < page.entries; entry++) if (placeIn(page, entry) !== released) live.push(entry)
  const bytes = live.reduce((sum, entry) => sum + sizeAt(page, placeIn(page, entry)) + entryBytes, 0)
  const copy = emptyPage(Buffer.allocUnsafeSlow(bytes))
  scratch.set(page.bytes, pageBytes)
  for (const entry of live) {
    const place = placeIn(page, entry)
    const size = sizeAt(page, place)
    scratch.copyWithin(copy.end, pageBytes + place, pageBytes + place + size)
    addEntry(copy, page.firstOffset + deltaIn(page, entry) - firstOffset, size)
  }
  copy.bytes.set(scratch.subarray(0, copy.end))
  return copy
}

/** Adds the entry for a record of `size` bytes that was written at the page's `end`. */
function addEntry(page: Content, delta: number, size: number): void {
  const at = entryAt(page, entriesBelow(page, delta))
  const free = entryAt(page, page.entries)
  if (at > free) page.bytes.copyWithin(free, free + entryBytes, at + entryBytes)
  page.view.setUint32(at, delta)
  page.view.setUint32(at + 4, page.end)
  page.entries += 1
  page.end += size
  page.liveBytes += size + entryBytes
}

function entryAt({ bytes }: Content, entry: number): number {
  return bytes.length - entryBytes * (entry + 1)
}

/** The number of the offset's entry, or -1. */
function entryOf(page: Page, offset: number): number {
  const delta = offset - page.firstOffset
  const entry = entriesBelow(page, delta)
  return entry < page.entries && deltaIn(page, entry) === delta ? entry : -1
}

function entriesBelow(page: Content, delta: number): number {
  let low = 0
  for (let high = page.entries; low < high; ) {
    const middle = (low + high) >> 1
    if (deltaIn(page, middle) < delta) low = middle + 1
    else high = middle
  }
  return low
}

function deltaIn(page: Content, entry: number): number {
  return page.view.getUint32(entryAt(page, entry))
}

function placeIn(page: Page, entry: number): number {
  return entry < 0 ? released : page.view.getUint32(entryAt(page, entry) + 4)
}

function sizeAt({ view }: Page, place: number): number {
  return headBytes + view.getUint16(place + 12) + view.getUint16(place + 14)
}
