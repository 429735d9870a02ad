/** Which of its command's descendants `mandate run` stops, when, and which it leaves alone. */
import { spawn, spawnSync } from 'node:child_process'
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { passes } from '../../src/base/passes.js'
import { processRow, processTable, rowsOfPs } from '../../src/cli/run/process-table.js'
import { type DevBroker, startDevBroker } from '../../src/testing/index.js'
import type { Child } from '../support/child.js'
import { eventually } from '../support/eventually.js'
import { freshName } from '../support/kafka-suites.js'
import { monotonicNow } from '../support/live-member.js'
import { isAlive, mandate, program } from './mandate.js'
import { nextOf, python, startWrapped, storyOf, untilGone, untilSeen, type WrappedOptions } from './wrapped.js'

const folder = mkdtempSync(join(tmpdir(), 'mandate-descendants-'))
let broker: DevBroker
beforeAll(async () => {
  broker = await startDevBroker()
})
afterAll(async () => {
  await broker.close()
  rmSync(folder, { recursive: true })
})

/** A test that waits for half of this grace times out. */
const endlessGrace = ['--lease-ms', '900000', '--grace-ms', '450000']
vi.setConfig({ testTimeout: 200_000 })
const graceMs = 4_000
const shortGrace = ['--grace-ms', String(graceMs)]

function start(script: string, options: WrappedOptions = {}, role = freshName('wrapped')): Child {
  return startWrapped(broker.bootstrap, role, script, { flags: endlessGrace, ...options })
}

async function pidsOf(run: Child, ...names: readonly string[]): Promise<readonly number[]> {
  return Promise.all(names.map(async (name) => Number((await nextOf(run, name, 'started')).pid)))
}

/** Resolves when the worker's parent has ended, and the kernel has given it another. */
async function untilOrphan(run: Child, pid: number): Promise<void> {
  await eventually(() => processRow(processRow(pid)?.parent ?? 0)?.session !== run.pid)
}

describe('the successor starts after the worker has ended', () => {
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ scripts: { start: 'eval "$WORK"; echo' } }))
  test.each([
    ['under sh', 'sh', '@; echo done >&2', 'SIGTERM', 1],
    ['under bash', 'bash', '@; echo done >&2', 'SIGTERM', 1],
    ['under two wrappers and a pipe', 'sh', `sh -c '@; true' | (trap '' TERM; cat); true`, 'SIGTERM', 1],
    ['under npm start', 'sh', `WORK='@' exec npm --silent --prefix ${folder} start`, 'SIGTERM', 1],
    ['without the variables', 'sh', 'env -i @; true', 'SIGTERM', 1],
    ['after TERM to the group', 'sh', '@; true', 'SIGTERM', -1],
    ['after INT', 'sh', '@ & wait', 'SIGINT', 1],
    ['after a HUP that kills the script', 'sh', '@; true', 'SIGHUP', 1],
    ['below timeout, which signals its group', 'sh', `exec timeout 1h sh -c '@; true'`, 'SIGTERM', 1],
    ['after a USR1 that kills the script', 'sh', '@; true', 'SIGUSR1', 1],
  ] as const)('%s', async (_, shell, script, signal, sign) => {
    const role = freshName('wrapped')
    const worker = `$WORKER a lock=${join(folder, role)}`
    const first = start(script.replace('@', `${worker} cleanup=1`), { shell }, role)
    await nextOf(first, 'a', 'started')
    const second = start(worker, {}, role)
    await eventually(async () =>
      (await mandate(['describe', role, '-b', broker.bootstrap.join()])).stdout.includes(`-${second.pid}-`),
    )
    process.kill(sign * first.pid, signal)
    expect(await nextOf(second, 'a', 'started')).toMatchObject({ isAlone: true })
    await first.ended
    expect(storyOf(first, 'a')).toEqual(['started', 'term', 'done'])
  })
})

test('a deposed leader starts its command again only after the worker has ended', async () => {
  const role = freshName('wrapped')
  const flags = ['--restart', '--lease-ms', '10000', '--grace-ms', '3000']
  const run = start(`$WORKER a cleanup=600 lock=${join(folder, role)}; true`, { flags }, role)
  await nextOf(run, 'a', 'started')
  await mandate(['depose', role, '--yes', '-b', broker.bootstrap.join()])
  expect(await nextOf(run, 'a', 'started')).toMatchObject({ isAlone: true })
  expect(storyOf(run, 'a')).toEqual(['started', 'term', 'started'])
})

