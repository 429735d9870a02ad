/** A start of `runOncePer` that waits for the role keeps its period, and a service's standby still runs what is due. */
import { beforeEach, describe, expect, test } from 'vitest'
import type { CoordinationClient, Leadership, OncePerOptions } from '../../src/index.js'
import { clock, pause } from '../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../support/memory-processes.js'

const periodMs = 600_000
let beganAt: number
/** For each call of the job, its due time in whole minutes since the test began, and its attempt. */
let runs: string[]

useProcesses()
beforeEach(() => {
  beganAt = clock.wallNow()
  runs = []
})

const advanceTo = (seconds: number) => clock.advance(beganAt + seconds * 1_000 - clock.wallNow())

function once(client: CoordinationClient, leadership: Leadership, seconds: number, options?: OncePerOptions) {
  const job = async (_: Leadership, { dueAt, attempt }: { dueAt: number; attempt: number }) => {
    runs.push(`${Math.round((dueAt - beganAt) / 60_000)}/${attempt}`)
    await pause(seconds * 1_000)
  }
  return client.runOncePer(leadership, periodMs, job, options)
}

type Program = (client: CoordinationClient) => Promise<unknown>

/** The first of the three machines leads. */
async function startThree(program: Program, name = 'start') {
  const start = async (machine: number) => {
    const started = startProcess(`${name}-${machine}`)
    program(started.client).catch(() => undefined)
    await clock.advance(1_000)
    return started
  }
  return [await start(0), await start(1), await start(2)] as const
}

const underLead =
  (seconds: number, options?: OncePerOptions): Program =>
  (client) =>
    client.lead('backup', (leadership) => once(client, leadership, seconds, options))

describe('one start of cron on three machines', () => {
  test.each<[string, Program]>([
    ['lead', underLead(550)],
    ['lead, for longer than the period', underLead(700)],
    ['acquire', (client) => client.acquire('backup').then((won) => once(client, won, 550).then(() => won.resign()))],
    [
      'lead, with work before and after the run',
      (client) =>
        client.lead('backup', async (leadership) => {
          await pause(20_000)
          if (await once(client, leadership, 450)) await pause(120_000)
          return true
        }),
    ],
  ])('runs once under %s', async (_, program) => {
    await startThree(program)
    await advanceTo(900)
    expect(runs).toEqual(['0/1'])
  })

  test.each([550, 700])('leaves the next starts their periods, with runs of %i s', async (seconds) => {
    for (const period of [0, 1, 2]) {
      await advanceTo(period * 600)
      await startThree(underLead(seconds), `start-${period}`)
    }
    await advanceTo(2_200)
    expect(runs).toEqual(['0/1', '10/1', '20/1'])
  })

  test.each<[OncePerOptions, string[]]>([
    [{}, ['0/1', '0/2']],
    [{ interrupted: 'skip' }, ['0/1']],
  ])('with %j, treats a late crash as one of its own period', async (options, wanted) => {
    const [first] = await startThree(underLead(560, options))
    await advanceTo(550)
    killProcess(first)
    await advanceTo(1_300)
    expect(runs).toEqual(wanted)
  })

  test('does not run again in a process that has lost the role late, and leads once more', async () => {
    const [{ link }] = await startThree(underLead(600))
    await advanceTo(550)
    link.cut()
    await advanceTo(620)
    link.heal()
    await advanceTo(1_300)
    expect(runs).toEqual(['0/1', '0/2'])
  })

  test('is dated by waitedMs if that is given', async () => {
    await startThree(underLead(550, { waitedMs: 0 }))
    await advanceTo(600)
    expect(runs).toEqual(['0/1', '9/1'])
  })
})

describe("a service's standby runs what is due", () => {
  const byTimer = () => periodMs
  const byCalendar = () => periodMs - ((clock.wallNow() - beganAt) % periodMs)

  test.each<[string, number, number, number, () => number, string[]]>([
    ['long after the first run', 0, 1, 590, byTimer, ['0/1', '10/1']],
    ['at the end of a later run', 545, 1, 1_160, byCalendar, ['0/1', '10/1', '19/1']],
    ['if it has joined after the run', 500, 520, 590, byCalendar, ['0/1', '10/1']],
    ['at the end of the first run', 400, 1, 410, byCalendar, ['0/1', '10/1']],
  ])('when it takes over %s', async (_, runSeconds, joinsAt, takesOverAt, pauseMs, wanted) => {
    const serve = (id: string) => {
      const { client } = startProcess(id)
      void client.lead('backup', async (leadership) => {
        for (const { signal } = leadership; !signal.aborted; ) {
          await once(client, leadership, runSeconds)
          await new Promise((resolve) => {
            signal.addEventListener('abort', resolve)
            void pause(pauseMs()).then(resolve)
          })
        }
      })
      return client
    }
    const first = serve('a')
    await advanceTo(joinsAt)
    serve('b')
    await advanceTo(takesOverAt)
    await clock.settle(first.close())
    await advanceTo(Math.max(takesOverAt, 600) + 20)
    expect(runs).toEqual(wanted)
  })

  test('when it takes over at the end of the first run, and first calls at the next due time', async () => {
    const [first] = await startThree(async (client) => {
      const leadership = await client.acquire('backup')
      if (runs.length > 0) await pause(byCalendar())
      await once(client, leadership, 400)
    })
    await advanceTo(410)
    await clock.settle(first.client.close())
    await advanceTo(620)
    expect(runs).toEqual(['0/1', '10/1'])
  })
})
