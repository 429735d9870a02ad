/** Schedules around the head start that seeds rarely produce. `old` leads first, and `standby` joins a second later. */
import { expect, onTestFinished, test } from 'vitest'
import { coordinationError } from '../../../../src/base/errors.js'
import { sleep } from '../../../../src/base/runtime.js'
import { CoordinationClient } from '../../../../src/index.js'
import { ManualClock } from '../../../../src/testing/clock.js'
import { MemoryCluster } from '../../../../src/testing/memory/cluster.js'
import { MemoryConnection } from '../../../../src/testing/memory/connection.js'
import { seededRandom } from '../../../../src/testing/seeded-random.js'
import { SimulatedProcess } from '../../../support/simulated-process.js'
import { Counts } from '../counts.js'
import { SimulatedNetwork } from '../simulated-network.js'
import { mayGoUnnoticed } from './seed.js'

const weather = { latencyMs: [1, 3] as const, breaks: 0, late: 0, lateMs: 0, pollMs: 0, fleetPollMs: 0 }
const fail = () => Promise.reject(coordinationError('TRANSPORT', 'The link is down', { retriable: true }))

/** Stands between a member and each of its requests. */
type Relay = <T>(api: string, send: () => Promise<T>) => Promise<T>

function world() {
  const clock = new ManualClock({ seed: 1 })
  const random = seededRandom(1)
  const cluster = new MemoryCluster({ runtime: clock, brokers: 3, transactionVersion: 0 })
  const terms: string[] = []
  function join(memberId: string, relay: Relay) {
    const process = new SimulatedProcess(memberId, clock, { seed: memberId.length, wallOffsetMs: 0 })
    const network = new SimulatedNetwork({ clock, cluster, process, random, counts: new Counts(), weather })
    const connectCluster = () => {
      const connection = new MemoryConnection({ cluster, network, runtime: process })
      const request = connection.request.bind(connection)
      connection.request = (...parts) => relay(parts[2].api, () => request(...parts))
      return connection
    }
    const client = new CoordinationClient({ kafka: { connectCluster }, runtime: process, memberId, leaseMs: 2_000 })
    void client.lead('role', async ({ signal }) => {
      terms.push(memberId)
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
    })
    onTestFinished(() => process.kill())
  }
  async function start(old: Relay, standby: Relay) {
    join('old', old)
    await clock.advance(1_000)
    join('standby', standby)
    await clock.advance(2_000)
  }
  /** Stalls all writes for that time, and those of `old` for 300 ms more. */
  async function startAndStall(stallMs: number) {
    let endsAt = 0
    const stalling =
      (lateMs: number): Relay =>
      async (api, send) => {
        const leftMs = endsAt + lateMs - clock.monotonicNow()
        if (endsAt > 0 && leftMs > 0 && /Produce|Txn/.test(api)) await sleep(clock, leftMs)
        return send()
      }
    await start(stalling(300), stalling(0))
    endsAt = clock.monotonicNow() + stallMs
  }
  return { clock, cluster, terms, start, startAndStall }
}

test.each([
  ['succeeds', undefined],
  ['is refused as busy', { api: 'InitProducerId', errorCode: 51 }],
  ['is fenced before its first lease', { api: 'AddPartitionsToTxn', errorCode: 90 }],
] as const)('a stalled epoch bump that %s gives the former leader its head start', async (_, refusal) => {
  const { clock, cluster, terms, startAndStall } = world()
  await startAndStall(3_300)
  if (refusal) cluster.rule({ api: refusal.api, times: 1 }, { do: 'answer', errorCode: refusal.errorCode })
  await clock.advance(15_000)
  expect(terms).toEqual(['old', 'old'])
})

test.each([
  [2_091, 'standby'],
  [3_000, 'old'],
])('after a stall of %i ms, %s leads, and the judge excuses only the standby', async (stallMs, next) => {
  const { clock, terms, startAndStall } = world()
  await startAndStall(stallMs)
  await clock.advance(15_000)
  expect([terms, mayGoUnnoticed(stallMs, 2)]).toEqual([['old', next], next === 'standby'])
})

test('a distant standby yields once to a former leader that registers and cannot commit', async () => {
  const { clock, terms, start } = world()
  let isBroken = false
  await start(
    (api, send) => (isBroken && api === 'EndTxn' ? fail() : send()),
    (_, send) => sleep(clock, 100).then(send),
  )
  isBroken = true
  await clock.advance(11_000)
  expect(terms).toEqual(['old', 'standby'])
})

test('a former leader does not depose a successor whose lease it has not read yet', async () => {
  const { clock, terms, start } = world()
  let trackLookup = () => {}
  const lookedUp = new Promise<void>((resolve) => {
    trackLookup = resolve
  })
  let phase = 'calm'
  await start(
    async (api, send) => {
      if (api === 'DescribeTransactions' && phase === 'standby mints') {
        await sleep(clock, 15)
        phase = 'old reads late'
        trackLookup()
        await sleep(clock, 50)
      } else if (/cut off|standby mints/.test(phase) && /Txn|InitProducerId|DescribeTransactions/.test(api)) {
        return fail()
      }
      const response = await send()
      if (phase === 'old reads late' && api === 'Fetch') await sleep(clock, 150)
      return response
    },
    async (api, send) => {
      if (phase === 'cut off' && api === 'InitProducerId') {
        phase = 'standby mints'
        await lookedUp
      }
      return send()
    },
  )
  phase = 'cut off'
  await clock.advance(12_000)
  expect([phase, terms]).toEqual(['old reads late', ['old', 'standby']])
})

/** Changes the response to a lookup, so that the coordinator seems to be finishing a transaction. */
function asBusy<T>(api: string, response: T): T {
  if (api !== 'DescribeTransactions') return response
  const { transactions } = response as { transactions: object[] }
  return { ...response, transactions: transactions.map((one) => ({ ...one, state: 'PrepareAbort' })) }
}

test('a stalled lookup that finds the coordinator busy gives the former leader its head start', async () => {
  const { clock, terms, start } = world()
  let endsAt = 0
  const stallFor = (ms: number) => (endsAt > 0 && ms > 0 ? sleep(clock, ms) : undefined)
  await start(
    async (api, send) => {
      if (/Produce|Txn/.test(api)) await stallFor(endsAt + 300 - clock.monotonicNow())
      return send()
    },
    async (api, send) => {
      if (api === 'DescribeTransactions') await stallFor(endsAt - clock.monotonicNow())
      const response = await send()
      return clock.monotonicNow() < endsAt + 50 ? asBusy(api, response) : response
    },
  )
  endsAt = clock.monotonicNow() + 3_300
  await clock.advance(15_000)
  expect(terms).toEqual(['old', 'old'])
})

test('a coordinator that was busy long ago does not delay a takeover', async () => {
  const { clock, terms, start } = world()
  let [isCutOff, busyLookups] = [false, 0]
  await start(
    (api, send) => (isCutOff && /Produce|Txn|DescribeTransactions/.test(api) ? fail() : send()),
    async (api, send) => {
      const response = await send()
      return api === 'DescribeTransactions' && busyLookups-- > 0 ? asBusy(api, response) : response
    },
  )
  // The former leader returns while the standby waits for the coordinator.
  ;[isCutOff, busyLookups] = [true, 1_000]
  await clock.advanceUntil(() => busyLookups < 1_000, 5_000)
  isCutOff = false
  await clock.advance(60_000)
  expect(new Set(terms)).toEqual(new Set(['old']))
  ;[isCutOff, busyLookups] = [true, 1]
  await clock.advance(2_500)
  expect(terms.at(-1)).toBe('standby')
})