describe('a parent stops its children in its own order', () => {
  test('a script that traps TERM and waits', async () => {
    const stop = 'kill $a; wait $a; kill $b; wait $b; exit 3'
    const run = start(`trap '${stop}' TERM; $WORKER a cleanup=0.5 & a=$!; $WORKER b & b=$!; wait`)
    await pidsOf(run, 'a', 'b')
    process.kill(run.pid, 'SIGTERM')
    expect(await run.ended).toEqual({ code: 3, signal: null })
    expect(run.events.slice(2).map(({ name, event }) => `${name} ${event}`)).toEqual([
      'a term',
      'a done',
      'b term',
      'b done',
    ])
  })

  test('a pre-forking server under a wrapper', async () => {
    const run = start('$WORKER s forks=2 cleanup=0.3; true')
    await pidsOf(run, 's', 's-0', 's-1')
    process.kill(run.pid, 'SIGTERM')
    expect(await run.ended).toEqual({ code: null, signal: 'SIGTERM' })
    const told = run.events.slice(3).map(({ name, event }) => `${name} ${event}`)
    expect(told).toEqual(['s term', 's-0 term', 's-0 done', 's-1 term', 's-1 done', 's done'])
  })

  test('an inner mandate run', async () => {
    const inner = `${process.execPath} ${program} run ${freshName('inner')} -b ${broker.bootstrap.join()} ${endlessGrace.join(' ')}`
    const run = start(`exec ${inner} -- sh -c '$WORKER a cleanup=1; true'`)
    await pidsOf(run, 'a')
    process.kill(run.pid, 'SIGTERM')
    await run.ended
    expect(storyOf(run, 'a')).toEqual(['started', 'term', 'done'])
  })

  test('a worker that has had TERM from its script finishes its cleanup', async () => {
    const run = start(`trap 'kill $!' TERM; $WORKER a cleanup=1 & wait`)
    await pidsOf(run, 'a')
    process.kill(run.pid, 'SIGTERM')
    await run.ended
    expect(storyOf(run, 'a')).toEqual(['started', 'term', 'done'])
  })
})

describe('within the grace', () => {
  test.each([
    ['whose script has a handler that passes nothing on', `trap 'exit' TERM; $WORKER a & wait`, 'SIGTERM', 1],
    ['in a process group of its own, after TERM to the group', 'timeout 600 $WORKER a; true', 'SIGTERM', -1],
    ['whose script exits in its trap for HUP', `trap 'exit 1' HUP TERM; $WORKER a & wait`, 'SIGHUP', 1],
    ['in the background, after Ctrl-C', '$WORKER a & wait', 'SIGINT', -1],
  ] as const)('TERM comes at half of it to a worker %s', async (_, script, signal, sign) => {
    const run = start(script, { flags: shortGrace })
    await pidsOf(run, 'a')
    const at = monotonicNow()
    process.kill(sign * run.pid, signal)
    expect(Number((await nextOf(run, 'a', 'term')).at) - at).toBeGreaterThanOrEqual(graceMs / 2)
    await run.ended
  })

  test('KILL comes at its end to all, also below a script that ignores TERM', async () => {
    const run = start(`trap '' TERM; $WORKER a; true`, { flags: shortGrace })
    await pidsOf(run, 'a')
    const at = monotonicNow()
    process.kill(run.pid, 'SIGTERM')
    expect(await run.ended).toEqual({ code: 137, signal: null })
    expect(monotonicNow() - at).toBeGreaterThanOrEqual(graceMs)
    expect(storyOf(run, 'a')).toEqual(['started'])
  })

  test('a trap that forks leaves nothing', async () => {
    const forks = 'for i in $(seq 48); do (sleep 600 &); done; exit'
    const run = start(`trap '${forks}' TERM; $WORKER a & wait`, { flags: shortGrace })
    await pidsOf(run, 'a')
    process.kill(run.pid, 'SIGTERM')
    await untilGone(run.pid)
    expect(processTable([]).rows.filter(({ session }) => session === run.pid)).toEqual([])
  })
})

const leftoversOf = (run: Child): readonly number[] =>
  (
    /has left these processes running: (.*)\. They may run beside/.exec(run.stderr)?.[1]?.match(/(?<=pid |, )\d+/g) ??
    []
  ).map(Number)

