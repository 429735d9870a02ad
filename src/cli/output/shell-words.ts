/** Words the library's messages for the subcommand that this process runs, and for the source of its settings. */
import { withCommandLineNames } from '../settings/setting-names.js'
import { withShellAdvice } from './shell-advice.js'

let flags: readonly string[] = []
let withOwnNames: (message: string) => string = withCommandLineNames

/** `fields` are those of the subcommand's flags, such as `leaseMs`. */
export function adviseFlags(fields: readonly string[]): void {
  flags = fields
}

/** `rename` replaces the fields of the option `kafka` in a message. */
export function adviseSettings(rename: (message: string) => string): void {
  withOwnNames = rename
}

export function inShellWords(message: string): string {
  return withOwnNames(withShellAdvice(message, flags))
}
