/** Runs Prometheus's own `promtool`. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { projectPath } from '../support/project-root.js'

export const missingPromtool: string | undefined =
  spawnSync('promtool', ['--version']).error && 'install promtool, which comes with Prometheus'

export const rulesPath: string = projectPath('examples/monitoring/alerts.yml')

export function promtool(words: readonly string[], input = ''): void {
  const { status, stdout, stderr } = spawnSync('promtool', words, { input, encoding: 'utf8' })
  expect(status, stdout + stderr).toBe(0)
}

/** Runs one group of promtool's unit tests under the rules of `path`. */
export function testRules(group: object, path: string = rulesPath, evaluatesEvery = '1m'): void {
  const folder = mkdtempSync(join(tmpdir(), 'mandate-promtool-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'test.json')
  writeFileSync(file, JSON.stringify({ rule_files: [path], evaluation_interval: evaluatesEvery, tests: [group] }))
  promtool(['test', 'rules', file])
}
