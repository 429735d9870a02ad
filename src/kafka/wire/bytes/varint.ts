/** Kafka's varints. Each `put` returns the position behind what it wrote. */

/** Of a zigzag varint of 32 bits. */
export function varintLength(value: number): number {
  const zigzag = ((value << 1) ^ (value >> 31)) >>> 0
  if (zigzag < 2 ** 7) return 1
  if (zigzag < 2 ** 14) return 2
  if (zigzag < 2 ** 21) return 3
  return zigzag < 2 ** 28 ? 4 : 5
}

export function putVarint(bytes: Uint8Array, at: number, value: number): number {
  return putUnsignedVarint(bytes, at, (value << 1) ^ (value >> 31))
}

export function putUnsignedVarint(bytes: Uint8Array, at: number, value: number): number {
  let end = at
  let rest = value >>> 0
  for (; rest > 0x7f; rest >>>= 7) bytes[end++] = (rest & 0x7f) | 0x80
  bytes[end] = rest
  return end + 1
}

/** A zigzag varint of 64 bits. */
export function putVarlong(bytes: Uint8Array, at: number, value: bigint): number {
  const number = Number(value)
  // Arithmetic with a bigint is several times slower, and nearly all times in a batch are this near to each other.
  if (number === (number | 0)) return putVarint(bytes, at, number)
  let end = at
  let rest = BigInt.asUintN(64, (value << 1n) ^ (value >> 63n))
  for (; rest > 0x7fn; rest >>= 7n) bytes[end++] = Number(rest & 0x7fn) | 0x80
  bytes[end] = Number(rest)
  return end + 1
}
