/**
 * Has the command of `run` stopped if this process dies, as by kill -9.
 *
 * An idle `sh` reads a pipe from this process, and keeps the last line. When the pipe closes, it starts
 * `watchdog-main.ts` with that line. The `cat` of `signal-probe.ts` cannot do this too: it must die of each signal, and
 * bash survives SIGQUIT.
 *
 * A deploy may have deleted or replaced that program by then, or deleted Node.js. So the line begins with two lists of
 * pids, with which the shell can stop the command itself, and name the processes that it spares.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { orUndefined } from '../../base/thrown.js'
import type { StopState } from './descendants.js'
import { pidOf } from './lineage.js'
import { encodeOrders } from './orders.js'

/**
 * SIGTERM does end the watchdog: a supervisor that sends it to each process, as systemd does, stops the command too.
 */
const script = `trap '' HUP INT QUIT USR1 USR2 PIPE
while IFS=';' read -r one two three; do pids=$one spared=$two orders=$three; done
printf %s "$orders" | "$WATCHDOG_RUNTIME" "$WATCHDOG_PROGRAM" && exit
living() { for pid; do kill -0 $pid 2>/dev/null && printf ' %s' $pid; done; }
pids=$(living $pids) spared=$(living $spared)
[ -z "$pids" ] || echo "$WATCHDOG_STOPPING$pids" >&2 &
[ -z "$spared" ] || echo "$WATCHDOG_SPARING$spared" >&2 &
kill $pids 2>/dev/null
while [ -n "$pids" ] && [ $((WATCHDOG_SECONDS -= 1)) -ge 0 ]; do sleep 1; pids=$(living $pids); done
kill -9 $pids 2>/dev/null`

export class Watchdog {
  readonly #shell: ChildProcess | undefined
  readonly #graceMs: number
  #lastLine = ''

  /** Does nothing on a system without `sh`. */
  constructor(graceMs: number, isSilent: boolean) {
    this.#graceMs = graceMs
    const errors = isSilent ? 'ignore' : 'inherit'
    // In a session of its own, the shell outlasts a signal to the process group of `run`.
    this.#shell = orUndefined(() =>
      spawn('/bin/sh', ['-c', script], {
        stdio: ['pipe', 'ignore', errors],
        detached: true,
        cwd: '/',
        env: shellEnvironment(graceMs),
      }),
    )
    this.#shell?.on('error', () => undefined).stdin?.on('error', () => undefined)
  }

  tell(state: StopState): void {
    const { commandId, relatives, seen = [] } = state.family
    const commandPids = commandId === undefined ? [] : [pidOf(commandId)]
    const pids = new Set([...(state.reached ?? commandPids), ...relatives.map(({ pid }) => pid)])
    const spared = seen.map(pidOf).filter((pid) => !pids.has(pid))
    const orders = encodeOrders({ stop: state, graceMs: this.#graceMs })
    const line = [[...pids].join(' '), spared.join(' '), orders].join(';')
    if (line !== this.#lastLine) this.#shell?.stdin?.write(`${line}\n`)
    this.#lastLine = line
  }

  dismiss(): void {
    this.#shell?.kill('SIGKILL')
  }
}

/**
 * The user's other variables do harm here: `TMOUT` ends the `read` of bash, and `NODE_OPTIONS` may preload anything.
 */
function shellEnvironment(graceMs: number): NodeJS.ProcessEnv {
  const { PATH, LD_LIBRARY_PATH, NODE_OPTIONS } = process.env
  return {
    PATH,
    LD_LIBRARY_PATH,
    // Under Yarn's Plug'n'Play, only its preload can read this package.
    NODE_OPTIONS: process.versions.pnp === undefined ? undefined : NODE_OPTIONS,
    // These are not arguments, so that a kill of all processes by the name "mandate" or "node" misses the shell.
    WATCHDOG_RUNTIME: process.execPath,
    WATCHDOG_PROGRAM: fileURLToPath(new URL('watchdog-main.js', import.meta.url)),
    WATCHDOG_SECONDS: String(Math.floor(graceMs / 1_000)),
    WATCHDOG_STOPPING: 'mandate: Stopping the command, because its mandate run has died: pid',
    WATCHDOG_SPARING: "mandate: The command has left processes that may run beside the next leader's command: pid",
  }
}
