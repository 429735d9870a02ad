// The other processes of the story. They end with this one, also while they are frozen.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'

const timeoutMs = 120_000
const children = []
process.once('exit', () => {
  for (const child of children) child.kill('SIGKILL')
})
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(1))

/** Starts a program of `examples/effects`. */
export function start(name, file, args) {
  const path = fileURLToPath(new URL(`../${file}`, import.meta.url))
  const child = spawn(process.execPath, [path, ...args], { stdio: ['pipe', 'pipe', 'inherit'] })
  children.push(child)
  const ended = once(child, 'exit')
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  return {
    name,
    signal: (signal) => child.kill(signal),
    tell: (line) => child.stdin.write(`${line}\n`),
    /** Prints the program's lines up to the first that matches, and resolves with the match. */
    async until(pattern) {
      let isLate = false
      const timer = setTimeout(() => {
        isLate = true
        child.kill('SIGKILL')
      }, timeoutMs)
      try {
        for (let line = await lines.next(); !line.done; line = await lines.next()) {
          console.log(`${name} ${line.value}`)
          const match = pattern.exec(line.value)
          if (match !== null) return match
        }
        const [code, signal] = await ended
        const how = isLate ? `was silent for ${timeoutMs} ms` : `ended with ${signal ?? code}`
        throw new Error(`${name} ${how} before a line like ${pattern}`)
      } finally {
        clearTimeout(timer)
      }
    },
    async kill() {
      child.kill('SIGKILL')
      await ended
    },
  }
}
