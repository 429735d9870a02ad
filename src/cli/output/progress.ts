/**
 * Shows a person what the program waits for: one line on standard error, rewritten each second. Shows nothing if standard error is no terminal.
 */
import { systemRuntime, type Timer } from '../../base/runtime.js'
import { printable } from './printable.js'
import { errorIsTerminal, writeError } from './standard-error.js'

const everyMs = 1_000
const eraseLine = '\r\u001b[K'

/** Shows `text` and the seconds that have passed, after the first second. The returned function removes the line. */
export function showProgress(text: () => string): () => void {
  if (!errorIsTerminal) return () => undefined
  const startedAt = systemRuntime.monotonicNow()
  let isShown = false
  let timer: Timer
  const arm = (): Timer =>
    systemRuntime.setTimer(everyMs, () => {
      isShown = true
      const seconds = Math.floor((systemRuntime.monotonicNow() - startedAt) / 1_000)
      // A line that wraps could not be erased.
      const room = (process.stderr.columns || 80) - 1
      writeError(`${eraseLine}${`${seconds} s: ${printable(text())}`.slice(0, room)}`)
      timer = arm()
    })
  timer = arm()
  return () => {
    timer.cancel()
    if (isShown) writeError(eraseLine)
  }
}
