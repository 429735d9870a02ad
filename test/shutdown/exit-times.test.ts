/** When a process exits after a signal. No real signal is sent. */
import { EventEmitter } from 'node:events'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { backgroundRuntime, nextLoopIteration } from '../../src/base/runtime.js'
import * as endedWaits from '../../src/shutdown/ended-waits.js'
import type * as processExit from '../../src/shutdown/process-exit.js'
import { clock, pause, useCluster } from '../support/memory.js'
import { projectPath } from '../support/project-root.js'

const { exitCode } = process
let copy: typeof processExit
let signals: EventEmitter
let exits: unknown[]
let alerts: string[]

useCluster()
beforeEach(async ({ task }) => {
  // The module remembers its deadline until the process exits, so each test gets its own copy.
  copy = (await import(`${projectPath('src/shutdown/process-exit.ts')}?${task.id}`)) as typeof processExit
  signals = new EventEmitter()
  exits = []
  alerts = []
  vi.spyOn(backgroundRuntime, 'monotonicNow').mockImplementation(() => clock.monotonicNow())
  vi.spyOn(backgroundRuntime, 'setTimer').mockImplementation((ms, callback) => clock.setTimer(ms, callback))
  vi.spyOn(endedWaits, 'tolerateEndedWaits').mockReturnValue()
  vi.spyOn(process, 'exit').mockImplementation((code) => exits.push(code) as never)
  vi.spyOn(process, 'on').mockImplementation((event, handler) => {
    signals.on(event, handler)
    return process
  })
})
afterEach(async () => {
  await exitsAfter(10_000)
  vi.restoreAllMocks()
  process.exitCode = exitCode
})

function listen(takesMs: number, timeoutMs: number, isClean = true): void {
  copy.exitOnSignals(['SIGTERM', 'SIGINT'], {
    run: () => pause(takesMs).then(() => isClean),
    running: () => 2,
    alert: (message) => void alerts.push(message),
    reportEndedWait: () => undefined,
    timeoutMs,
  })
}

async function exitsAfter(ms: number): Promise<unknown[]> {
  await clock.advance(ms)
  await nextLoopIteration()
  return exits
}

test.each([
  [0, 1],
  [7, 7],
])('two shutdowns end by the later deadline, and an unclean one turns exit code %i into %i', async (before, code) => {
  process.exitCode = before
  listen(5_000, 10_000)
  listen(100, 2_000, false)
  signals.emit('SIGTERM', 'SIGTERM')
  expect(await exitsAfter(9_999)).toEqual([])
  expect(alerts).toEqual([expect.stringContaining('still alive')])
  expect(await exitsAfter(1)).toEqual([code])
})

test('only a Ctrl-C that comes a second or more after the first signal exits at once', async () => {
  listen(5_000, 10_000)
  for (const signal of ['SIGINT', 'SIGINT', 'SIGTERM']) {
    signals.emit(signal, signal)
    expect(await exitsAfter(900)).toEqual([])
  }
  signals.emit('SIGINT', 'SIGINT')
  expect(await exitsAfter(0)).toEqual([130])
  expect(alerts).toEqual([expect.stringContaining('Requests cut off: 2')])
})