async function expectNamed(run: Child, ...pids: readonly (number | undefined)[]): Promise<void> {
  await eventually(() => expect(new Set(leftoversOf(run))).toEqual(new Set(pids)))
}

describe('a command that dies of a signal', () => {
  test.each(['SIGKILL', 'SIGTERM', 'SIGABRT'] as const)('takes its workers along, at %s', async (signal) => {
    const run = start('ulimit -c 0; setsid $WORKER daemon & $WORKER a cleanup=0.5; true')
    const [daemon, worker = 0] = await pidsOf(run, 'daemon', 'a')
    process.kill(Number(processRow(worker)?.parent), signal)
    await untilGone(run.pid)
    expect([isAlive(worker), isAlive(daemon)]).toEqual([false, true])
    await expectNamed(run, daemon)
    expect(storyOf(run, 'a')).toEqual(['started', 'term', 'done'])
  })

  test('takes along workers that have overwritten their variables', async () => {
    const run = start('$WORKER first & exec $WORKER s forks=2 title=1')
    const [master = 0, ...workers] = await pidsOf(run, 's', 's-0', 's-1')
    await untilSeen(run)
    process.kill(master, 'SIGKILL')
    await untilGone(run.pid)
    expect([workers.map(isAlive), run.stderr]).toEqual([[false, false], ''])
  })
})

test.each(['exit 0', 'exit 1', 'exit 137', 'kill -PIPE $$'])(
  'a script that ends with "%s" keeps what it has started, and one line names it',
  async (end) => {
    const go = join(folder, freshName('go'))
    const starts = 'nohup $WORKER a & setsid $WORKER b & ($WORKER c title=1 &)'
    const run = start(`${starts}; until [ -e ${go} ]; do sleep 0.05; done; ${end}`)
    const pids = await pidsOf(run, 'a', 'b', 'c')
    writeFileSync(go, '')
    await untilGone(run.pid)
    await expectNamed(run, ...pids)
    expect([pids.map(isAlive), run.stderr.split('\n').length]).toEqual([[true, true, true], 2])
  },
)

test.runIf(process.platform === 'linux')('a leftover is named by its program, not by its main thread', async () => {
  // Node.js 24 names its thread so by itself.
  const worker = join(folder, 'renamed.cjs')
  const ready = join(folder, freshName('ready'))
  const steps = `fs.writeFileSync('/proc/self/comm', 'MainThread'); fs.writeFileSync('${ready}', '')`
  writeFileSync(worker, `const fs = require('node:fs'); ${steps}; setTimeout(() => {}, 200_000)`)
  const run = start(`${process.execPath} ${worker} & until [ -e ${ready} ]; do sleep 0.05; done`)
  const [pid] = await vi.waitUntil(() => leftoversOf(run).length > 0 && leftoversOf(run), { timeout: 100_000 })
  process.kill(Number(pid), 'SIGKILL')
  expect(run.stderr).toContain(`running: ${basename(process.execPath)} (pid ${pid}).`)
})

describe('a stop spares', () => {
  test('a daemon with its own session and an earlier orphan, but not a worker under nohup', async () => {
    const run = start('setsid $WORKER daemon & ($WORKER orphan &); nohup $WORKER nohup & wait')
    const [daemon = 0, orphan = 0, nohup] = await pidsOf(run, 'daemon', 'orphan', 'nohup')
    await untilOrphan(run, orphan)
    process.kill(run.pid, 'SIGTERM')
    await untilGone(run.pid)
    expect([daemon, orphan, nohup].map(isAlive)).toEqual([true, true, false])
    expect([storyOf(run, 'daemon'), storyOf(run, 'orphan')]).toEqual([['started'], ['started']])
    await expectNamed(run, daemon, orphan)
  })

  test('the leftovers of a command that ends by itself, also after a reload', async () => {
    const go = join(folder, freshName('go'))
    const run = start(`trap 'touch ${go}' HUP; $WORKER a & until [ -e ${go} ]; do sleep 0.05; done`)
    const [pid] = await pidsOf(run, 'a')
    process.kill(run.pid, 'SIGHUP')
    await untilGone(run.pid)
    expect([isAlive(pid), storyOf(run, 'a')]).toEqual([true, ['started']])
  })

  test('a worker under nohup at a hangup of the terminal', async () => {
    const run = start('nohup $WORKER a & wait')
    const [pid] = await pidsOf(run, 'a')
    process.kill(-run.pid, 'SIGHUP')
    await untilGone(run.pid)
    expect([isAlive(pid), storyOf(run, 'a')]).toEqual([true, ['started']])
    await expectNamed(run, pid)
  })

  test.each(['SIGTERM', 'SIGKILL'] as const)(
    'the neighbours of mandate in its process group, at %s',
    async (signal) => {
      const neighbours = '$WORKER beside & ($WORKER orphan &); "$@"; sleep 600'
      const run = start('$WORKER a; true', { before: ['sh', '-c', neighbours, 'sh'] })
      const [worker = 0, ...others] = await pidsOf(run, 'a', 'beside', 'orphan')
      const ofMandate = processRow(processRow(worker)?.parent ?? 0)?.parent
      process.kill(Number(ofMandate), signal)
      await Promise.all([untilGone(worker), untilGone(ofMandate)])
      expect(others.map(isAlive)).toEqual([true, true])
      expect([storyOf(run, 'beside'), storyOf(run, 'orphan')]).toEqual([['started'], ['started']])
    },
  )
})

