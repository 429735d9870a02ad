/** Which signals the command of `run` and its workers get, and when. A signal to `run` alone is passed on after 200 ms. */
import childProcess, { type ChildProcess } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { Readable } from 'node:stream'
import { describe, expect, test, vi } from 'vitest'
import type { ExitStatus } from '../../src/cli/exit-codes.js'
import { Command } from '../../src/cli/run/command.js'
import { newestPid, processTable } from '../../src/cli/run/process-table.js'
import { supervise } from '../../src/cli/run/supervise.js'
import { fakeLeadership } from '../../src/testing/index.js'
import { watched } from '../kafka/requests/support.js'
import { silentLogger } from '../support/logger.js'
import { clock, cluster, newClient } from '../support/memory.js'
import { projectPath } from '../support/project-root.js'
import { exits, Program, printed, programNamed, running, takeSignals, useMachine } from './machine.js'

useMachine()

const grace = { onLossMs: 1_010, onRequestMs: 3_000 }

function start(diesOf: Program['diesOf'], onLossMs = grace.onLossMs) {
  const leadership = fakeLeadership({ role: 'orders', memberId: 'a', term: 7, token: '4:2' })
  const { signals, raise } = takeSignals()
  const supervision = { leaseMs: 30_000, grace: { ...grace, onLossMs }, signals, isSilent: false }
  const ended = watched(supervise(leadership, ['script'], { MANDATE_ATTEMPT: '2' }, supervision))
  const command = Object.assign(programNamed('script'), { diesOf })
  const signalGroup = (signal: NodeJS.Signals): void => {
    for (const program of running) if (!program.options.detached) program.kill(signal)
    raise(signal)
  }
  return { leadership, raise, signalGroup, command, end: () => ended.now().value }
}

/** The command exits by itself, and `run` gets the ticks that it needs to notice. */
async function exit(command: Program, status: ExitStatus): Promise<void> {
  command.end(status)
  await clock.advance(0)
}

test.each([0, 3, 137, 'SIGPIPE'] as const)(
  'a command that ends by itself with %s keeps its workers, names them, and leaves no helper, timer or exit handler',
  async (status) => {
    const handlers = process.listenerCount('exit')
    const { command, end } = start('any signal')
    const workers = [command.fork(), command.fork()]
    await clock.advance(1_000)
    await exit(command, status)
    await clock.advance(250)
    expect([end(), running, clock.pendingTimers]).toEqual([{ status }, workers, 0])
    expect(printed).toEqual([expect.stringContaining(`running: worker (pid ${workers[0]?.pid}, ${workers[1]?.pid}).`)])
    expect(process.listenerCount('exit')).toBe(handlers)
  },
)

test('a helper that ends just after the command is not named', async () => {
  const { command, end } = start('any signal')
  const helper = command.fork()
  await clock.advance(1_000)
  await exit(command, 0)
  await clock.advance(100)
  helper.end(0)
  await clock.advance(50)
  expect([end(), printed]).toEqual([{ status: 0 }, []])
})

test.each(['SIGKILL', 'SIGSEGV', 'SIGTERM', 'SIGHUP'] as const)(
  'the workers of a command that dies of %s end before the handover, although they have no variables',
  async (status) => {
    const { command, end } = start('any signal')
    const worker = Object.assign(command.fork('SIGKILL'), { ignoresHup: true })
    await clock.advance(1_000)
    await exit(command, status)
    await clock.advance(2_999)
    expect(end()).toBeUndefined()
    await clock.advance(100)
    expect([worker.got, end(), printed]).toEqual([['SIGTERM at 1000', 'SIGKILL at 4000'], { status }, []])
  },
)

test('looks that take much CPU time become rare', async () => {
  vi.mocked(process.cpuUsage).mockReturnValue({ user: 1_000, system: 2_000 })
  start('any signal')
  await clock.advance(100_000)
  expect(vi.mocked(newestPid).mock.calls.length).toBeGreaterThanOrEqual(100)
  expect(vi.mocked(newestPid).mock.calls.length).toBeLessThan(110)
})

test('one look that takes much CPU time hardly delays the next', async () => {
  start('any signal')
  await clock.advance(1_000)
  vi.mocked(process.cpuUsage)
    .mockReturnValueOnce({ user: 0, system: 0 })
    .mockReturnValueOnce({ user: 90_000, system: 0 })
  await clock.advance(1_050)
  expect(newestPid).toHaveBeenCalledTimes(11)
})

