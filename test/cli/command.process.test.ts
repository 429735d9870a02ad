/** Which commands can be started, which are refused before `run` waits, and how they end. */
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Command, checkCommand } from '../../src/cli/run/command.js'
import { processTable, rowsOfPs } from '../../src/cli/run/process-table.js'
import { projectPath } from '../support/project-root.js'

const folder = mkdtempSync(join(tmpdir(), 'mandate-child-'))
afterAll(() => rmSync(folder, { recursive: true }))
afterEach(() => vi.unstubAllEnvs())

function fileOf(text: string, mode: number): string {
  const path = join(folder, `command-${mode}-${text.length}`)
  writeFileSync(path, text)
  chmodSync(path, mode)
  return path
}

describe('a command', () => {
  test('is looked for where the system looks, also without a PATH', () => {
    vi.stubEnv('PATH', undefined)
    expect(() => checkCommand('sh')).not.toThrow()
    vi.stubEnv('PATH', folder)
    expect(() => checkCommand('sh')).toThrow(expect.objectContaining({ exitCode: 127 }))
  })

  test('is looked for behind a folder of PATH that cannot be looked into', () => {
    const loop = join(folder, 'loop')
    symlinkSync(loop, loop)
    vi.stubEnv('PATH', `${loop}:/bin:/usr/bin`)
    expect(() => checkCommand('sh')).not.toThrow()
    expect(() => checkCommand('no-such-command')).toThrow(expect.objectContaining({ exitCode: 127 }))
    expect(() => checkCommand(join(loop, 'sh'))).toThrow(expect.objectContaining({ exitCode: 126 }))
  })

  // Only root can start a process and then lose the right to signal it.
  test.skipIf(process.getuid?.() !== 0)('that cannot be signalled is waited for, which is said once', () => {
    const program = projectPath('build', 'test', 'cli', 'programs', 'out-of-reach.js')
    const { status, stderr } = spawnSync(process.execPath, [program], { encoding: 'utf8' })
    expect(status).toBe(7)
    expect(stderr).toMatch(/^mandate: The command \(pid \d+\) cannot be signalled \(kill EPERM\).*\n$/)
  })

  test.each([
    ['no-such-command', 127],
    ['./no-such-command', 127],
    [tmpdir(), 127],
    ['', 127],
    [fileOf('#!/bin/sh\n', 0o644), 126],
  ])('that is not there or may not be executed is refused before any wait: %j', (name, exitCode) => {
    expect(() => checkCommand(name)).toThrow(expect.objectContaining({ exitCode }))
  })

  test('is looked for behind a file of its name that may not be executed, and each refusal has a way out', () => {
    const shadow = mkdtempSync(join(folder, 'shadow-'))
    writeFileSync(join(shadow, 'sh'), '')
    expect(() => checkCommand('sh', `${shadow}:/bin`)).not.toThrow()
    expect(() => checkCommand('sh', shadow)).toThrow('"sh" is not executable; run chmod +x')
    expect(() => checkCommand('hs', shadow)).toThrow('"hs" was not found; give the path of a file')
  })

  test('that the system refuses outright ends with 126 and the reason', () => {
    expect(() => Command.start('/bin/sh/below', [], {})).toThrow(
      expect.objectContaining({
        exitCode: 126,
        message: expect.stringMatching(/below" cannot be started: spawn ENOTDIR/),
      }),
    )
  })

  test('is known by all of its variables, and by a start time that ps gives alike in any zone', () => {
    const command = Command.start('sleep', ['600'], { MANDATE_ROLE: 'orders', MANDATE_TERM: '12' })
    onTestFinished(() => command.send('SIGKILL'))
    const { pid = 0 } = command
    const rows = rowsOfPs(pid)
    expect(rows).toMatchObject([{ pid, parent: process.pid, session: -pid, name: 'sleep' }])
    vi.stubEnv('TZ', 'Asia/Tokyo')
    expect(rowsOfPs(pid)).toEqual(rows)
    const hasTerm = (term: number) =>
      processTable(['MANDATE_ROLE=orders', `MANDATE_TERM=${term}`]).hasCommandVariables(pid)
    expect([hasTerm(12), hasTerm(1)]).toEqual([process.platform === 'linux', false])
  })

  test('whose interpreter is not there says so when it is started', async () => {
    const script = fileOf('#!/no/such/interpreter\n', 0o755)
    checkCommand(script)
    await expect(Command.start(script, [], {}).ended).rejects.toMatchObject({
      exitCode: 127,
      message: expect.stringContaining('the interpreter in its #! line'),
    })
  })

  test('without a first line of its own is a script of sh', async () => {
    expect(await Command.start(fileOf('exit 4\n', 0o755), [], {}).ended).toBe(4)
  })

  test('that a signal ended says which one', async () => {
    expect(await Command.start('sh', ['-c', 'kill -ABRT $$'], {}).ended).toBe('SIGABRT')
  })
})
