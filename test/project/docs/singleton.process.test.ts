/** The recipes of the singleton guide, as printed. Only the folder and the dev broker's address differ. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { passes } from '../../../src/base/passes.js'
import { CoordinationClient } from '../../../src/index.js'
import { startDevBroker } from '../../../src/testing/index.js'
import { findProgram } from '../../../tools/brokers/requirements.js'
import { bareEnvironment, program } from '../../cli/mandate.js'
import { describeUnless } from '../../support/describe-unless.js'
import { eventually } from '../../support/eventually.js'
import { silentLogger } from '../../support/logger.js'
import { sectionOf } from './pages.js'

const page = 'docs/guides/singleton.md'

/** A folder with the package and the page's files, and a dev broker. All commands print into one file, in real order. */
async function machine() {
  const broker = await startDevBroker()
  onTestFinished(() => broker.close())
  const client = new CoordinationClient({ kafka: broker.cluster, logger: silentLogger })
  onTestFinished(() => client.close())
  const folder = mkdtempSync(join(tmpdir(), 'mandate-singleton-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const output = join(folder, 'output')

  const blocks = (heading: string): string[] =>
    [...sectionOf(page, heading).matchAll(/^```\w+\n(.*?)^```$/gms)].map(([, code = '']) =>
      code.replaceAll('/opt/app', folder).replaceAll('localhost:9092', broker.bootstrap.join()),
    )
  const save = (name: string, text: string): void => writeFileSync(join(folder, name), text, { mode: 0o755 })
  const [backup = '', lockCommand = ''] = blocks('## Run a script under a lock')
  const [worker = '', wrapper = '', workerCommand = ''] = blocks('## Keep one worker running')
  save('backup.sh', backup)
  save('worker.py', worker)
  save('worker.sh', wrapper)
  save('package.json', '{}')
  mkdirSync(join(folder, 'node_modules/.bin'), { recursive: true })
  // Only an install makes the program executable.
  save('node_modules/.bin/mandate', `#!/bin/sh\nexec node '${program}' "$@"\n`)

  /** Starts the line in a process group of its own, as a terminal, cron and systemd do. */
  function start(line: string, env = bareEnvironment({ npm_config_update_notifier: 'false' })) {
    const file = openSync(output, 'a')
    const child = spawn('/bin/sh', ['-c', `exec ${line}`], {
      cwd: folder,
      env,
      detached: true,
      stdio: ['ignore', file, file],
    })
    closeSync(file)
    const pid = Number(child.pid)
    onTestFinished(() => void passes(() => process.kill(-pid, 'SIGKILL')))
    return { pid, code: once(child, 'exit').then(([code]) => code) }
  }
  const lines = (): string[] => readFileSync(output, 'utf8').split('\n').slice(0, -1)
  const hasStandby = async (role: string): Promise<boolean> => {
    const { holder, roster } = await client.describe(role)
    return roster.some(({ memberId }) => memberId !== holder)
  }
  return { blocks, save, start, lines, hasStandby, lockCommand, workerCommand, wrapper }
}

/** The lines of the page's programs without repeats, and with each term as its rank. */
function story(lines: readonly string[]): readonly string[] {
  const told = lines.filter((line) => /^(backup|work)/.test(line)).filter((line, index, all) => line !== all[index - 1])
  const terms = [...new Set(told.flatMap((line) => /\d+$/.exec(line)?.[0] ?? []))].sort((a, b) => Number(a) - Number(b))
  return told.map((line) => line.replace(/\d+$/, (term) => String(terms.indexOf(term) + 1)))
}

test('two starts of the script run one after the other', async () => {
  const { start, lines, lockCommand } = await machine()
  expect(await Promise.all([start(lockCommand).code, start(lockCommand).code])).toEqual([0, 0])
  expect(story(lines())).toEqual(['backup begins in term 1', 'backup ends', 'backup begins in term 2', 'backup ends'])
})

test('the cron line runs on one of three machines, and the others print nothing', async () => {
  const { blocks, start, lines } = await machine()
  const crontab = blocks('## Run a cron line once')[0]?.trimEnd().split('\n') ?? []
  const line = crontab.pop()?.split(' ').slice(5).join(' ') ?? ''
  // cron passes only the crontab's variables. The page says to add the folder of `node`.
  const env = Object.fromEntries(crontab.map((setting) => setting.split('=')))
  env.PATH += `:${dirname(process.execPath)}`
  const codes = await Promise.all([1, 2, 3].map(() => start(line, env).code))
  expect(codes.sort()).toEqual([0, 12, 12])
  expect(lines()).toEqual([expect.stringMatching(/^backup begins in term \d+$/), 'backup ends'])
})

describeUnless(findProgram('python3') === undefined ? 'python3 is not installed' : undefined, 'the worker', () => {
  type Machine = Awaited<ReturnType<typeof machine>>

  async function expectHandover(
    { lines, hasStandby }: Machine,
    start: () => { pid: number },
    stop: (pid: number) => void,
  ) {
    const { pid } = start()
    await eventually(() => story(lines()).length > 0)
    start()
    await eventually(() => hasStandby('worker'))
    stop(pid)
    await eventually(() => story(lines()).includes('working in term 2'))
    expect(story(lines())).toEqual(['working in term 1', 'worker stopped', 'working in term 2'])
  }

  test('hands over at Ctrl-C', async () => {
    const here = await machine()
    await expectHandover(
      here,
      () => here.start(here.workerCommand),
      (pid) => process.kill(-pid, 'SIGINT'),
    )
  })

  test.each([
    ['SIGTERM', 'exec python3'],
    ['SIGTERM', 'python3'],
    ['SIGKILL', 'python3'],
  ])("hands over when the unit's main process gets %s, and the wrapper ends with %s", async (signal, call) => {
    const here = await machine()
    // A shell may turn its last command into an `exec`.
    here.save('worker.sh', `${here.wrapper.replace('exec python3', call)}exit\n`)
    const [unit = ''] = here.blocks('## Run it under systemd')
    const setting = (name: string): string => new RegExp(`^${name}=(.*)`, 'm').exec(unit)?.[1] ?? ''
    const line = `env ${setting('Environment')} ${setting('ExecStart')}`
    await expectHandover(
      here,
      () => here.start(line),
      (pid) => process.kill(pid, signal),
    )
  })
})
