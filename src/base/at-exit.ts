/**
 * Runs functions as the last act of a process that exits, or that SIGHUP or SIGUSR2 ends.
 *
 * The process must end as it would without them. So nothing here handles an exception, and a signal is raised again.
 */

/** All share one listener for each event, because Node.js warns of more than ten. */
const lastActs = new Set<() => void>()
/** Tags the listeners of each copy of this package. Two copies would otherwise overtake each other for ever. */
const ownListener = Symbol.for('mandate.at-exit')
const signalListeners = new Map<NodeJS.Signals, () => void>()

/** `act` must not wait for anything. Returns how to take it back. */
export function atExit(act: () => void): () => void {
  if (lastActs.size === 0) listen()
  lastActs.add(act)
  return () => {
    if (!lastActs.delete(act) || lastActs.size > 0) return
    process.off('exit', onExit).off('newListener', keepPlace)
    for (const [signal, listener] of signalListeners) process.off(signal, listener)
    signalListeners.clear()
  }
}

function listen(): void {
  process.on('exit', tagged(onExit)).on('newListener', keepPlace)
  // Process 1 survives a signal that it raises, and Windows can raise neither of these.
  if (process.pid === 1 || process.platform === 'win32') return
  // On Bun a listener undoes `nohup`. Deno calls a prepended listener last, when a `once` listener is gone already.
  if ('bun' in process.versions || 'deno' in process.versions) return
  for (const signal of ['SIGHUP', 'SIGUSR2'] as const) {
    const listener = tagged((_name?: string, number?: number) => onSignal(signal, number))
    signalListeners.set(signal, listener)
    process.prependOnceListener(signal, listener)
  }
}

function onExit(): void {
  // A listener that was added in this very tick runs later, and its cleanup could undo the work of a successor.
  if (ownListener in (process.listeners('exit').at(-1) ?? onExit)) runActs()
}

/** This listener has removed itself, so the program's own listeners count the same number as without it. */
function onSignal(signal: NodeJS.Signals, number: number | undefined): void {
  signalListeners.delete(signal)
  // A program's `process.emit` ends no process. A real signal comes with its number.
  if (number === undefined) return
  const others = process.listeners(signal)
  if (others.every((listener) => ownListener in listener)) runActs()
  if (others.length === 0) process.kill(process.pid, signal)
}

function runActs(): void {
  for (const act of lastActs) {
    try {
      act()
    } catch {
      // An error here would change the exit code.
    }
  }
}

/**
 * The listener for a signal stays first, because a `once` listener in front of it would be gone before it is counted.
 */
function keepPlace(event: string | symbol, added: object): void {
  if (ownListener in added) return
  // Node.js adds the listener after this event.
  queueMicrotask(() => {
    if (event === 'exit' && lastActs.size > 0) process.off('exit', onExit).on('exit', onExit)
    // Without any listener, even for a moment, Node.js drops a signal that is pending.
    if (process.listenerCount(event) < 2) return
    for (const [signal, listener] of signalListeners)
      if (signal === event) process.off(signal, listener).prependOnceListener(signal, listener)
  })
}

function tagged(listener: () => void): () => void {
  return Object.assign(listener, { [ownListener]: true })
}
