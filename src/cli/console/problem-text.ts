/** Words the error of a request for the console, whose reader has called no function of the library. */
import { inShellWords } from '../output/shell-words.js'

/** The start of the client's message for a timeout, which names the call, as in `history('orders')`. */
const unansweredCall = /^\w+\(.*\) was not answered within (\d+) ms/s

export function problemText(message: string): string {
  return inShellWords(message.replace(unansweredCall, (_, ms) => `no answer for ${Number(ms) / 1_000} s`))
}