describe('after kill -9 of mandate', () => {
  test('the worker gets one TERM, and a daemon is spared', async () => {
    const run = start('setsid $WORKER daemon & $WORKER a cleanup=0.5; true')
    const [daemon] = await pidsOf(run, 'daemon', 'a')
    process.kill(run.pid, 'SIGKILL')
    await nextOf(run, 'a', 'done')
    expect([storyOf(run, 'a'), isAlive(daemon)]).toEqual([['started', 'term', 'done'], true])
    await expectNamed(run, daemon)
    expect(run.stderr).toMatch(/^mandate: Stopping the command, because its mandate run has died\n[^\n]*\n$/)
  })

  test('the shell stops the command, if a deploy has deleted Node.js or the package', async () => {
    const node = join(folder, freshName('node'))
    copyFileSync(process.execPath, node)
    const before = ['sh', '-c', `shift; exec ${node} "$@"`, 'sh']
    const run = start('$WORKER first & setsid $WORKER daemon & $WORKER a cleanup=600; true', {
      before,
      flags: shortGrace,
    })
    const [daemon, worker] = await pidsOf(run, 'daemon', 'a')
    await untilSeen(run)
    rmSync(node)
    process.kill(run.pid, 'SIGKILL')
    await untilGone(worker)
    expect([storyOf(run, 'a'), isAlive(daemon)]).toEqual([['started', 'term'], true])
    expect(run.stderr).toMatch(new RegExp(`its mandate run has died: pid [\\d ]+ ${worker}\\n`))
    expect(run.stderr).toContain(`beside the next leader's command: pid ${daemon}\n`)
  })

  test.each([
    ['mandate', 1],
    ['the group', -1],
  ])('a stop that began with TERM to %s ends without a second TERM', async (_, sign) => {
    const run = start('$WORKER a cleanup=600; true', { flags: shortGrace })
    const [pid] = await pidsOf(run, 'a')
    process.kill(sign * run.pid, 'SIGTERM')
    await nextOf(run, 'a', 'term')
    // No event shows that `mandate` has told its watchdog of the stop. A slow machine may even finish the stop.
    await delay(graceMs / 4)
    passes(() => process.kill(run.pid, 'SIGKILL'))
    await run.ended
    expect([storyOf(run, 'a'), isAlive(pid)]).toEqual([['started', 'term'], false])
  })

  test('the command is stopped although a deploy has deleted a file of NODE_OPTIONS', async () => {
    const preload = join(folder, 'preload.cjs')
    writeFileSync(preload, '')
    const run = start('$WORKER a; true', { before: ['env', `NODE_OPTIONS=--require ${preload}`] })
    await pidsOf(run, 'a')
    rmSync(preload)
    process.kill(run.pid, 'SIGKILL')
    await nextOf(run, 'a', 'done')
  })

  test('and of its group, a worker in another group ends too', async () => {
    const run = start('timeout 600 $WORKER a; true', { flags: [...shortGrace, '--log-level', 'silent'] })
    const [pid] = await pidsOf(run, 'a')
    process.kill(-run.pid, 'SIGKILL')
    await untilGone(pid)
    expect(run.stderr).toBe('')
  })
})

const mayUnshare = spawnSync('unshare', ['--pid', '--fork', '--mount-proc', 'true']).status === 0

