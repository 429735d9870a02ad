/**
 * The error codes of this library and the one class that carries them.
 *
 * A code is stable and the thing to branch on; messages are for people and may change. No file may throw another error class
 * to a caller for an operating error; a broken invariant throws a plain `Error`.
 */

/** The `code` of a `CoordinationError`. Later versions may add codes. */
export type ErrorCode = keyof ErrorDetails

/**
 * Why the broker refused the token.
 *
 * - `takeover`: another member leads, or an operator deposed this one.
 * - `transaction-timeout`: the coordinator aborted a transaction that outlived its timeout.
 * - `external-mint`: somebody bumped the epoch, perhaps a successor whose lease is not in the log yet.
 * - `unknown`: nobody answered in time, or the coordinator has forgotten the role.
 */
export type FencedReason = 'takeover' | 'transaction-timeout' | 'external-mint' | 'unknown'

/** The fields of an error that identify the term that has ended. */
export interface TermDetails {
  readonly role: string
  readonly member: string
  /** `producerId:producerEpoch`. */
  readonly token: string
  readonly term: bigint
}

/** The fields that a `CoordinationError` has for each code, beside its message. */
export interface ErrorDetails {
  /** The broker refused the token, or a newer term was seen: stop the role's work. */
  FENCED: TermDetails & {
    readonly reason: FencedReason
    /** The holder that followed, where the log shows one. */
    readonly successor?: { readonly member: string; readonly token: string; readonly term: bigint }
  }
  /** The leader's own deadline passed without a confirmed renewal: stop the work; the member may campaign again. */
  LEASE_EXPIRED: TermDetails
  /** A later process uses this member id: stop for good. */
  SUPERSEDED: { readonly role: string; readonly member: string }
  /** An answer of the broker was lost, so this token may begin no further transaction: campaign again. */
  TERM_ENDED: TermDetails
  /** The handle was used after `resign()`. */
  RESIGNED: TermDetails
  /** The client was used after `close()`, or the handle on an entity has ended. */
  CLOSED: {
    /** False if the program used a handle that it had closed, or a `turn` after its function: fix the program. */
    readonly retriable?: boolean
  }
  /** A commit may or may not have happened: read before repeating. */
  COMMIT_UNKNOWN: { readonly role: string }
  /** The transaction was aborted and nothing of it is visible: may be repeated. */
  TRANSACTION_ABORTED: {
    readonly role: string
    /** False if the program used `transact` wrongly, as by a nested call: fix the program. */
    readonly retriable?: boolean
  }
  /** The broker refused this record or partition: fix the record. */
  REFUSED: { readonly topic: string; readonly partition: number; readonly kafkaCode: number }
  /** This process does not serve the entity: ask `address`. Without one nobody serves it now: try again after `retryAfterMs`. */
  NOT_OWNER: {
    readonly fleet: string
    readonly entity: string
    readonly owner?: string
    readonly address?: string
    readonly retryAfterMs: number
    /**
     * `served`: the owner has an address. `moving`: being started or handed over. `expired`: the owner's lease has
     * expired, and the owner is not evicted yet. `full`: no member may take the entity, or `maxHandles` is reached.
     */
    readonly reason: 'served' | 'moving' | 'expired' | 'full'
  }
  /** An operator has barred this member id for good: start the process under another one. */
  DECOMMISSIONED: { readonly fleet: string; readonly member: string }
  /** A value or a record does not fit its schema: fix the value, or set the record aside. */
  SCHEMA: {
    readonly subject?: string
    readonly schemaId?: number
    /** The field, such as `customer.address.zip`. */
    readonly path?: string
    /** The record is good, and the reader's schema or options cannot take it: do not skip the record. */
    readonly incompatible?: boolean
    readonly topic?: string
    readonly partition?: number
    readonly offset?: string
    /** Set if it is the state or an answer of a durable entity. */
    readonly fleet?: string
    readonly entity?: string
  }
  /** The schema registry gave no schema: do not skip the record. `status` is that of HTTP, if the registry answered. */
  REGISTRY: { readonly url: string; readonly retriable: boolean; readonly status?: number }
  /** A decoder got bytes outside its format. */
  FORMAT: { readonly part: string; readonly offset: number }
  /** A bad option, name, relation or record field, found before any I/O, or an `id` with another `fingerprint`: fix the call. */
  CONFIG: {
    readonly option?: string
    /**
     * True for values that usually come from a request: a text that is no valid entity name or `id` of an update, and
     * a missing `id` beside a `fingerprint`.
     */
    readonly badInput?: boolean
  }
  /** One of the library's topics is missing, has wrong settings, or lost records: fix the topic. */
  TOPIC: { readonly topic: string; readonly setting?: string; readonly found?: string; readonly wanted?: string }
  /** An ACL or credential is missing. */
  UNAUTHORIZED: { readonly operation: string; readonly resource: string; readonly kafkaCode?: number }
  /** The broker cannot finish the role's last transaction: see docs/operations/runbooks.md#wedged. */
  WEDGED: { readonly role: string; readonly partitions: readonly string[] }
  /**
   * The cluster, kafkajs or Node.js lacks a feature, or an optional package is missing: upgrade or install what is
   * `wanted`.
   */
  UNSUPPORTED: { readonly wanted: string }
  /** Anything else from a broker or the network, or a full backlog of `send`. */
  TRANSPORT: { readonly retriable: boolean; readonly kafkaCode?: number }
}

