/** Prints the demo's two kinds of line: the story, in the README's words, and the details that `--verbose` adds. */
import { machineNow } from './events.js'

export interface Narrator {
  /** A line of the story. It holds no protocol name, error code or token. */
  readonly tell: (line: string) => void
  /** A line about the one before it, printed only with `--verbose`. */
  readonly detail: (line: string) => void
}

/** A verbose narrator also begins each line with the time since its creation. */
export function narratorOf(isVerbose: boolean): Narrator {
  if (!isVerbose) return { tell: (line) => console.log(line), detail: () => {} }
  const startedAt = machineNow()
  const tell = (line: string): void => {
    const elapsed = `${Math.round(machineNow() - startedAt)}`.padStart(6)
    console.log(line === '' ? '' : `${elapsed} ms  ${line}`)
  }
  return { tell, detail: (line) => tell(`     ${line}`) }
}
