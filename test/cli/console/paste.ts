/** Copies a command from a page by keyboard, and runs it in a project that has installed the package. */
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { shellWord } from '../../../src/base/shell-word.js'
import { bareEnvironment, program } from '../mandate.js'
import type { Page } from './chromium.js'

const maxTabs = 40

/** Waits for a command with these words, presses Tab until it is selected, and runs the selection. */
export async function paste(page: Page, words: string): Promise<{ readonly code: unknown; readonly output: string }> {
  const shown = "[...document.querySelectorAll('code')].filter((one) => one.checkVisibility())"
  await page.until(`${shown}.some((one) => one.textContent.includes('${words}'))`)
  for (let tabs = 0; tabs < maxTabs; tabs++) {
    await page.press('Tab')
    const selected = String(await page.evaluate('getSelection().toString()'))
    if (selected.includes(words)) return await runInProject(selected)
  }
  throw new Error(`Tab selects no command with "${words}"`)
}

function runInProject(command: string): ReturnType<typeof paste> {
  const cwd = mkdtempSync(join(tmpdir(), 'mandate-project-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const bin = join(cwd, 'node_modules', '.bin')
  mkdirSync(bin, { recursive: true })
  const script = `#!/bin/sh\nexec ${shellWord(process.execPath)} ${shellWord(program)} "$@"\n`
  writeFileSync(join(bin, 'mandate'), script, { mode: 0o755 })
  const env = bareEnvironment({ npm_config_offline: 'true', npm_config_update_notifier: 'false' })
  return new Promise((resolve) => {
    execFile('sh', ['-c', command], { cwd, env }, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, output: stdout + stderr }),
    )
  })
}
