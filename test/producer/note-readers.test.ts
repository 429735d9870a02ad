/** `lastNote()` beside a failed write: a gauge must hide no loss, and a poller that resumes from it must go on. */
import { expect, test } from 'vitest'
import type { CoordinationClient, Leadership } from '../../src/index.js'
import { silentLogger } from '../support/logger.js'
import { clock, cluster, newClient, pause, useCluster, withOrders, written } from '../support/memory.js'

useCluster(withOrders)

const total = 12
const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at + 1)
const ignore = (): void => undefined
const recordOf = (number: number) => ({
  topic: 'orders',
  messages: [{ key: String(number), value: String(clock.wallNow()) }],
})
const stored = async (leadership: Leadership): Promise<number> => Number((await leadership.lastNote())?.text ?? 0)

/** `due` gives the number of the source's newest event. */
type Work = (leadership: Leadership, due: () => number) => Promise<unknown>

async function every(ms: number, { signal }: Leadership, step: () => Promise<unknown>): Promise<void> {
  for (; !signal.aborted; await pause(ms)) await step()
}

/** Logs its errors, and has a gauge that reads the note. */
const listener: Work = async (leadership, due) => {
  let next = (await stored(leadership)) + 1
  const listen = async (): Promise<void> => {
    if (next <= due()) await leadership.send(recordOf(next), { note: String(next++) }).catch(ignore)
  }
  await Promise.all([every(5_000, leadership, () => stored(leadership)), every(200, leadership, listen)])
}

/** Puts new times in its records, and takes its cursor from the note for each poll. */
const poller: Work = (leadership, due) =>
  every(1_000, leadership, async () => {
    const [at, to] = [await stored(leadership), due()]
    if (to > at) await leadership.send(range(at, to).map(recordOf), { note: String(to) }).catch(ignore)
  })

type Run = (leadership: Leadership) => Promise<unknown>
const hosts = {
  lead: (client, run) => client.lead('r', run),
  retry: (client, run) => client.lead('r', run, { onError: 'retry' }),
  worker: (client, run) =>
    client.lead('r', { start: (leadership) => void run(leadership).catch(ignore), stop: ignore }),
  acquire: (client, run) => client.acquire('r').then(run),
  job: (client, run) => client.schedule('r', '1 0 0 * * *', async (leadership) => void (await run(leadership))),
} satisfies Record<string, (client: CoordinationClient, run: Run) => Promise<unknown>>

const errorCodes = { stall: 51, denial: 29 }

/** An event comes in each step. The fault begins before the third, and lasts for five steps. */
async function play(work: Work, host: keyof typeof hosts, fault: keyof typeof errorCodes, stepMs = 10_000) {
  const startedAt = clock.monotonicNow()
  const due = (): number => Math.min(total, Math.floor((clock.monotonicNow() - startedAt) / stepMs))
  let [terms, end] = [0, 'none']
  hosts[host](newClient({ logger: silentLogger }), (leadership) => {
    terms += 1
    return work(leadership, due)
  }).then(
    () => (end = 'resolved'),
    ({ code }) => (end = code),
  )
  await clock.advance(2.8 * stepMs)
  const when = ({ request }: { request: unknown }): boolean => /orders/.test(JSON.stringify(Object(request).topics))
  const rule = cluster.rule(
    { api: 'AddPartitionsToTxn', when, times: 1e9 },
    { do: 'answer', errorCode: errorCodes[fault] },
  )
  await clock.advance(5 * stepMs)
  rule.remove()
  await clock.advance(8 * stepMs)
  return { keys: (await written()).map(({ key }) => Number(String(key))), terms, end }
}

test('a listener with a gauge commits each event once through a stall', async () => {
  expect(await play(listener, 'retry', 'stall', 30_000)).toMatchObject({ keys: range(0, total), end: 'none' })
})

test('without onError, that listener skips nothing, and ends as it does without a gauge', async () => {
  const played = await play(listener, 'lead', 'stall', 30_000)
  expect(played).toMatchObject({ keys: [1, 2], end: 'TRANSACTION_ABORTED' })
})

test.each(['lead', 'worker'] as const)('a poller under %s loses its term in a stall, and goes on', async (host) => {
  const { terms, ...rest } = await play(poller, host, 'stall')
  expect(rest).toEqual({ keys: range(0, total), end: 'none' })
  expect(terms).toBeGreaterThan(1)
})

test.each([
  ['acquire', 'stall'],
  ['job', 'stall'],
  ['lead', 'denial'],
] as const)('a poller under %s keeps its term through a %s', async (host, fault) => {
  expect(await play(poller, host, fault)).toEqual({ keys: range(0, total), terms: 1, end: 'none' })
})
