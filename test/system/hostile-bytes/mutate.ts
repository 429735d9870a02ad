/** Damages bytes as disks, networks and faulty encoders do. The same random numbers give the same damage. */

/** Lengths and counts at their edges, as integers and varints, and the characters that text formats give a meaning. */
const tokens: readonly Buffer[] = [
  ...['00', '01', '7f', '80', 'ff', '7fff', '8000', 'ffff', '00000000', '00ffffff', '7fffffff', '80000000', 'ffffffff']
    .concat(['7fffffffffffffff', 'feffff0f', 'feffffff0f', 'ffffffff07', 'ff'.repeat(11), 'efbbbf', 'fffe', 'eda080'])
    .map((hex) => Buffer.from(hex, 'hex')),
  ...[...'\\\n\r\t "\'=:;,-[{', '\\u', '\\\n', 'null', '__proto__', '\nconstructor='].map((text) => Buffer.from(text)),
]

/** A copy of `sample` with one to three changes. */
export function mutate(sample: Buffer, random: () => number): Buffer {
  const below = (end: number): number => Math.floor(random() * end)
  let bytes = sample
  for (let changes = 1 + below(1 + below(3)); changes > 0; changes--) {
    const at = below(bytes.length)
    const token = tokens[below(tokens.length)] as Buffer
    const span = bytes.subarray(at, at + 1 + below(24))
    const splices: readonly (readonly [removed: number, ...inserted: Buffer[]])[] = [
      [1, Buffer.of((bytes[at] ?? 0) ^ (1 << below(8)))],
      [1, Buffer.of(below(256))],
      [token.length, token],
      [1, token],
      [0, token],
      [span.length],
      [0, ...Array<Buffer>(1 + below(20)).fill(span)],
      [bytes.length],
    ]
    const [removed, ...inserted] = splices[below(splices.length)] ?? [0]
    bytes = Buffer.concat([bytes.subarray(0, at), ...inserted, bytes.subarray(at + removed)])
  }
  return bytes
}
