/**
 * Runs a subcommand's own code in a simulated process.
 *
 * Rows call the subcommands with parsed flags, because `program.ts` imports them on demand, which takes real time.
 */
import { afterEach, beforeEach, expect, vi } from 'vitest'
import { type Runtime, sleep, systemRuntime } from '../../../src/base/runtime.js'
import type { ExitStatus } from '../../../src/cli/exit-codes.js'
import * as kafka from '../../../src/cli/kafka.js'
import * as standardError from '../../../src/cli/output/standard-error.js'
import * as standardOutput from '../../../src/cli/output/standard-output.js'
import * as reach from '../../../src/cli/reach.js'
import { Command } from '../../../src/cli/run/command.js'
import { Signals } from '../../../src/cli/run/signals.js'
import * as standardInput from '../../../src/cli/standard-input.js'
import * as stateFile from '../../../src/cli/state-file.js'
import { MemoryNetwork } from '../../../src/testing/memory-network.js'
import { silentLogger } from '../../support/logger.js'
import type { Actor } from './row.js'

/** The flags of every subcommand, with the most common timeout. Nothing connects to `brokers`. */
export const flags = { brokers: 'memory.invalid:9092', logLevel: 'warn', output: 'json', timeoutMs: 15_000 } as const

export interface Surroundings {
  /** Standard input, and the file of `--set`. */
  readonly input?: string
  readonly network?: MemoryNetwork
  /** Called when the command of `run` starts, and when it ends a second later. */
  readonly onChild?: (event: 'start' | 'end', variables: Readonly<Record<string, string>>) => void
}

export interface Ended {
  readonly status: ExitStatus
  readonly output: string
  readonly error: string
}

const childMs = 1_000
const realRuntime: Runtime = { ...systemRuntime }
const { reachCluster } = reach
/** One subcommand runs at a time, and that of a dead process never continues. */
let current: Surroundings & { readonly actor: Actor; output: string; error: string }

/** Replaces what a subcommand takes from its process: sockets, clocks, streams, signals and children. */
export function useCommandLine(): void {
  beforeEach(() => {
    vi.spyOn(kafka, 'openKafka').mockImplementation(() => ({
      options: { kafka: current.actor.link as never, runtime: current.actor.process, logger: silentLogger },
      lastProblem: () => undefined,
    }))
    vi.spyOn(reach, 'reachCluster').mockImplementation(async (options) => {
      const { network = new MemoryNetwork() } = current
      const client = await reachCluster(options)
      network.attach(client)
      return client
    })
    vi.spyOn(standardOutput, 'writeOutput').mockImplementation((text) => {
      current.output += text
    })
    vi.spyOn(standardError, 'writeError').mockImplementation((text) => {
      current.error += text
    })
    vi.spyOn(standardInput, 'keepInput').mockImplementation(async () => {
      const { input = '' } = current
      return async function* () {
        yield input
      }
    })
    vi.spyOn(stateFile, 'readStateFile').mockImplementation(async () => JSON.parse(current.input ?? ''))
    vi.spyOn(Signals, 'take').mockImplementation(() => new Signals())
    vi.spyOn(Signals.prototype, 'passTo').mockReturnValue(() => {})
    vi.spyOn(Command, 'start').mockImplementation((_name, _words, variables) => startChild(variables))
  })
  afterEach(() => {
    vi.restoreAllMocks()
    Object.assign(systemRuntime, realRuntime)
  })
}

/** The child dies with its parent. */
function startChild(variables: Readonly<Record<string, string>>): Command {
  const { actor, onChild } = current
  onChild?.('start', variables)
  const ended = sleep(actor.process, childMs).then(() => {
    onChild?.('end', variables)
    return 0
  })
  return { ended, send() {}, killAt() {} } as unknown as Command
}

/** Rejects if the subcommand throws. */
export async function mandate(
  actor: Actor,
  subcommand: () => Promise<ExitStatus>,
  surroundings: Surroundings = {},
): Promise<Ended> {
  const { process } = actor
  // The recorded calls would keep the clusters of all trials in memory.
  vi.clearAllMocks()
  Object.assign(systemRuntime, {
    monotonicNow: () => process.monotonicNow(),
    wallNow: () => process.wallNow(),
    setTimer: (delayMs, callback) => process.setTimer(delayMs, callback),
    random: () => process.random(),
  } satisfies Partial<Runtime>)
  const run = { ...surroundings, actor, output: '', error: '' }
  current = run
  return { status: await subcommand(), output: run.output, error: run.error }
}

/** Expects the exit code 0, and returns the printed document. */
export async function succeed(...given: Parameters<typeof mandate>): Promise<Record<string, unknown>> {
  const { status, output, error } = await mandate(...given)
  expect(status, output + error).toBe(0)
  return output === '' ? {} : JSON.parse(output)
}
