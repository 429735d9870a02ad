/**
 * A map from the bytes of a key to an offset, or to another number, in typed arrays.
 *
 * A `Map` would put a string on the heap for each of millions of keys, and each full collection would have to visit
 * them. This is a hash table with linear probing. Keys are compared in full, so equal hashes cost time and never a
 * wrong offset.
 */

const firstBuckets = 16
/** The place of no key: keys begin at 1. */
const empty = 0
const lengthBytes = 4

export class KeyHashTable {
  size = 0
  readonly #seed: number
  /** Each key behind its length. Deleted keys stay until the buffer is full. */
  #keys = Buffer.alloc(16 * firstBuckets)
  #keysEnd = 1
  #deletedBytes = 0
  /** By bucket: the key's hash and its place in `#keys`. */
  #buckets = new Uint32Array(2 * firstBuckets)
  #offsets = new Float64Array(firstBuckets)

  /** Callers choose the names, so the hash has a random `seed`. */
  constructor(seed: number) {
    this.#seed = seed
  }

  get(key: Uint8Array): number | undefined {
    const bucket = this.#bucketOf(key, this.hashOf(key))
    return this.#placeAt(bucket) === empty ? undefined : this.#offsets[bucket]
  }

  /** Returns the number that the key had before. */
  set(key: Uint8Array, offset: number): number | undefined {
    const hash = this.hashOf(key)
    const bucket = this.#bucketOf(key, hash)
    const before = this.#offsets[bucket]
    this.#offsets[bucket] = offset
    if (this.#placeAt(bucket) !== empty) return before
    this.#buckets[2 * bucket + 1] = this.#append(key)
    this.#buckets[2 * bucket] = hash
    this.size += 1
    if (4 * this.size > 3 * this.#offsets.length) this.#rehash(2 * this.#offsets.length)
    return undefined
  }

  /** Returns the number that the key had. */
  delete(key: Uint8Array): number | undefined {
    const mask = this.#offsets.length - 1
    let hole = this.#bucketOf(key, this.hashOf(key))
    if (this.#placeAt(hole) === empty) return undefined
    const before = this.#offsets[hole]
    // A search ends at an empty bucket, so later keys that have passed this bucket move up.
    for (let bucket = (hole + 1) & mask; this.#placeAt(bucket) !== empty; bucket = (bucket + 1) & mask) {
      const home = (this.#buckets[2 * bucket] ?? 0) & mask
      if (((bucket - home) & mask) < ((bucket - hole) & mask)) continue
      this.#buckets.copyWithin(2 * hole, 2 * bucket, 2 * bucket + 2)
      this.#offsets.copyWithin(hole, bucket, bucket + 1)
      hole = bucket
    }
    this.#buckets[2 * hole + 1] = empty
    this.size -= 1
    this.#deletedBytes += lengthBytes + key.length
    return before
  }

  /** The key with this `hashOf` and this number, if the map has one. Its bytes never change. */
  keyWith(hash: number, offset: number): Uint8Array | undefined {
    const mask = this.#offsets.length - 1
    for (let bucket = hash & mask; this.#placeAt(bucket) !== empty; bucket = (bucket + 1) & mask) {
      if (this.#buckets[2 * bucket] === hash && this.#offsets[bucket] === offset)
        return this.#keyAt(this.#placeAt(bucket))
    }
    return undefined
  }

  hashOf(key: Uint8Array): number {
    let hash = this.#seed
    for (let index = 0; index < key.length; index++) {
      hash = Math.imul(hash ^ (key[index] ?? 0), 0x85ebca6b)
      hash ^= hash >>> 15
    }
    return hash >>> 0
  }

  /** Lists the keys whose number is below `limit`. If the map changes meanwhile, a key may be missed or come twice. */
  *keysBelow(limit: number): Generator<Uint8Array> {
    for (let bucket = 0; this.size > 0 && bucket < this.#offsets.length; bucket++) {
      const place = this.#placeAt(bucket)
      if (place === empty || (this.#offsets[bucket] ?? limit) >= limit) continue
      yield this.#keyAt(place)
    }
  }

  #placeAt(bucket: number): number {
    return this.#buckets[2 * bucket + 1] ?? empty
  }

  /** The bucket that has the key, or else the empty one that would take it. */
  #bucketOf(key: Uint8Array, hash: number): number {
    const mask = this.#offsets.length - 1
    for (let bucket = hash & mask; ; bucket = (bucket + 1) & mask) {
      const place = this.#placeAt(bucket)
      if (place === empty || (this.#buckets[2 * bucket] === hash && this.#isAt(place, key))) return bucket
    }
  }

  #isAt(place: number, key: Uint8Array): boolean {
    const keys = this.#keys
    if (keys.readUInt32LE(place) !== key.length) return false
    for (let index = 0; index < key.length; index++) if (keys[place + lengthBytes + index] !== key[index]) return false
    return true
  }

  #keyAt(place: number): Uint8Array {
    return this.#keys.subarray(place + lengthBytes, place + lengthBytes + this.#keys.readUInt32LE(place))
  }

  #append(key: Uint8Array): number {
    const bytes = lengthBytes + key.length
    if (this.#keysEnd + bytes > this.#keys.length) this.#moveKeys(bytes)
    const place = this.#keysEnd
    const keys = this.#keys
    keys.writeUInt32LE(key.length, place)
    for (let index = 0; index < key.length; index++) keys[place + lengthBytes + index] = key[index] ?? 0
    this.#keysEnd += bytes
    return place
  }

  /** Copies the keys, without the deleted ones, to a buffer with room for `bytes` and half of them again. */
  #moveKeys(bytes: number): void {
    const old = this.#keys
    const keys = Buffer.alloc(Math.ceil(1.5 * (this.#keysEnd - this.#deletedBytes + bytes)) + this.#offsets.length)
    this.#keys = keys
    if (this.#deletedBytes === 0) {
      old.copy(keys, 0, 0, this.#keysEnd)
      return
    }
    this.#keysEnd = 1
    this.#deletedBytes = 0
    for (let bucket = 0; bucket < this.#offsets.length; bucket++) {
      const place = this.#placeAt(bucket)
      if (place === empty) continue
      this.#buckets[2 * bucket + 1] = this.#keysEnd
      this.#keysEnd += old.copy(keys, this.#keysEnd, place, place + lengthBytes + old.readUInt32LE(place))
    }
  }

  #rehash(count: number): void {
    const [buckets, offsets] = [this.#buckets, this.#offsets]
    this.#buckets = new Uint32Array(2 * count)
    this.#offsets = new Float64Array(count)
    for (let from = 0; from < offsets.length; from++) {
      const hash = buckets[2 * from] ?? 0
      const place = buckets[2 * from + 1] ?? empty
      if (place === empty) continue
      let bucket = hash & (count - 1)
      while (this.#placeAt(bucket) !== empty) bucket = (bucket + 1) & (count - 1)
      this.#buckets[2 * bucket] = hash
      this.#buckets[2 * bucket + 1] = place
      this.#offsets[bucket] = offsets[from] ?? 0
    }
  }
}
