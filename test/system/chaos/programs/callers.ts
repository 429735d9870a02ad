/** Calls the wallets on random pods, and repeats each call with its id. One process has all callers, so its journal orders all calls. */
import { randomInt } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { connect } from '../../../../src/entities/index.js'
import { pick } from '../schedule.js'
import { attemptCall, type Route } from '../wallets/call.js'
import { type Call, hotWalletOf, repeatMs, walletFleet, walletsOf } from '../wallets/workload.js'
import { client } from './client.js'
import { callerOf, type WalletDefinition } from './method-call.js'
import { note, onCommand, task } from './setup.js'

const hotCallers = 4
const quietCallers = 10
const retryMs = 400
const repeatedShare = 0.1
const plainShare = task.hasCalls ? 0.6 : 0
/** Long enough for an owner to change. */
const longestEchoMs = 30_000

const wallets = walletsOf(task.profile.placement)
const any = <T>(items: readonly T[]): T => pick(items, randomInt(items.length))
const direct = task.hasCalls ? callerOf(connect<WalletDefinition>({ client, name: walletFleet })) : undefined
/** A pod makes local calls too, and faults hit it while it calls. */
const anyRoute = (): Route => (direct !== undefined && Math.random() < 0.5 ? direct : any(task.podPorts))
const resting = new AbortController()
const echoes = new Set<Promise<unknown>>()
let count = 0

onCommand((command) => {
  if (command.do === 'rest') resting.abort()
})

const pause = (ms: number): Promise<void> => delay(ms, undefined, { signal: resting.signal }).catch(() => {})

function callOf(wallet: string, kind: Call['kind']): Call {
  return {
    id: `call-${count++}`,
    wallet,
    kind,
    // Debits outweigh credits, so each wallet keeps running dry.
    amount: kind === 'read' ? 0 : randomInt(1, 60),
    isAsync: Math.random() < 0.3,
    refusal: any(['refused', 'thrown'] as const),
    notAfter: Date.now() + repeatMs,
    isPlain: kind !== 'read' && Math.random() < plainShare,
  }
}

/** Resolves with the number of the next attempt if the answer is one that the id remembers. */
async function untilServed(call: Call, first: number): Promise<number | undefined> {
  for (let attempt = first; Date.now() < call.notAfter; attempt++) {
    const { result } = await attemptCall(note, anyRoute(), { ...call, attempt })
    if (result === 'thrown' || call.isPlain) return undefined
    if (result === 'done' || result === 'refused') return call.kind === 'read' ? undefined : attempt + 1
    await delay(retryMs)
  }
  return undefined
}

async function keepCalling(wallet: () => string, meanPauseMs: number): Promise<void> {
  while (!resting.signal.aborted) {
    const call = callOf(wallet(), any(['debit', 'debit', 'debit', 'credit', 'credit', 'read', 'read'] as const))
    const next = await untilServed(call, 0)
    if (next !== undefined && Math.random() < repeatedShare) {
      const echo = pause(Math.random() * longestEchoMs).then(() => untilServed(call, next))
      echoes.add(echo)
      void echo.then(() => echoes.delete(echo))
    }
    await pause(2 * meanPauseMs * Math.random())
  }
}

const hotWallet = (): string => hotWalletOf(wallets)
let turn = 0
/** In turn, so that the run soon knows that all are served. The random pauses vary the gaps. */
const quietWallet = (): string => pick(wallets, turn++)
await Promise.all([
  ...Array.from({ length: hotCallers }, () => keepCalling(hotWallet, 50)),
  ...Array.from({ length: quietCallers }, () => keepCalling(quietWallet, 400)),
])
await Promise.all(echoes)
await Promise.all(wallets.map((wallet) => untilServed(callOf(wallet, 'read'), 0)))
console.log(JSON.stringify({ event: 'rested' }))
