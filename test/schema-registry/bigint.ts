/** The long type of the manual's recipe. */
import avsc from 'avsc'

export const long: avsc.Type = avsc.types.LongType.__with({
  fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
  toBuffer: (value: bigint) => Buffer.from(BigInt64Array.of(value).buffer),
  isValid: (value: unknown) => typeof value === 'bigint' && BigInt.asIntN(64, value) === value,
  fromJSON: BigInt,
  toJSON: String,
  compare: (a: bigint, b: bigint) => Math.sign(Number(a - b)),
})

export const everyLongAsBigInt = (): object => ({
  registry: { long },
  typeHook: (schema: { type?: unknown }) => (schema.type === 'long' ? long : undefined),
})
