/** Longs beyond 2^52. avsc computes their zigzag form in a double, which loses the sign. */

import { Misfit } from '../schemas.js'
import { zigzagBytes } from '../zigzag.js'
import { type AvroType, type Tap, variantOf } from './avsc.js'

const exactInAvsc = 2 ** 52

/** Gives a bigint only for what a number cannot hold. */
export function exactLong(tap: Tap): number | bigint {
  const start = tap.pos
  const rough = tap.readLong()
  if (Math.abs(rough) < exactInAvsc) return rough
  const zigzag = tap.buf.subarray(start, tap.pos).reduceRight((sum, byte) => (sum << 7n) | BigInt(byte & 0x7f), 0n)
  const long = (zigzag >> 1n) ^ -(zigzag & 1n)
  return Number.isSafeInteger(Number(long)) ? Number(long) : long
}

/** A long that is a number. `large` is the user's long type, which takes the values that no number holds. */
export function numberLong(plain: AvroType, large: AvroType | undefined, typeName: string): AvroType {
  const isSafe = (value: unknown): value is number => Number.isSafeInteger(value)
  return variantOf(plain, {
    typeName,
    branchName: 'long',
    _read(tap) {
      const start = tap.pos
      const long = exactLong(tap)
      if (typeof long === 'number') return long
      if (!large) throw new Misfit([], 'holds a long beyond 2^53; bigint needs the option avro', true)
      tap.pos = start
      return large._read(tap)
    },
    _write(tap, value) {
      if (!isSafe(value)) (large ?? plain)._write(tap, value)
      else if (Math.abs(value) < exactInAvsc) plain._write(tap, value)
      else tap.writeFixed(zigzagBytes(value))
    },
    _check: (value, ...rest) => isSafe(value) || (large ?? plain)._check(value, ...rest),
    _copy: (value, options) => (isSafe(value) ? value : (large ?? plain)._copy(value, options)),
  })
}