test("a look reads a process that is not the command's only once", async () => {
  const { command } = start('any signal')
  const worker = command.fork()
  const stranger = new Program('stranger', 1)
  await clock.advance(1_000)
  const readsOf = ({ pid }: Program) => vi.mocked(processTable).mock.calls.filter(([, pids]) => pids?.includes(pid))
  expect([readsOf(worker).length, readsOf(stranger).length]).toEqual([2, 1])
})

describe.each(['SIGTERM', 'SIGINT'] as const)('a %s to the group that run learns of last', (signal) => {
  /** A worker in a group of its own has not had the signal. It is found as an orphan, by its variables. */
  function forkApart(command: Program): Program {
    const worker = Object.assign(command.fork('SIGKILL'), { group: 9 })
    const hasCommandVariables = (pid: number): boolean => pid === worker.pid
    vi.mocked(processTable).mockImplementation(() => ({
      rows: running,
      ownPid: process.pid,
      hasCommandVariables,
      hasVariables: () => true,
    }))
    return worker
  }

  /** The end of `cat` is reported `ms` after that of the command. */
  async function endChildren(command: Program, ms: number): Promise<void> {
    const cat = programNamed('cat')
    cat.stdout.pause()
    await exit(command, signal)
    await clock.advance(ms)
    cat.kill(signal)
  }

  test.each([0, 20])('stops the workers, if the end of cat is reported %i ms after that of the command', async (ms) => {
    const { command, raise, end } = start('any signal')
    const worker = forkApart(command)
    await endChildren(command, ms)
    await clock.advance(50)
    raise(signal)
    await clock.advance(5_000)
    expect([worker.got, end()]).toEqual([[`SIGTERM at ${ms + 1_550}`, `SIGKILL at ${ms + 3_050}`], { status: signal }])
  })

  test('stops the workers, although another signal came just before', async () => {
    const { command, raise, end } = start('SIGKILL')
    const worker = forkApart(command)
    programNamed('cat').kill('SIGUSR1')
    raise('SIGUSR1')
    await clock.advance(50)
    await endChildren(command, 20)
    await clock.advance(30)
    raise(signal)
    await clock.advance(5_000)
    expect([worker.got, end()]).toEqual([['SIGTERM at 1600', 'SIGKILL at 3100'], { status: signal }])
  })

  test('stops the workers within the grace of a loss that came meanwhile', async () => {
    const { command, raise, leadership, end } = start('any signal')
    const worker = forkApart(command)
    await endChildren(command, 0)
    leadership.lose()
    await clock.advance(50)
    raise(signal)
    await clock.advance(5_000)
    expect(worker.got.at(-1)).toBe(`SIGKILL at ${grace.onLossMs}`)
    expect(end()).toMatchObject({ status: signal, ending: { error: { code: 'FENCED' } } })
  })
})

test('a loss of the role just after the own end of the command does not count as its cause', async () => {
  const { command, leadership, end } = start('any signal')
  const worker = command.fork()
  programNamed('cat').stdout.pause()
  await exit(command, 0)
  leadership.lose()
  await clock.advance(5_000)
  expect([worker.got, end()]).toEqual([[], { status: 0 }])
})

test('without a free file descriptor for cat, the command runs to its end', async () => {
  const { command, signalGroup, end } = start('SIGKILL')
  const failed = new EventEmitter()
  vi.mocked(childProcess.spawn).mockReturnValueOnce(failed as ChildProcess)
  signalGroup('SIGUSR1')
  failed.emit('error', new Error('spawn cat EMFILE'))
  await exit(command, 0)
  await clock.advance(0)
  expect(end()).toEqual({ status: 0 })
})

test('a signal that only the children get stops the workers 200 ms later', async () => {
  const { command, end } = start('any signal')
  const worker = command.fork()
  await clock.advance(1_000)
  programNamed('cat').kill('SIGTERM')
  await exit(command, 'SIGTERM')
  await clock.advance(250)
  expect([worker.got, end()]).toEqual([['SIGTERM at 1200'], { status: 'SIGTERM' }])
})

test('the command has the variables of its term and its run, by which the watchdog knows it before its start', () => {
  const own = {
    MANDATE_ATTEMPT: '2',
    MANDATE_ROLE: 'orders',
    MANDATE_MEMBER: 'a',
    MANDATE_TOKEN: '4:2',
    MANDATE_TERM: '7',
  }
  // As below an outer `run`.
  vi.stubEnv('MANDATE_ROLE', 'outer')
  const { command } = start('any signal')
  vi.unstubAllEnvs()
  expect(command.options).toMatchObject({ stdio: 'inherit', env: { ...own, PATH: process.env.PATH } })
  const commandVariables = Object.entries(own).map(([name, value]) => `${name}=${value}`)
  const family = { group: 7, session: 8, leadsGroup: false, relatives: [] }
  expect(JSON.parse(ordersSoFar()[0] ?? '').stop).toEqual({ commandVariables, family })
})