describe.skipIf(!mayUnshare)('in a container', () => {
  test('as process 1, the zombies that nobody reaps do not hold up the stop', async () => {
    const before = ['unshare', '--pid', '--fork', '--mount-proc', '--kill-child']
    const run = start('$WORKER a cleanup=0.5; true', { before })
    await pidsOf(run, 'a')
    process.kill(Number(processTable([]).rows.find(({ parent }) => parent === run.pid)?.pid), 'SIGTERM')
    expect(await run.ended).toEqual({ code: 143, signal: null })
    expect(storyOf(run, 'a')).toEqual(['started', 'term', 'done'])
  })

  test('without sh, the command runs and is stopped', async () => {
    const hidden = 'mount --bind /dev/null /bin/sh && exec "$@"'
    const run = start('$WORKER a; true', {
      shell: 'bash',
      before: ['unshare', '--mount', 'bash', '-c', hidden, 'bash'],
    })
    await pidsOf(run, 'a')
    process.kill(run.pid, 'SIGTERM')
    expect(await run.ended).toEqual({ code: null, signal: 'SIGTERM' })
    expect([storyOf(run, 'a'), run.stderr]).toEqual([['started', 'term', 'done'], ''])
  })

  test('where sh is bash, TMOUT does not stop the command', async () => {
    const asBash = 'mount --bind /bin/bash /bin/sh && TMOUT=1 exec "$@"'
    const run = start('sleep 3; exit 3', { before: ['unshare', '--mount', 'bash', '-c', asBash, 'bash'] })
    expect([await run.ended, run.stderr]).toEqual([{ code: 3, signal: null }, ''])
  })

  test('a process that may not be killed is named and left', async () => {
    // Without this capability, root may signal only the processes of root.
    const before = ['setpriv', '--bounding-set', '-kill']
    const script = `setpriv --reuid 65534 sh -c 'echo "{\\"event\\":\\"started\\",\\"name\\":\\"a\\",\\"pid\\":$$}"; exec sleep 600'; true`
    const run = start(script, { before, flags: ['--grace-ms', '500'] })
    const [pid] = await pidsOf(run, 'a')
    process.kill(run.pid, 'SIGTERM')
    await untilGone(run.pid)
    await eventually(() => expect(run.stderr).toContain(`still run after SIGKILL: pid ${pid}.`))
  })
})

test('ps and /proc agree on a process whose name looks like the fields after it', async () => {
  const path = join(folder, 'a) Z 1 (b')
  writeFileSync(path, readFileSync('/bin/sleep'), { mode: 0o755 })
  const child = spawn(path, ['600'], { detached: true, argv0: 'sleep' })
  onTestFinished(() => void child.kill('SIGKILL'))
  const { pid = 0 } = child
  const row = {
    id: expect.stringMatching(`^${pid} .`),
    pid,
    parent: process.pid,
    group: pid,
    session: pid,
    name: 'a) Z 1 (b',
    startedAt: expect.any(Number),
    catchesSigterm: false,
  }
  expect(processRow(pid)).toEqual({ ...row, ignoresHup: false })
  expect(rowsOfPs(pid)).toEqual([{ ...row, ignoresHup: true }])
  expect(rowsOfPs(process.pid)[0]?.startedAt).toBeLessThanOrEqual(Number(rowsOfPs(pid)[0]?.startedAt))
  expect(rowsOfPs()).toContainEqual(rowsOfPs(pid)[0])
})

test('a process runs until its last thread has ended', async () => {
  const lines = [
    'import ctypes, os, sys, threading',
    'threading.Thread(target=lambda: (sys.stdin.read(), os._exit(0))).start()',
    'ctypes.CDLL(None).pthread_exit(None)',
  ]
  const child = spawn(python, ['-c', lines.join('\n')])
  onTestFinished(() => void child.kill('SIGKILL'))
  const { pid = 0 } = child
  await eventually(() => readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') Z '))
  expect([isAlive(pid), processRow(pid)?.pid]).toEqual([true, pid])
  child.stdin.end()
  await untilGone(pid)
  expect(processRow(pid)).toBeUndefined()
})

test('ps lists the processes of other users too', () => {
  const stranger = spawn('sleep', ['600'], { cwd: '/', ...(process.getuid?.() === 0 && { uid: 65_534 }) })
  onTestFinished(() => void stranger.kill('SIGKILL'))
  expect(rowsOfPs().map(({ pid }) => pid)).toEqual(expect.arrayContaining([1, stranger.pid]))
})
