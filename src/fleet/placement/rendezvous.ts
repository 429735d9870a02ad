/** Weighted rendezvous hashing: every process computes the same ranking of the members for a given entity. */
import { utf8 } from '../../format/bytes.js'
import { keyPartition } from '../../format/partition.js'

const hashes = 2 ** 31

export function hashOf(name: string): number {
  return keyPartition(utf8(name), hashes)
}

/** Scores a member for an entity. The chance that a member scores highest is proportional to its weight. */
export function rendezvousScore(entityHash: number, memberHash: number, weight: number): number {
  return -weight / Math.log((mixed(entityHash ^ memberHash) + 0.5) / 2 ** 32)
}

/** Scrambles 32 bits (MurmurHash3's finalizer). Scrambling two XORed hashes is cheaper than hashing both names anew. */
function mixed(bits: number): number {
  const once = Math.imul(bits ^ (bits >>> 16), 0x85ebca6b)
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35)
  return (twice ^ (twice >>> 16)) >>> 0
}
