/** The examples of effects outside Kafka, run by their commands: real processes, a real PostgreSQL. */
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { deferred } from '../../../src/base/deferred.js'
import { describeUnless } from '../../support/describe-unless.js'
import { rounds } from '../../support/form.js'
import { describeWithKafka } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { Program } from '../../support/program.js'
import { projectPath } from '../../support/project-root.js'
import type { Server } from '../../support/servers.js'
import { missingServer, postgresql, startServer } from '../../support/servers.js'

interface Database {
  query(text: string): Promise<unknown>
}

const takeOvers = rounds(1, 20)

/** Runs a story, checks each of its rounds, and returns its output. */
async function expectRefusals(target: string, brokers: readonly string[] | undefined, count: number): Promise<string> {
  const story = new Program('examples/effects/run.mjs', brokers, [target, `${count}`])
  onTestFinished(() => story.signal('SIGTERM'))
  expect(await story.ended, story.output).toBe(0)
  const expected = Array.from({ length: count }, (_, round) => [
    expect.stringMatching(`^controller ${round} wakes and writes in term \\d+: refused$`),
    `the valve is at position ${round + 1}`,
  ])
  expect(story.lines.filter((line) => /wakes|valve is at/.test(line))).toEqual(expected.flat())
  return story.output
}

test('a story runs without a Kafka', async () => {
  await expectRefusals('http', undefined, 1)
})

for (const { name, kind } of kinds()) {
  describeWithKafka(name, kind, (cluster) => {
    test('an HTTP target refuses a woken leader after its own restart', async () => {
      await expectRefusals('http', cluster().bootstrap, takeOvers)
    })

    test('a device drops the commands of an older term after its own restart', async () => {
      const [before, after] = (await expectRefusals('device', cluster().bootstrap, 1)).split('the device is killed')
      expect(before).toContain('moves the valve: position 0')
      expect(after).toContain('drops a command as stale: position 0')
      expect(after).not.toContain('moves the valve: position 0')
    })
  })
}

describeUnless(missingServer(postgresql), 'PostgreSQL', () => {
  let server: Server
  beforeAll(async () => {
    server = await startServer(postgresql)
    vi.stubEnv('DATABASE_URL', `postgres://postgres@${server.address}/postgres`)
  })
  afterAll(() => server.stop())

  for (const { name, kind } of kinds()) {
    describeWithKafka(name, kind, (cluster) => {
      test('refuses a woken leader', async () => {
        await expectRefusals('postgres', cluster().bootstrap, takeOvers)
      })
    })
  }

  test('reports no commit for work that caught the failure of a statement', async () => {
    const { connected, fenced, tables } = await import(projectPath('examples/effects/postgres-controller.mjs'))
    const outcome = connected(process.env.DATABASE_URL, async (database: Database) => {
      await database.query(tables)
      return await fenced(database, { role: 'fan', term: 1n }, () => database.query('SELECT 1/0').catch(() => {}))
    })
    await expect(outcome).rejects.toThrow('rolled back')
  })

  test('lets the successor in while a leader stands still inside its transaction', async () => {
    const { connected, fenced, setValve, tables } = await import(
      projectPath('examples/effects/postgres-controller.mjs')
    )
    const url = process.env.DATABASE_URL
    const [inside, woken] = [deferred<void>(), deferred<void>()]
    const late = connected(url, async (database: Database) => {
      await database.query(tables)
      await fenced(database, { role: 'pump', term: 1n }, () => {
        inside.resolve()
        return woken.promise
      })
    })
    await inside.promise
    expect(await setValve({ role: 'pump', term: 2n }, url, 'open')).toBe(true)
    woken.resolve()
    await expect(late).rejects.toThrow(/connection/i)
  })
})
