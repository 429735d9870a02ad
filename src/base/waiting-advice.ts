/** Names the commands that end the wait of an entity's messages, so that they run as printed. */
import { shellWord } from './shell-word.js'

type Names = readonly [fleet: string, entity: string]

export function waitingAdvice(...names: Names): string {
  return `To run the messages, use ${fleetCommand('retry', names)}. To drop all that are due except timers, use ${fleetCommand('discard --all --keep-timers', names)}`
}

export function releaseAdvice(...names: Names): string {
  const release = (choice: string): string => fleetCommand('retry', names, `--inner-calls ${choice}`)
  return `Check the entities that it calls. If its changes there stand, use ${release('keep')}. If they were undone, use ${release('repeat')}, which does not repeat a call with your own id within idMs`
}

/** For a message that keeps postponing itself on the stored answer of an inner call. */
export const pollAdvice =
  "To ask anew, move the called method to reads, or give the call onRetry: 'repeat'. If the message waits for something else, give the call onRetry: 'keep'"

export function discardAdvice(...operands: readonly [...Names, id: string]): string {
  return `To delete the message, use ${fleetCommand('discard', operands)}, which ends a repeating timer for good`
}

/** The command stands between backticks. */
export function fleetCommand(words: string, operands: readonly string[], ...flags: readonly string[]): string {
  const quoted = operands.map(shellWord)
  const rest = operands.some((one) => one.startsWith('-')) ? [...flags, '--', ...quoted] : [...quoted, ...flags]
  return `\`mandate fleet ${words} ${rest.join(' ')}\``
}
