/** The misbehaviours of a hostile `receive`. Only the killer does so again when its message is retried. */
import { setTimeout as delay } from 'node:timers/promises'
import type { ReceiveTurn } from '../../../../src/fleet/index.js'
import { aborted } from '../../../support/aborted.js'
import { isKiller, killedByMessage, type Step } from '../transfers/workload.js'
import { note } from './setup.js'

/** Longer than the hang before a forced move, which must end on a member that has lost the partition. */
export const timeoutMs = 10_000
const computeMs = 300
/** Of each vice. */
const share = 1 / 4_000

const vices: Readonly<Record<string, (turn: ReceiveTurn) => Promise<unknown>>> = {
  hangs: () => new Promise(() => undefined),
  'waits for its signal': ({ signal }) => aborted(signal).then(() => signal.throwIfAborted()),
  'goes on after it was given up': () => delay(timeoutMs + 1_000),
  computes: async () => {
    await Promise.resolve()
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, computeMs)
  },
}

/** Undefined for most calls. */
export function viceOf(body: Step, turn: ReceiveTurn): Promise<unknown> | undefined {
  const tell = (what: string): void => note({ event: 'logged', message: `receive ${what}: ${body.step} ${body.id}` })
  if (isKiller(body) && turn.attempt === 1) {
    tell('kills its process')
    process.exit(killedByMessage)
  }
  const [name, vice] = Object.entries(vices)[Math.floor(Math.random() / share)] ?? []
  if (name !== undefined) tell(name)
  return vice?.(turn)
}
