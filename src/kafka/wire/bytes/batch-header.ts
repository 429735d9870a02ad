/** The places and bits of a record batch's header, in magic 2. */

export const magicAt = 16
export const crcAt = 17
/** The checksum covers the batch from here to its end. */
export const checkedFrom = 21
export const attributesAt = 21
export const currentMagic = 2

export const compressionMask = 0x07
export const logAppendTimeBit = 0x08
export const transactionalBit = 0x10
export const controlBit = 0x20