const brand: symbol = Symbol.for('mandate.CoordinationError')

/**
 * The error with which the library throws and rejects. Branch on `code`, and use {@link isCoordinationError} to get the
 * fields of that code.
 */
export class CoordinationError extends Error {
  override readonly name = 'CoordinationError'
  /** The stable name of the failure. {@link ErrorDetails} explains each. */
  readonly code: ErrorCode

  private constructor(code: ErrorCode, message: string, details: object, options: { cause?: unknown }) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause })
    this.code = code
    Object.assign(this, details)
    Object.defineProperty(this, brand, { value: true })
  }

  /** @internal For `coordinationError`, which ties the details to the code. */
  static of(code: ErrorCode, message: string, details: object, options: { cause?: unknown }): CoordinationError {
    return new CoordinationError(code, message, details, options)
  }

  /** The fields with 64-bit numbers as decimal text. */
  toJSON(): Record<string, unknown> {
    return JSON.parse(
      JSON.stringify({ ...this, message: this.message }, (_key, value: unknown) =>
        typeof value === 'bigint' ? value.toString() : value,
      ),
    )
  }
}

/** A `CoordinationError` of one code, with what that code carries. */
export type CoordinationErrorOf<Code extends ErrorCode> = CoordinationError & {
  readonly code: Code
} & ErrorDetails[Code]

/** Creates the library's error of a code. */
export function coordinationError<Code extends ErrorCode>(
  code: Code,
  message: string,
  details: ErrorDetails[Code],
  options: { cause?: unknown } = {},
): CoordinationErrorOf<Code> {
  return CoordinationError.of(code, message, details, options) as CoordinationErrorOf<Code>
}

/** A `TRANSPORT` error after which the caller may try again. */
export function retriableError(message: string, cause?: unknown): CoordinationErrorOf<'TRANSPORT'> {
  return coordinationError('TRANSPORT', message, { retriable: true }, { cause })
}

/** The message of a thrown value, which need not be an `Error`. */
export function thrownMessage(thrown: unknown): string {
  try {
    return String(thrown instanceof Error ? thrown.message : thrown)
  } catch {
    return 'no Error was thrown'
  }
}

/** Whether `error` is a `CoordinationError`. It works across two copies of the package, where `instanceof` does not. */
export function isCoordinationError(
  error: object | string | number | bigint | boolean | symbol | null | undefined,
): error is CoordinationError
/** For what a `catch` gives: after this check, `switch (error.code)` knows the fields of each code. */
export function isCoordinationError(
  error: unknown,
): error is { [Code in ErrorCode]: CoordinationErrorOf<Code> }[ErrorCode]
/** Whether `error` is a `CoordinationError` with this code. */
export function isCoordinationError<Code extends ErrorCode>(
  error: unknown,
  code: Code,
): error is CoordinationErrorOf<Code>
export function isCoordinationError(error: unknown, code?: ErrorCode): boolean {
  if (typeof error !== 'object' || error === null || !(brand in error)) return false
  return code === undefined || ('code' in error && error.code === code)
}

/** Whether trying again with the same program, settings and permissions can never help. */
const permanent: Readonly<Record<ErrorCode, boolean>> = {
  FENCED: false,
  LEASE_EXPIRED: false,
  SUPERSEDED: true,
  TERM_ENDED: false,
  RESIGNED: false,
  CLOSED: true,
  COMMIT_UNKNOWN: false,
  TRANSACTION_ABORTED: false,
  REFUSED: false,
  DECOMMISSIONED: false,
  NOT_OWNER: false,
  SCHEMA: false,
  REGISTRY: false,
  FORMAT: false,
  CONFIG: true,
  TOPIC: true,
  UNAUTHORIZED: true,
  WEDGED: false,
  UNSUPPORTED: true,
  TRANSPORT: false,
}

/** Whether `acquire`, `lead` and `watch` give up with this error in place of trying again. */
export function isPermanent(error: unknown): boolean {
  return isCoordinationError(error) && permanent[error.code]
}
