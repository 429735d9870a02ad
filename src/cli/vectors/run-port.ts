/** Runs the command of a port once, within limits of time and output. */
import { spawn } from 'node:child_process'
import { systemRuntime } from '../../base/runtime.js'
import { CommandError, exitCodes } from '../exit-codes.js'

export interface PortRun {
  readonly printed: Buffer
  /** The rest of a sentence about the port. Undefined if it has exited with 0. */
  readonly problem: string | undefined
  /** Set if the port was killed at a limit. */
  readonly isCut: boolean
}

const maxOutputBytes = 2 ** 27
const stopSignals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/** @throws `CommandError` if the command cannot be started */
export function runPort(
  [command = '', ...words]: readonly string[],
  input: string,
  timeoutMs: number,
  stderr: 'inherit' | 'ignore',
): Promise<PortRun> {
  return new Promise((resolve, reject) => {
    // With a group of its own, the children of `go run` or of a shell can be killed too.
    const child = spawn(command, words, { stdio: ['pipe', 'pipe', stderr], detached: process.platform !== 'win32' })
    const chunks: Buffer[] = []
    let bytes = 0
    const end = (problem: string | undefined, isCut = false): void => {
      timer.cancel()
      for (const signal of stopSignals) process.off(signal, interrupt)
      resolve({ printed: Buffer.concat(chunks), problem, isCut })
    }
    const cut = (problem: string): void => {
      try {
        process.kill(-Number(child.pid), 'SIGKILL')
      } catch {
        child.kill('SIGKILL')
      }
      child.stdout.destroy()
      end(problem, true)
    }
    const interrupt = (signal: NodeJS.Signals): void => {
      cut(`was stopped by ${signal}`)
      process.kill(process.pid, signal)
    }
    const timer = systemRuntime.setTimer(timeoutMs, () =>
      cut(`did not exit within ${timeoutMs} ms. Make it exit at the end of its standard input, or raise --timeout-ms`),
    )
    for (const signal of stopSignals) process.on(signal, interrupt)
    child.on('error', ({ code }: NodeJS.ErrnoException) => {
      const message = `${JSON.stringify(command)} cannot be started (${code}). Name an executable file or a command in PATH. No shell is used, so do not quote the command together with its arguments`
      reject(new CommandError(code === 'ENOENT' ? exitCodes.notFound : exitCodes.notExecutable, message))
    })
    child.on('close', (status, signal) => end(status === 0 ? undefined : `exited with ${signal ?? `code ${status}`}`))
    child.stdout.on('data', (chunk: Buffer) => {
      bytes += chunk.length
      chunks.push(chunk)
      if (bytes <= maxOutputBytes) return
      chunks.length = 0
      cut(`printed more than ${maxOutputBytes} bytes and was killed. Print each vector only once`)
    })
    // A broken pipe is no failure: the output of a port that stops reading is still compared.
    child.stdin.on('error', () => undefined).end(input)
  })
}
