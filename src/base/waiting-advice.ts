/** Names the commands that end the wait of an entity's messages, so that they run as printed. */
import { shellWord } from './shell-word.js'

export function waitingAdvice(...names: readonly [fleet: string, entity: string]): string {
  const operands = (names.some((name) => name.startsWith('-')) ? '-- ' : '') + names.map(shellWord).join(' ')
  return `To run the messages, use \`mandate fleet retry ${operands}\`. To drop all that are due except timers, use \`mandate fleet discard --all --keep-timers ${operands}\``
}
