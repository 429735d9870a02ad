/** Helpers for maps and sets. Node 20 has neither `getOrInsertComputed` nor `Map.groupBy`. */

/** The value of `key`. If the map has none, it gets the one that `make` returns. */
export function entryOf<Key, Value>(
  map: { get(key: Key): Value | undefined; set(key: Key, value: Value): unknown },
  key: Key,
  make: () => NoInfer<Value>,
): Value {
  const known = map.get(key)
  if (known !== undefined) return known
  const made = make()
  map.set(key, made)
  return made
}

/** Deletes and returns the key that was added first. */
export function takeFirst<Key>(items: Set<Key> | Map<Key, unknown>): Key | undefined {
  if (items.size === 0) return undefined
  const first = items.keys().next().value as Key
  items.delete(first)
  return first
}

export function groupBy<Key, Item>(items: Iterable<Item>, keyOf: (item: Item) => Key): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>()
  for (const item of items) entryOf(groups, keyOf(item), () => []).push(item)
  return groups
}

/** Adds to the count of `key`. A count of 0 has no entry. */
export function addCount<Key>(counts: Map<Key, number>, key: Key, change: number): void {
  const count = (counts.get(key) ?? 0) + change
  if (count === 0) counts.delete(key)
  else counts.set(key, count)
}
