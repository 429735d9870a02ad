/** The field `failure` of a run: `count i16 | (name string | code string)... | tagged fields`. */
import { type ByteReader, readInt16, readInt32 } from '../bytes.js'
import {
  atLeast,
  contentOf,
  encodeTaggedFields,
  int16Field,
  int32Field,
  joinedFields,
  maxTextBytes,
  readTaggedFields,
  stringField,
  textField,
  textOf,
} from '../fleet/tagged-fields.js'
import { readText } from '../names.js'

/** Why an attempt of a job has failed. Treat its texts as untrusted: whoever can write runs can forge them. */
export interface RunFailure {
  /**
   * What the job threw, followed by up to three of its causes. Empty for a command that has failed, and for a run that
   * was given up after `interruptions`.
   */
  readonly errors: readonly {
    /** The error's `name`, such as `TypeError`. It is `Error` if the name does not look like a constant. */
    readonly name: string
    /** The error's `code`, such as `ECONNREFUSED`. Absent if it has none that looks like a constant. */
    readonly code?: string
  }[]
  /** The exit code of the command of `mandate run`. */
  readonly exitCode?: number
  /** The signal that ended the command of `mandate run`, such as `SIGKILL`. */
  readonly signal?: string
  /** The error's message with those of its causes, cut to 512 bytes. Present only with the option `storeErrorText`. */
  readonly text?: string
  /** Present if the run was given up unfinished: the number of attempts that counted towards its limit. */
  readonly interruptions?: number
}

export function encodeFailure({ errors, exitCode, signal, text, interruptions }: RunFailure): Uint8Array {
  const optional = (value: number | undefined) => (value === undefined ? undefined : int32Field(value))
  const tagged = [optional(exitCode), textField('signal', signal), textField('text', text), optional(interruptions)]
  const listed = errors.flatMap(({ name, code = '' }) => [stringField('name', name), stringField('code', code)])
  return joinedFields([int16Field(errors.length), ...listed, encodeTaggedFields(tagged)])
}

/** @throws `FORMAT`. */
export function decodeFailure(reader: ByteReader, field: string): RunFailure {
  const errors = Array.from({ length: atLeast<number>(0, readInt16)(reader, field) }, () => {
    const [name, code] = [readText(reader, field, maxTextBytes), readText(reader, field, maxTextBytes)]
    return code === '' ? { name } : { name, code }
  })
  const fields = readTaggedFields(reader, ['exit_code', 'signal', 'text', 'interruptions'])
  const given = Object.entries({
    exitCode: contentOf(fields, 'exit_code', readInt32),
    signal: textOf(fields, 'signal'),
    text: textOf(fields, 'text'),
    interruptions: contentOf(fields, 'interruptions', readInt32),
  })
  return { errors, ...Object.fromEntries(given.filter(([, value]) => value !== undefined)) }
}
