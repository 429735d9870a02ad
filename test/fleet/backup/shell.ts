/** Runs lines of a shell in a temporary folder, with `mandate` as a function. */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { bareEnvironment, program } from '../../cli/mandate.js'

export class Shell implements Disposable {
  readonly folder: string = mkdtempSync(join(tmpdir(), 'mandate-restore-'))
  readonly #env: Record<string, string>

  constructor(brokers: readonly string[], topic = '__coordination_state') {
    this.#env = bareEnvironment({ KAFKA_BROKERS: brokers.join(), NODE: process.execPath, MAIN: program, TOPIC: topic })
  }

  /** Rejects if a command fails. */
  run(lines: string): Promise<{ readonly stdout: string; readonly stderr: string }> {
    const script = `set -eo pipefail; mandate() { "$NODE" "$MAIN" "$@" --topic "$TOPIC"; }\n${lines}`
    return promisify(execFile)('bash', ['-c', script], { env: this.#env, cwd: this.folder, timeout: 600_000 })
  }

  [Symbol.dispose](): void {
    rmSync(this.folder, { recursive: true, force: true })
  }
}
