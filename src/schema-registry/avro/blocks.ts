/** Reads Avro's arrays and maps. The counts are believed, so `checkLengths` comes first. */
import { setOwn } from '../schemas.js'
import type { Tap } from './avsc.js'

export function readArray<Item>(tap: Tap, readItem: (index: number) => Item): Item[] {
  const all: Item[] = []
  for (let count = tap.readLong(); count !== 0; count = tap.readLong()) {
    // A negative count is followed by the size of the block.
    if (count < 0) tap.readLong()
    for (let left = Math.abs(count); left > 0; left--) all.push(readItem(all.length))
  }
  return all
}

/** avsc assigns each key, so that `__proto__` is lost or becomes the prototype. */
export function readMap(tap: Tap, readValue: (key: string) => unknown): object {
  const map: Record<string, unknown> = {}
  readArray(tap, () => {
    const key = tap.readString()
    setOwn(map, key, readValue(key))
  })
  return map
}