test.each(['SIGINT', 'SIGQUIT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const)(
  'a command may outlive %s',
  async (signal) => {
    const { command, raise, signalGroup } = start('SIGKILL')
    raise(signal)
    await clock.advance(10_000)
    signalGroup(signal)
    await clock.advance(10_000)
    expect(command.got).toEqual([`${signal} at 200`, `${signal} at 10000`])
  },
)

test('a second TERM does not prolong the grace of the command or its worker', async () => {
  const { command, raise, end } = start('SIGKILL')
  const worker = command.fork('SIGKILL')
  raise('SIGTERM')
  await clock.advance(1_000)
  raise('SIGTERM')
  await clock.advance(5_000)
  expect(command.got).toEqual(['SIGTERM at 200', 'SIGTERM at 1200', 'SIGKILL at 3200'])
  expect([worker.got, end()]).toEqual([['SIGKILL at 3200'], { status: 'SIGKILL' }])
})

test('a loss of the role shortens the grace of a stop that has begun', async () => {
  const { command, raise, leadership, end } = start('any signal')
  const worker = command.fork('SIGKILL')
  raise('SIGTERM')
  await clock.advance(1_000)
  expect(end()).toBeUndefined()
  leadership.lose()
  await clock.advance(5_000)
  expect([command.got, worker.got]).toEqual([['SIGTERM at 200'], ['SIGTERM at 200', 'SIGKILL at 2010']])
  expect(end()).toMatchObject({ status: 'SIGTERM', ending: { error: { code: 'FENCED' } } })
})

test.each([
  [10_000, 500],
  [60_000, 2_000],
])('a lease of %i ms that cannot be renewed outlasts the command by %i ms', async (leaseMs, marginMs) => {
  const link = cluster.link()
  const leadership = await clock.settle(newClient({ kafka: link, leaseMs, logger: silentLogger }).acquire('orders'))
  link.cut()
  const killAt = clock.monotonicNow() + leadership.remainingMs() - marginMs
  const ended = supervise(
    leadership,
    ['script'],
    {},
    { leaseMs, grace, signals: takeSignals().signals, isSilent: true },
  )
  const command = programNamed('script')
  command.diesOf = 'SIGKILL'
  expect(await clock.settle(ended)).toEqual({ status: 'SIGKILL', ending: { killAt } })
  expect(command.got).toEqual([`SIGTERM at ${killAt - grace.onLossMs}`, `SIGKILL at ${killAt}`])
})

test.each([
  ['SIGINT', 0, 20_000, true],
  ['SIGQUIT', 0, 20_000, true],
  ['SIGHUP', 1, 2_999, true],
  ['SIGHUP', 1, 3_001, false],
  ['SIGHUP', 0, 100, false],
  ['SIGUSR2', 'SIGUSR2', 20_000, true],
] as const)(
  'after %s, an end with %s that comes %i ms later stops the workers: %s',
  async (signal, status, ms, stops) => {
    const { command, raise, end } = start('SIGKILL')
    const worker = command.fork('SIGKILL')
    raise(signal)
    const at = 200 + ms
    await clock.advance(at)
    await exit(command, status)
    await clock.advance(5_000)
    expect([worker.got, end()]).toEqual([stops ? [`SIGTERM at ${at}`, `SIGKILL at ${at + 3_000}`] : [], { status }])
  },
)

test('a stop soon after a reload reaches the workers that the reload has started', async () => {
  const { command, raise } = start('SIGKILL')
  raise('SIGHUP')
  await clock.advance(500)
  const worker = command.fork()
  raise('SIGINT')
  await clock.advance(500)
  await exit(command, 1)
  expect(worker.got).toEqual(['SIGTERM at 1000'])
})

test('only a worker under nohup survives a closed terminal, also soon after a reload', async () => {
  const { command, raise, signalGroup, end } = start('SIGKILL')
  const worker = Object.assign(command.fork('SIGKILL'), { ignoresHup: true })
  const reloading = command.fork('SIGKILL')
  raise('SIGHUP')
  await clock.advance(500)
  command.diesOf = 'any signal'
  signalGroup('SIGHUP')
  await clock.advance(5_000)
  expect([worker.got, end()]).toEqual([['SIGHUP at 500'], { status: 'SIGHUP' }])
  expect(reloading.got).toEqual(['SIGHUP at 500', 'SIGTERM at 2100', 'SIGKILL at 3600'])
  expect(printed).toEqual([expect.stringContaining(`running: worker (pid ${worker.pid}).`)])
})

test.each([0, 2])('%i workers that outlast KILL by a second are named, and their command is not', async (count) => {
  const { command, leadership } = start('nothing')
  const pids = Array.from({ length: count }, () => command.fork('nothing').pid)
  leadership.lose()
  await clock.advance(grace.onLossMs + 950)
  expect(printed).toEqual([])
  await clock.advance(150)
  expect(printed).toEqual(count === 0 ? [] : [expect.stringMatching(`pid ${pids.join(', ')}\\..*end them yourself`)])
})

test('a watchdog that cannot start, or has gone, does not disturb the command', async () => {
  const { command, end } = start('any signal')
  const watchdog = programNamed('/bin/sh')
  watchdog.emit('error', new Error('spawn /bin/sh ENOENT'))
  watchdog.stdin.emit('error', new Error('write EPIPE'))
  await exit(command, 0)
  await clock.advance(0)
  expect(end()).toEqual({ status: 0 })
})

/** The orders that `run` has written to its watchdog, without the pids for its shell. */
function ordersSoFar(): readonly string[] {
  const { stdin } = programNamed('/bin/sh')
  const chunks: string[] = []
  for (let chunk = stdin.read(); chunk !== null; chunk = stdin.read()) chunks.push(String(chunk))
  return chunks
    .join('')
    .trimEnd()
    .split('\n')
    .map((line) => line.slice(line.indexOf('{')))
}

test.each([
  [2_000, true, ['SIGTERM at 200', 'SIGKILL at 2000']],
  [400, true, ['SIGTERM at 100', 'SIGKILL at 400']],
  [1_000, false, []],
])('the watchdog counts a grace of %i ms from the death of run; the command still runs: %s', async (ms, runs, got) => {
  const { command } = start('SIGKILL', ms)
  const input = Readable.from(ordersSoFar().slice(-1))
  if (!runs) await exit(command, 0)
  // Node.js takes a while to start.
  await clock.advance(60)
  vi.spyOn(process, 'stdin', 'get').mockReturnValue(input as typeof process.stdin)
  const ended = import(`${projectPath('src/cli/run/watchdog-main.ts')}?${ms}`)
  await once(input, 'close')
  await clock.advance(0)
  expect(exits).toEqual([])
  await clock.advance(3_000)
  await ended
  expect([command.got, exits]).toEqual([got, [0]])
  expect(printed).toEqual(runs ? [expect.stringContaining('its mandate run has died')] : [])
})

test.each([undefined, '99.0.0'])('the watchdog leaves orders of the version %s to its shell', async (version) => {
  const { command } = start('SIGKILL')
  const input = Readable.from([JSON.stringify({ ...JSON.parse(ordersSoFar().at(-1) ?? ''), version })])
  vi.spyOn(process, 'stdin', 'get').mockReturnValue(input as typeof process.stdin)
  await import(`${projectPath('src/cli/run/watchdog-main.ts')}?${version?.length}`)
  expect([command.got, printed, exits]).toEqual([[], [], [1]])
})

describe('a command', () => {
  test.each([
    [60_000, 50],
    [50, 60_000],
  ])('that is to be killed in %i ms, and then in %i ms, is killed at the earlier time', async (...delays) => {
    await clock.advance(1_000)
    const command = Command.start('script', [], {})
    for (const ms of delays) command.killAt(1_000 + ms)
    expect([await clock.settle(command.ended), clock.monotonicNow(), clock.pendingTimers]).toEqual([
      'SIGKILL',
      1_050,
      0,
    ])
  })

  test('that has ended leaves no timer for its kill', () => {
    const command = Command.start('script', [], {})
    command.killAt(2_000)
    command.send('SIGTERM')
    command.killAt(1_000)
    expect(clock.pendingTimers).toBe(0)
  })

  test('is killed if run crashes', () => {
    const others = process.listeners('exit')
    Command.start('script', [], {})
    const { got } = programNamed('script')
    for (const handler of process.listeners('exit')) if (!others.includes(handler)) handler(1)
    expect(got).toEqual(['SIGKILL at 0'])
  })

  test('of another user is named once and waited for', async () => {
    const { ended, pid } = Command.start('script', [], {})
    const script = programNamed('script')
    script.emit('error', new Error('kill EPERM'))
    expect(printed).toHaveLength(1)
    script.emit('error', new Error('kill EPERM'))
    script.end(7)
    expect([await ended, printed]).toEqual([7, [expect.stringMatching(`pid ${pid}.*kill EPERM.*another user`)]])
  })
})
