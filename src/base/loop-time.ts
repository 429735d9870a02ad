/**
 * Finds out on whose behalf the event loop runs. Each callback is timed and charged to an account, and the promises and
 * timers that it creates inherit that account. Waiting is not charged, so calls that overlap are told apart.
 *
 * The hooks slow down every promise of the process, so they are enabled only while somebody watches.
 */
import { type AsyncHook, createHook, executionAsyncResource } from 'node:async_hooks'
import { systemRuntime } from './runtime.js'

export type ChargeTime = (ms: number) => void

const inherited = Symbol('mandate.account')
type Resource = { [inherited]?: ChargeTime | undefined }

/** A connection outlives the call that opened it, and then serves other calls. */
const connections: ReadonlySet<string> = new Set(['TCPWRAP', 'TLSWRAP', 'PIPEWRAP', 'HTTPINCOMINGMESSAGE'])
/** Bun and Deno have `createHook`, but do not call it for every callback. */
const hasHooks = !('bun' in process.versions || 'deno' in process.versions)

let hook: AsyncHook | undefined
let watchers = 0
let current: ChargeTime | undefined
let since = 0
/** For each running callback, the account that it has interrupted. */
const outer: (ChargeTime | undefined)[] = []

/** Times callbacks until the returned function is called, which must happen once. */
export function watchLoop(): () => void {
  if (!hasHooks) return () => undefined
  hook ??= createHook({ init, before, after })
  if (watchers++ === 0) hook.enable()
  return () => {
    if (--watchers > 0) return
    hook?.disable()
    current = undefined
    outer.length = 0
  }
}

export function isLoopWatched(): boolean {
  return watchers > 0
}

/** Charges the rest of the running callback to `account`, and also its past if that has no account yet. */
export function chargeTo(account: ChargeTime): void {
  if (watchers === 0) return
  if (current === undefined || outer.length === 0) current = account
  else switchTo(account)
}

/** Runs work that serves many accounts, such as a shared transaction, so that it does not inherit the caller's. */
export function uncharged<T>(operation: () => T): T {
  const account = current
  current = undefined
  try {
    return operation()
  } finally {
    if (watchers > 0) current = account
  }
}

function switchTo(account: ChargeTime | undefined): void {
  const now = systemRuntime.monotonicNow()
  current?.(now - since)
  current = account
  since = now
}

// Node reports neither the callback that enabled the hooks, nor those of promises that are older than that. Their
// account is inherited, but their time is unknown.
function forgetUntimed(): void {
  if (outer.length === 0) current = undefined
}

function init(_id: number, type: string, _trigger: number, resource: Resource): void {
  if (current !== undefined && !connections.has(type)) resource[inherited] = current
}

function before(): void {
  forgetUntimed()
  outer.push(current)
  switchTo((executionAsyncResource() as Resource)[inherited])
}

function after(): void {
  forgetUntimed()
  const account = outer.pop()
  if (current !== undefined || account !== undefined) switchTo(account)
}
