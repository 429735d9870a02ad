/**
 * The fencing token: the producer id and epoch that one InitProducerId returned for a role.
 *
 * It is the *identity* of a term and no more. It must not be used to tell which of two leaders is the later one: ids
 * are handed out in blocks, and an exhausted or expired id is replaced by any other, smaller ones included. The term
 * orders.
 */
import { coordinationError } from '../base/errors.js'
import { maxInt16, maxInt64 } from './bytes.js'

const tokenText = /^(0|[1-9]\d{0,18}):(0|[1-9]\d{0,4})$/

/**
 * The producer id and epoch by which the broker fences a leader. Each term gets a new token from an epoch bump
 * (InitProducerId). A token is immutable.
 *
 * Despite its name, this is not the rising number that a database compares: a later leader may have a smaller token.
 * Give a database or any other system outside Kafka `Leadership.term`.
 */
export class FencingToken {
  /** Stands for "no token yet". It sorts below every real token and equals none of them. No lease can carry it. */
  static readonly NO_EPOCH: FencingToken = new FencingToken(-1n, -1)

  /** The id that the transaction coordinator has assigned to the role's producer, from 0 to 2^63-1. */
  readonly producerId: bigint
  /** The epoch of that producer id, from 0 to 32767. Each epoch bump raises it, and a new producer id restarts it. */
  readonly producerEpoch: number

  private constructor(producerId: bigint, producerEpoch: number) {
    this.producerId = producerId
    this.producerEpoch = producerEpoch
    Object.freeze(this)
  }

  /**
   * Creates a token from a producer id and an epoch.
   *
   * @throws `CONFIG` for a producer id outside 0..2^63-1 or an epoch outside 0..32767.
   */
  static of(producerId: bigint, producerEpoch: number): FencingToken {
    if (typeof producerId !== 'bigint' || producerId < 0n || producerId > maxInt64) {
      throw coordinationError('CONFIG', `producer id ${producerId} of a token must be a bigint in 0..${maxInt64}`, {
        option: 'producerId',
      })
    }
    if (!Number.isInteger(producerEpoch) || producerEpoch < 0 || producerEpoch > maxInt16) {
      throw coordinationError(
        'CONFIG',
        `producer epoch ${producerEpoch} of a token must be an integer in 0..${maxInt16}`,
        {
          option: 'producerEpoch',
        },
      )
    }
    // -0 would differ from 0 in a strict comparison and in nothing else.
    return new FencingToken(producerId, producerEpoch + 0)
  }

  /**
   * Parses the text form of a token, such as `4242:7`: two decimal numbers without sign, blanks or leading zeros.
   *
   * @throws `CONFIG` for any other text, including the text of `NO_EPOCH`.
   */
  static parse(text: string): FencingToken {
    const token = tokenOfText(text)
    if (token !== undefined) return token
    const given = typeof text === 'string' ? JSON.stringify(text) : `of the type ${typeof text}`
    throw coordinationError('CONFIG', `token ${given} must read like 4242:7, producer id and epoch`, {
      option: 'token',
    })
  }

  /**
   * Fence a database with `term`, and not by this order, because the later of two leaders may have the smaller token.
   *
   * Compares two tokens by producer id and then by epoch, and returns -1, 0 or 1. Every port of the format sorts tokens
   * this way.
   */
  static compare(a: FencingToken, b: FencingToken): -1 | 0 | 1 {
    if (a.producerId !== b.producerId) return a.producerId < b.producerId ? -1 : 1
    if (a.producerEpoch !== b.producerEpoch) return a.producerEpoch < b.producerEpoch ? -1 : 1
    return 0
  }

  /**
   * Fence a database with `term`, and not with this method. It says whether this token sorts above `other` in the
   * order of `compare`, which does not make it the newer one.
   */
  supersedes(other: FencingToken): boolean {
    return FencingToken.compare(this, other) > 0
  }

  /** Whether both tokens have the same producer id and epoch, and so belong to the same term of a role. */
  equals(other: FencingToken): boolean {
    return this.producerId === other.producerId && this.producerEpoch === other.producerEpoch
  }

  /** Returns `producerId:producerEpoch`, such as `4242:7`. */
  toString(): string {
    return `${this.producerId}:${this.producerEpoch}`
  }

  /** Returns the same text as `toString`, for `JSON.stringify`. */
  toJSON(): string {
    return this.toString()
  }
}

/** The token of its text form, or undefined for a text that is none. */
export function tokenOfText(text: string): FencingToken | undefined {
  const match = typeof text === 'string' ? tokenText.exec(text) : null
  if (match === null) return undefined
  const producerId = BigInt(match[1] ?? '')
  const producerEpoch = Number(match[2])
  if (producerId > maxInt64 || producerEpoch > maxInt16) return undefined
  return FencingToken.of(producerId, producerEpoch)
}
