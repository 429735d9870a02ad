/** The public form of the library's maker of errors. Unlike that, it checks its options. */
import {
  type CoordinationErrorOf,
  type ErrorCode,
  type ErrorDetails,
  coordinationError as errorOf,
} from '../base/errors.js'
import { optionChecker, toleratesAllButNull } from '../base/option-checks.js'
import { unchecked } from '../base/option-rules.js'

const checkOptions = optionChecker<ErrorOptions>('coordinationError', { cause: unchecked }, toleratesAllButNull)

/** Creates the library's error of a code, for a test that needs a stub to fail as the library does. */
export function coordinationError<Code extends ErrorCode>(
  code: Code,
  message: string,
  details: ErrorDetails[Code],
  options: { cause?: unknown } = {},
): CoordinationErrorOf<Code> {
  checkOptions(options)
  return errorOf(code, message, details, options)
}
