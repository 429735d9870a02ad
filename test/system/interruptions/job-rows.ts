/** The rows of jobs. A run may begin twice, but then as its next attempt, and never after its end was committed. */
import { expect } from 'vitest'
import type { DueRun, Leadership } from '../../../src/index.js'
import { parseCron } from '../../../src/jobs/cron.js'
import { pause, record, values } from '../../support/memory.js'
import { failoverMs, promptMs } from './judges.js'
import type { Actor, Row, Start } from './row.js'

const hourMs = 3_600_000
/** Two seconds after the clock's start. */
const cron = '2 0 0 * * *'

// This loads the parser now, because a virtual clock does not wait for an `import()`.
await parseCron(cron)

/** Writes the number of its attempt to `orders`. */
const job =
  (actor: Actor, begun: DueRun[]) =>
  async (leadership: Leadership, run: DueRun): Promise<void> => {
    begun.push(run)
    await actor.uncut(() => leadership.send(record(String(run.attempt))))
  }

async function expectOneFinishedRun(start: Start, begun: readonly DueRun[]): Promise<void> {
  const runs = await start('judge').client.runs('role')
  const last = begun.at(-1)
  expect(runs.filter(({ outcome }) => outcome === 'done')).toMatchObject([{ ...last }])
  expect(begun.map(({ dueAt }) => dueAt)).toEqual(begun.map(() => last?.dueAt))
  const attempts = begun.map(({ attempt }) => String(attempt))
  expect(attempts).toEqual([...new Set(attempts)].sort())
  expect(values()).toBeOneOf([attempts, attempts.slice(-1)])
}

/** How an operator gives each order. Each rejects unless a leader has acknowledged it. */
export type Orders = Record<'trigger' | 'pause' | 'resume', (actor: Actor, id: string) => Promise<unknown>>

/** A leader that is never cut runs a job every 5 s. `prefix` comes before the order's name in `covers`. */
export function orderRows(prefix: string, orders: Orders): Row[] {
  const judges = {
    trigger: (requested: number) => expect(requested).toBe(1),
    pause: (_: number, later: number) => expect(later).toBe(0),
    resume: (_: number, later: number) => expect(later).toBeGreaterThan(0),
  }
  return (['trigger', 'pause', 'resume'] as const).map((order) => ({
    name: `${prefix}${order} is obeyed once`,
    covers: [`${prefix}${order}`],
    withinMs: failoverMs,
    trial() {
      const dueTimes: number[] = []
      return {
        async setUp(start) {
          const { client } = start('leader')
          client
            .schedule('role', '*/5 * * * * *', async (_, { dueAt }) => void dueTimes.push(dueAt))
            .catch(() => undefined)
          await pause(1_000)
          if (order === 'resume') await client.pause('role')
        },
        operation: (actor) => orders[order](actor, 'the-id'),
        async judge() {
          const before = dueTimes.length
          await pause(failoverMs + 5_000)
          judges[order](dueTimes.filter((dueAt) => dueAt % 5_000 !== 0).length, dueTimes.length - before)
        },
      }
    },
  }))
}

export const jobRows: readonly Row[] = [
  ...orderRows('CoordinationClient.', {
    trigger: async ({ client }, id) => expect(await client.trigger('role', { id })).toMatchObject({ outcome: 'begun' }),
    pause: async ({ client }) => expect(await client.pause('role')).toEqual({ outcome: 'confirmed' }),
    resume: async ({ client }) => expect(await client.resume('role')).toEqual({ outcome: 'confirmed' }),
  }),
  {
    name: 'runOncePer finishes the run of a period once',
    covers: ['CoordinationClient.runOncePer'],
    withinMs: 60_000 + promptMs,
    trial() {
      const begun: DueRun[] = []
      return {
        async operation(actor) {
          if (!actor.isFirst) await pause(60_000)
          const leadership = await actor.uncut(() => actor.client.tryAcquire('role'))
          if (leadership === undefined) throw new Error('tryAcquire calls the free role taken')
          await actor.client.runOncePer(leadership, hourMs, job(actor, begun))
        },
        judge: (start) => expectOneFinishedRun(start, begun),
      }
    },
  },
  {
    name: 'schedule finishes a due run once',
    covers: ['CoordinationClient.schedule'],
    withinMs: failoverMs + 3_000,
    trial() {
      const begun: DueRun[] = []
      return {
        async setUp(start) {
          // The first leader of a schedule owes no run, so an earlier one records the due time.
          const { client } = start('former')
          await client.schedule('role', cron, async () => {}, { signal: abortedAfter(1_000) })
          await client.close()
        },
        async operation(actor) {
          const signal = abortedAfter(actor.isFirst ? 2_000 : failoverMs + 2_000)
          await actor.client.schedule('role', cron, job(actor, begun), { signal })
        },
        judge: (start) => expectOneFinishedRun(start, begun),
      }
    },
  },
]

function abortedAfter(ms: number): AbortSignal {
  const stop = new AbortController()
  void pause(ms).then(() => stop.abort())
  return stop.signal
}
