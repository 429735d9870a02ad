/** The zigzag varint of Avro's longs and of Protobuf's message indexes. Pure. */

export function zigzagBytes(long: number): Buffer {
  const bytes: number[] = []
  let rest = (BigInt(long) << 1n) ^ (BigInt(long) >> 63n)
  for (; rest > 0x7fn; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80)
  return Buffer.of(...bytes, Number(rest))
}
