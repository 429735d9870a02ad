/** Records and their batches, as the requests and answers of `api-table.ts` carry them. */

/** A record header: its key and its value. */
export type RecordHeader = readonly [key: string, value: Uint8Array | null]

/** One record to be produced. `timestamp` is milliseconds since 1970. */
export interface ProducedRecord {
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly RecordHeader[]
  readonly timestamp: bigint
}

/** How the records of a batch are compressed on the wire. */
export type Compression = 'gzip' | 'zstd'

/**
 * The records for one partition in one Produce request. Equal values are encoded as equal bytes. A plain batch has
 * producer id -1, epoch -1 and sequence -1.
 */
export interface ProducedBatch {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly transactional: boolean
  readonly compression?: Compression | undefined
  readonly records: readonly ProducedRecord[]
  /** @internal Set if the records are encoded already. Then `records` reads them back, which is slow. */
  readonly encoded?: EncodedRecords | undefined
}

/** The records of a batch in wire format, behind room for its header. */
export interface EncodedRecords {
  readonly memory: Buffer
  /** Where the records end. */
  readonly length: number
  readonly count: number
  readonly baseTimestamp: bigint
  readonly maxTimestamp: bigint
  /** Set when a request with these bytes has failed. A socket may still hold them, so the memory is never used again (I9). */
  isPinned: boolean
  readBack(): ProducedRecord[]
}

/** One record as a Fetch brought it. */
export interface FetchedRecord {
  readonly offset: bigint
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly RecordHeader[]
}

/**
 * What the sender of a Fetch needs of the records, so that the rest need not be decoded. It may get more.
 *
 * `keys`: each record without headers, and with an empty value unless it is a tombstone. A `header`: each record, with no
 * other header. A list: the records at those rising offsets.
 */
export type RecordSelection = RecordParts | readonly bigint[]
export type RecordParts = 'keys' | { readonly header: string }

/** The size of a transaction marker in the log. It grows by a few bytes when the cleaner gives it a delete horizon. */
export const shortestMarkerBytes = 78

/** One record batch as a Fetch brought it; compaction may have emptied it. */
export interface FetchedBatch {
  readonly baseOffset: bigint
  /** Base offset + last offset delta: the position behind this batch is one more. */
  readonly lastOffset: bigint
  readonly partitionLeaderEpoch: number
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly transactional: boolean
  /** The timestamp-type bit: true when the broker stamped `maxTimestamp` at append. */
  readonly logAppendTime: boolean
  readonly maxTimestamp: bigint
  /** What a control batch decides; undefined for a batch of data. */
  readonly control: 'commit' | 'abort' | 'other' | undefined
  /** Empty for a control batch, and for one whose records cannot be read (then `undecodable` says why). */
  readonly records: readonly FetchedRecord[]
  /** Its size in the log, with that of the markers that were left out before it. Set if the Fetch had `skipsMarkers`. */
  readonly bytes?: number | undefined
  readonly undecodable?: string
  /** The batch is undecodable only in this process. Other members read it, so it must not be skipped. */
  readonly missingCodec?: MissingCodec
}

/** A codec that this process cannot decompress. `reason` has the way out. */
export interface MissingCodec {
  readonly codec: string
  readonly reason: string
}

/** A record batch of a user's topic. Records are decoded on demand, because they may be a thousand times larger. */
export interface EncodedBatch
  extends Pick<
    FetchedBatch,
    'baseOffset' | 'lastOffset' | 'partitionLeaderEpoch' | 'producerId' | 'transactional' | 'maxTimestamp' | 'control'
  > {
  /** Lower than the number of its offsets if compaction has removed records. */
  readonly recordCount: number
  readonly bytes: number
  /**
   * Checks the checksum and decompresses.
   * @throws `UNSUPPORTED` where the package of a codec is missing; any other error for bytes that cannot be read.
   */
  decode(decoders?: Decoders): Promise<DecodedBatch>
}

/** A function that decompresses the records of one batch. */
export type Decoder = (compressed: Buffer) => Uint8Array | Promise<Uint8Array>

/** Functions that decompress a topic, in place of the packages that a bundle cannot load. */
export interface Decoders {
  /** Gets one raw block of snappy. */
  readonly snappy?: Decoder | undefined
  /** Gets frames of lz4. */
  readonly lz4?: Decoder | undefined
  /** Gets frames of zstd. The function must limit the size of its result itself. */
  readonly zstd?: Decoder | undefined
}

export interface DecodedRecord extends FetchedRecord {
  readonly timestamp: bigint
}

export interface DecodedBatch {
  /**
   * A single pass that decodes one record at a time, so that a thousand readers do not each hold a decoded batch.
   * Leaving a `for` loop does not end it. From a malformed record on, every `next()` throws.
   */
  readonly records: IterableIterator<DecodedRecord>
  readonly bytes: number
}
