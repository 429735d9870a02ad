/** The table of layers refuses planted mistakes. They are added to a copy of the source, which is checked once. */
import { spawnSync } from 'node:child_process'
import { appendFileSync, cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { ICruiseResult } from 'dependency-cruiser'
import { expect, onTestFinished, test } from 'vitest'
import { projectPath } from '../../support/project-root.js'

/** A file of `src/`, a line that is added to it, and the rule that must refuse that. */
const mistakes = [
  ['fleet/upward.ts', "import '../cli/exit-codes.js'", 'not-in-allowed'],
  ['fleet/lazy.ts', "await import('../cli/exit-codes.js')", 'not-in-allowed'],
  ['fleet/package.ts', "import 'kafkajs'", 'not-in-allowed'],
  ['fleet/timers.ts', "import 'node:timers'", 'not-in-allowed'],
  ['fleet/member/back-door.ts', "import type { Term } from '../../roles/term/term.js'", 'not-in-allowed'],
  ['fleet/serving/requests.ts', "import '../../kafka/requests/transaction.js'", 'not-in-allowed'],
  ['leases/sideways.ts', "import '../fleet/log/fleet-view.js'", 'not-in-allowed'],
  ['format/impure.ts', "import '../base/runtime.js'", 'not-in-allowed'],
  ['format/hash.ts', "import 'murmurhash'", 'not-in-allowed'],
  ['election/files.ts', "import 'fs'", 'not-in-allowed'],
  ['kafka/requests/sockets.ts', "import '../wire/connection.js'", 'not-in-allowed'],
  ['kafka/requests/typo.ts', "import './missing.js'", 'not-in-allowed'],
  ['services/sockets.ts', "import '../kafka/wire/connection.js'", 'not-in-allowed'],
  ['producer/upward.ts', "import type { Term } from '../roles/term/term.js'", 'not-in-allowed'],
  ['base/random.ts', "import 'node:crypto'", 'not-in-allowed'],
  ['fleet/new-folder/alone.ts', 'export const a = 1', 'folder-without-a-row'],
  ['new-folder/alone.ts', 'export const a = 1', 'folder-without-a-row'],
  ['loose.ts', 'export const a = 1', 'folder-without-a-row'],
  ['topics/table/judge.ts', "import type { Claims } from './claims.js'", 'cycle'],
] as const

test('each mistake is refused, and nothing else', () => {
  const folder = mkdtempSync(join(tmpdir(), 'mandate-layers-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  cpSync(projectPath('src'), join(folder, 'src'), { recursive: true })
  symlinkSync(projectPath('node_modules'), join(folder, 'node_modules'))
  for (const [file, line] of mistakes) {
    mkdirSync(dirname(join(folder, 'src', file)), { recursive: true })
    appendFileSync(join(folder, 'src', file), `${line}\n`)
  }
  const words = ['--config', projectPath('test', 'config', 'layers.mjs'), '--output-type', 'json', 'src']
  const options = { cwd: folder, encoding: 'utf8', maxBuffer: 2 ** 28 } as const
  const { summary }: ICruiseResult = JSON.parse(
    spawnSync(projectPath('node_modules', '.bin', 'depcruise'), words, options).stdout,
  )
  // A cycle is reported at any one of its files.
  const found = summary.violations.map(({ from, rule }) => `${rule.name} ${from.replace('claims', 'judge')}`)
  expect(found.toSorted()).toEqual(mistakes.map(([file, , rule]) => `${rule} src/${file}`).toSorted())
  expect(summary.error).toBe(mistakes.length)
})
