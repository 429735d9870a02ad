/**
 * No worker of `mandate run` overlaps the successor on Kafka, if its master is killed or it runs under `su`.
 *
 * The kernel is the judge: all processes of a command inherit one file lock, and the successor's command tries to take it.
 * `MANDATE_TEST_LAST_RELEASE=1` runs the last release in place of this tree.
 */
import { execFileSync } from 'node:child_process'
import { chmodSync, mkdtempSync, readlinkSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { passes } from '../../src/base/passes.js'
import { orUndefined } from '../../src/base/thrown.js'
import { CoordinationClient } from '../../src/index.js'
import type { Child, ChildEvent } from '../support/child.js'
import { describeUnless } from '../support/describe-unless.js'
import { eventually } from '../support/eventually.js'
import { rounds, tell } from '../support/form.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { monotonicNow } from '../support/live-member.js'
import { missingServer, nginx } from '../support/servers.js'
import { lastRelease, olderPackage } from '../system/interop/older-build.js'
import { isAlive, mandate } from './mandate.js'
import { nextOf, python, startWrapped, storyOf, untilGone } from './wrapped.js'

const graceMs = 4_000
const flags = ['--lease-ms', '12000', '--grace-ms', String(graceMs)]
const nginxWorkers = 3
const missingNginx = missingServer(nginx('', ''))
const missingRoot = process.getuid?.() === 0 ? undefined : 'only root may use su and runuser without a password'

/** Gives its arguments a terminal, and types Ctrl-C there when its own input ends. Their output bypasses the terminal. */
const inTerminal = `
import os, pty, sys
out, err = os.dup(1), os.dup(2)
pid, terminal = pty.fork()
if pid == 0:
    os.dup2(out, 1)
    os.dup2(err, 2)
    os.execvp(sys.argv[1], sys.argv[1:])
sys.stdin.read()
os.write(terminal, b"\\x03")
os.waitpid(pid, 0)
`

const folder = mkdtempSync(join(tmpdir(), 'mandate-leftovers-'))
chmodSync(folder, 0o755)
afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** A folder in which every user may write. */
function freshFolder(): string {
  const path = mkdtempSync(join(folder, 'round-'))
  chmodSync(path, 0o777)
  return path
}

/** A script that prints whether it has got the lock, and passes the lock on to the processes of `work`. */
function locking(lock: string, work: string): string {
  const path = join(freshFolder(), 'script')
  const lines = [
    `exec 9< ${lock}`,
    'if flock --nonblock 9; then alone=true; else alone=false; fi',
    `echo '{"event":"started","name":"script","pid":'$$',"isAlone":'$alone'}'`,
    work,
  ]
  writeFileSync(path, lines.join('\n'), { mode: 0o644 })
  return `. ${path}`
}

/** The words that start a worker, which tells of each TERM. It is a shell, because other users may not reach our Python. */
function workerCommand(name: string, atTerm: 'ends' | 'stays'): string {
  const path = join(freshFolder(), 'worker')
  const lines = [
    `say() { echo '{"event":"'$1'","name":"${name}","pid":'$$'}'; }`,
    `trap 'say term; ${atTerm === 'ends' ? 'say done; exit' : ''}' TERM`,
    `mkfifo ${path}.pipe && exec 8<> ${path}.pipe || exit`,
    'say started',
    'while :; do read -r line <&8; done',
  ]
  writeFileSync(path, lines.join('\n'), { mode: 0o644 })
  return `sh ${path}`
}

/** The words that start nginx in the foreground. Its workers overwrite their variables with a process title. */
function nginxCommand(): string {
  const prefix = freshFolder()
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`)
  const http = `http { access_log off; ${paths.join(' ')} server { listen unix:${prefix}/socket; return 204; } }`
  const main = `daemon off; worker_processes ${nginxWorkers}; pid pid; error_log stderr; events {}`
  writeFileSync(join(prefix, 'conf'), `${main} ${http}`)
  return `${nginx('', '').find()} -p ${prefix} -e stderr -c conf`
}

function childrenOf(parent: number, title: string): readonly number[] {
  const lines = execFileSync('ps', ['-o', 'pid=,args=', '--ppid', String(parent)], { encoding: 'utf8' }).split('\n')
  return lines.filter((line) => line.includes(title)).map((line) => Number.parseInt(line, 10))
}

function workersOf(master: number): Promise<readonly number[]> {
  return eventually(() => {
    const workers = childrenOf(master, 'nginx: worker process')
    expect(workers).toHaveLength(nginxWorkers)
    return workers
  })
}

/** The lock can judge only the processes that hold it. The end of the test kills those that still do. */
function expectToHold(lock: string, pids: readonly number[]): void {
  const holders = () => pids.filter((pid) => orUndefined(() => readlinkSync(`/proc/${pid}/fd/9`)) === lock)
  onTestFinished(() => {
    for (const pid of holders()) passes(() => process.kill(pid, 'SIGKILL'))
  })
  expect(holders()).toEqual(pids)
}

interface LeaderAndStandby {
  readonly role: string
  readonly lock: string
  readonly leader: Child
  /** The pid of the leader's script, which has just started. */
  readonly script: number
  /** Resolves when the successor's command has tried the lock. */
  readonly successor: () => Promise<ChildEvent>
}

describeWithKafka('the workers of mandate run', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  let client: CoordinationClient
  /** Words before `node` that replace the program after it. */
  let release: readonly string[] = []
  beforeAll(async () => {
    client = new CoordinationClient({ kafka: kafkaAt(cluster().bootstrap) })
    if (process.env.MANDATE_TEST_LAST_RELEASE !== '1') return
    const older = `${await olderPackage(lastRelease)}/dist/cli/main.js`
    release = ['sh', '-c', 'node=$1; shift 2; exec "$node" "$0" "$@"', older]
  })
  afterAll(() => client?.close())

  /** The test holds the role until both wait for it, so that the successor is ready from the command's first moment. */
  async function startPair(
    work: string,
    wrap = (script: string) => script,
    before: string[] = [],
  ): Promise<LeaderAndStandby> {
    const role = freshName('leftovers')
    const lock = join(folder, role)
    writeFileSync(lock, '', { mode: 0o644 })
    const held = await client.acquire(role)
    const waiting = async () => (await client.describe(role)).roster.filter((one) => one.memberId !== client.memberId)
    const start = (script: string, words: readonly string[]) =>
      startWrapped(cluster().bootstrap, role, script, { flags, before: [...words, ...release] })
    const leader = start(wrap(locking(lock, work)), before)
    await eventually(async () => (await waiting()).length === 1)
    const second = start(locking(lock, ''), [])
    await eventually(async () => (await waiting()).length === 2)
    await held.resign()
    const { pid, isAlone } = await nextOf(leader, 'script', 'started')
    expect([isAlone, second.events]).toEqual([true, []])
    return { role, lock, leader, script: Number(pid), successor: () => nextOf(second, 'script', 'started') }
  }

  describeUnless(missingNginx, 'of nginx', () => {
    async function overlapsAfterKill(afterMs: number): Promise<boolean> {
      const { lock, script: master, successor } = await startPair(`exec ${nginxCommand()}`)
      const due = delay(afterMs)
      expectToHold(lock, await workersOf(master))
      await due
      process.kill(master, 'SIGKILL')
      return (await successor()).isAlone !== true
    }

    test('end before the successor starts, after kill -9 of their master 1 to 10 s after its start', async () => {
      const kills = rounds(3, 20)
      const moments = Array.from({ length: kills }, (_, index) => Math.round(1_000 + (9_000 * index) / (kills - 1)))
      const overlaps: number[] = []
      const lane = async (): Promise<void> => {
        for (let afterMs = moments.shift(); afterMs !== undefined; afterMs = moments.shift()) {
          if (await overlapsAfterKill(afterMs)) overlaps.push(afterMs)
        }
      }
      await Promise.all([lane(), lane(), lane(), lane()])
      tell(`workers overlapped the successor after ${overlaps.length} of ${kills} kills`)
      expect(overlaps, 'the kills with an overlap, in ms after the start').toEqual([])
    })
  })

  describeUnless(missingRoot, 'of another user', () => {
    describe.each(['su', 'runuser'])('under %s -c', (switcher) => {
      // Not root, whose shell gets no session of its own.
      const as = (user: string) => (script: string) => `exec ${switcher} ${user} -s /bin/sh -c '${script}'`

      /** One worker ends at TERM, and one only at KILL. */
      async function startWorkers(
        before?: string[],
      ): Promise<LeaderAndStandby & { readonly workers: readonly number[] }> {
        const work = `${workerCommand('tidy', 'ends')} & ${workerCommand('stubborn', 'stays')}; true`
        const pair = await startPair(work, as('nobody'), before)
        const started = await Promise.all(['tidy', 'stubborn'].map((name) => nextOf(pair.leader, name, 'started')))
        const workers = started.map(({ pid }) => Number(pid))
        expectToHold(pair.lock, workers)
        return { ...pair, workers }
      }

      async function expectOneTermEach(leader: Child): Promise<void> {
        await leader.ended
        expect(storyOf(leader, 'tidy')).toEqual(['started', 'term', 'done'])
        expect(storyOf(leader, 'stubborn')).toEqual(['started', 'term'])
      }

      test.each(['SIGTERM', 'SIGKILL'] as const)('end before the successor starts, after %s', async (signal) => {
        const { leader, successor } = await startWorkers()
        process.kill(leader.pid, signal)
        expect(await successor()).toMatchObject({ isAlone: true })
        await expectOneTermEach(leader)
      })

      test('end before the successor starts, after Ctrl-C in a terminal', async () => {
        const { leader, successor } = await startWorkers([python, '-c', inTerminal])
        leader.endInput()
        expect(await successor()).toMatchObject({ isAlone: true })
        await expectOneTermEach(leader)
      })

      test('end within their grace after depose', async () => {
        const { role, leader, script, workers } = await startWorkers()
        const deposed = mandate(['depose', role, '--yes', '-b', cluster().bootstrap.join()])
        // The shell dies of the first TERM, which begins the grace.
        await untilGone(script)
        const began = monotonicNow()
        await eventually(() => !workers.some(isAlive) || !isAlive(leader.pid))
        const tookMs = Math.round(monotonicNow() - began)
        expect(workers.filter(isAlive)).toEqual([])
        tell(`${switcher}: the last worker ended ${tookMs} ms after the shell (grace ${graceMs} ms)`)
        // A busy machine delays both the KILL and the look at it.
        expect(tookMs).toBeLessThan(1.5 * graceMs)
        expect((await deposed).code).toBe(0)
        await expectOneTermEach(leader)
      })

      describeUnless(missingNginx, 'of nginx, in a login shell without the variables', () => {
        test.each(['SIGTERM', 'SIGKILL'] as const)('end before the successor starts, after %s', async (signal) => {
          const { lock, leader, script, successor } = await startPair(`${nginxCommand()}; true`, as('--login nobody'))
          const master = Number(await eventually(() => childrenOf(script, 'nginx: master')[0] ?? false))
          expectToHold(lock, [master, ...(await workersOf(master))])
          process.kill(leader.pid, signal)
          expect(await successor()).toMatchObject({ isAlone: true })
        })

        test('live on and are named if their master is killed, because the wrapper then exits with 137', async () => {
          const { lock, leader, script, successor } = await startPair(`exec ${nginxCommand()}`, as('--login nobody'))
          const workers = await workersOf(script)
          expectToHold(lock, workers)
          await delay(1_000)
          process.kill(script, 'SIGKILL')
          expect(await successor()).toMatchObject({ isAlone: false })
          await untilGone(leader.pid)
          expect(workers.filter(isAlive)).toEqual(workers)
          for (const pid of workers) expect(leader.stderr).toMatch(new RegExp(`\\b${pid}\\b`))
        })
      })
    })
  })
})
