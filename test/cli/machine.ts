/**
 * A simulated machine for the parts of `run` that use the system directly. Its time is `clock` of `support/memory.ts`.
 * No real process is started or signalled.
 */
import childProcess, { type ChildProcess, type SpawnOptions } from 'node:child_process'
import { EventEmitter } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import { PassThrough } from 'node:stream'
import { afterEach, beforeEach, vi } from 'vitest'
import { systemRuntime } from '../../src/base/runtime.js'
import type { ExitStatus } from '../../src/cli/exit-codes.js'
import * as messages from '../../src/cli/output/print-message.js'
import * as processEnd from '../../src/cli/process-end.js'
import * as table from '../../src/cli/run/process-table.js'
import { Signals } from '../../src/cli/run/signals.js'
import { clock, useCluster } from '../support/memory.js'

/** Above the pids of any real system. */
const firstPid = 5_000_000

/** The processes that have not ended, oldest first. */
export let running: Program[]
export let printed: string[]
/** How this process was told to end. */
export let exits: ExitStatus[]
let nextPid = firstPid

export class Program extends EventEmitter {
  readonly pid: number = nextPid++
  readonly id: string = `${this.pid} 0`
  readonly group = 7
  readonly session = 8
  readonly stdin: PassThrough = new PassThrough()
  /** Every program echoes its input, as `cat` does. */
  readonly stdout: PassThrough = this.stdin
  /** Such as `SIGTERM at 200`. */
  readonly got: string[] = []
  readonly spawnfile: string
  readonly options: SpawnOptions
  readonly name: string
  readonly startedAt: number = this.pid
  readonly catchesSigterm = false
  ignoresHup = false
  parent: number
  diesOf: 'any signal' | 'SIGKILL' | 'nothing' = 'any signal'

  constructor(name: string, parent: number, options: SpawnOptions = {}) {
    super()
    this.spawnfile = name
    this.name = name
    this.parent = parent
    this.options = options
    running.push(this)
  }

  fork(diesOf: Program['diesOf'] = 'any signal'): Program {
    return Object.assign(new Program('worker', this.pid), { diesOf })
  }

  kill(signal: NodeJS.Signals): void {
    this.got.push(`${signal} at ${clock.monotonicNow()}`)
    if (this.diesOf === 'any signal' || this.diesOf === signal) this.end(signal)
  }

  end(status: ExitStatus): void {
    running = running.filter((other) => other !== this)
    for (const other of running) if (other.parent === this.pid) other.parent = 1
    this.emit('exit', ...(typeof status === 'number' ? [status, null] : [null, status]))
  }
}

export function programNamed(name: string): Program {
  const found = running.find(({ spawnfile }) => spawnfile === name)
  if (found === undefined) throw new Error(`${name} does not run`)
  return found
}

/** `raise` delivers a signal to this process alone. */
export function takeSignals(): { readonly signals: Signals; readonly raise: (signal: NodeJS.Signals) => void } {
  const handlers = new EventEmitter()
  const on = vi.spyOn(process, 'on').mockImplementation((event, handler) => {
    handlers.on(event, handler)
    return process
  })
  const signals = Signals.take()
  on.mockRestore()
  return { signals, raise: (signal) => void handlers.emit(signal) }
}

/** As `useCluster`, with a fresh machine for each test. */
export function useMachine(): void {
  useCluster()
  beforeEach(() => {
    running = []
    printed = []
    exits = []
    vi.spyOn(systemRuntime, 'monotonicNow').mockImplementation(() => clock.monotonicNow())
    vi.spyOn(systemRuntime, 'wallNow').mockImplementation(() => clock.wallNow())
    vi.spyOn(systemRuntime, 'setTimer').mockImplementation((ms, callback) => clock.setTimer(ms, callback))
    vi.spyOn(process.hrtime, 'bigint').mockImplementation(() => BigInt(Math.round(clock.monotonicNow() * 1e6)))
    vi.spyOn(messages, 'printMessage').mockImplementation((message) => void printed.push(message))
    vi.spyOn(processEnd, 'endProcess').mockImplementation(async (status) => void exits.push(status))
    const place = { id: 'own', pid: process.pid, parent: 1, group: 7, session: 8 }
    const own = { ...place, name: 'node', startedAt: 0, catchesSigterm: false, ignoresHup: false }
    vi.spyOn(process, 'cpuUsage').mockReturnValue({ user: 0, system: 0 })
    vi.spyOn(table, 'newestPid').mockImplementation(() => nextPid - 1)
    vi.spyOn(table, 'runningPids').mockImplementation(() => [own, ...running].map(({ pid }) => pid))
    vi.spyOn(table, 'processRow').mockImplementation((pid) => [own, ...running].find((row) => row.pid === pid))
    vi.spyOn(table, 'processTable').mockImplementation((_, onlyPids) => ({
      rows: [own, ...running].filter(({ pid }) => onlyPids?.includes(pid) ?? true),
      ownPid: own.pid,
      hasCommandVariables: () => false,
      hasVariables: () => true,
    }))
    vi.spyOn(process, 'kill').mockImplementation((pid, signal) => {
      running.find((one) => one.pid === pid)?.kill(signal as NodeJS.Signals)
      return true
    })
    vi.spyOn(childProcess, 'spawn').mockImplementation(
      (name, _, options) => new Program(name, process.pid, options) as unknown as ChildProcess,
    )
    syncBuiltinESMExports()
  })
  afterEach(async () => {
    for (const program of running) program.end(0)
    await clock.advance(0)
    vi.restoreAllMocks()
    syncBuiltinESMExports()
  })
}
