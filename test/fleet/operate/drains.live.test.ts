/** The command line drains and decommissions processes that write, on a real broker. */
import { expect, test } from 'vitest'
import { untilCoordinatorsReady } from '../../../tools/brokers/ready.js'
import { mandate } from '../../cli/mandate.js'
import { rounds, tell } from '../../support/form.js'
import { describeWithKafka, describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { makeTopics } from '../../support/topics.js'
import type { ServerTask } from '../programs/server.js'
import { allServed, checkWrites, endServersAfterEach, startServer } from '../servers.js'

const entities = rounds(1_000, 3_000)
const wait = ['--wait-ms', '60000']

/** `a` owns everything, and `b` nothing. */
async function stage(brokers: readonly string[], entities: number, ofA: Partial<ServerTask> = {}) {
  const topic = freshName('drained')
  await makeTopics(brokers, [{ topic, numPartitions: 2 }])
  const task = (memberId: string): ServerTask => ({
    brokers,
    memberId,
    fleet: topic,
    topic,
    entities,
    leaseMs: 30_000,
  })
  const a = await startServer({ ...task('a'), ...ofA })
  await allServed([a], entities)
  const b = await startServer(task('b'))
  const fleet = async (subcommand: string, ...words: string[]) => {
    const { code, stdout, stderr } = await mandate(['fleet', subcommand, topic, ...words, '-b', brokers.join()])
    return { code, stderr, ...JSON.parse(stdout || '{}') }
  }
  return { a, b, task, fleet, topic }
}

endServersAfterEach()

for (const { name, kind } of kinds()) {
  describeWithKafka(`operators of a fleet (${name})`, kind, (cluster) => {
    test('take a drain back half-way, and nothing is lost', async () => {
      const { a, b, fleet, topic } = await stage(cluster().bootstrap, entities, { stallAfter: entities / 2 })
      expect(await fleet('drain', 'a', '--wait-ms', '0')).toMatchObject({ code: 4, request: 'drain', done: false })
      await a.next('stalled')
      expect(await fleet('drain', 'a', '--cancel', ...wait)).toMatchObject({ code: 0, request: 'cancel', done: true })
      a.continue()
      const [kept, moved] = await allServed([a, b], entities)
      expect(kept).toBeGreaterThan(0)
      expect(moved).toBeGreaterThanOrEqual(entities / 2)
      expect(await fleet('show')).toMatchObject({ members: [{ state: 'live' }, { state: 'live' }] })
      for (const server of [a, b]) expect(await server.kill('SIGTERM')).toEqual({ code: 0, signal: null })
      const { acknowledged } = await checkWrites(cluster().bootstrap, topic, [a, b])
      tell(`${moved} entities moved and ${kept} stayed; ${acknowledged} writes, none lost, doubled or late`)
    })
  })

  describeWithOwnKafka(`a decommissioned member (${name})`, kind, (cluster) => {
    test('cannot come back after a restart of all processes and the broker', async ({ signal }) => {
      const { a, b, task, fleet, topic } = await stage(cluster().bootstrap, 20)
      expect(await fleet('move', 'e0', 'b', ...wait)).toMatchObject({ code: 0, entity: 'e0', to: 'b', done: true })
      expect(await fleet('weight', 'b', '2.5')).toMatchObject({ code: 0, member: 'b', weight: 2.5 })
      expect(await fleet('drain', 'a', '--for-good', ...wait)).toMatchObject({ code: 0, done: true })
      await allServed([b], 20)
      expect(await fleet('show')).toMatchObject({ members: [{ state: 'gone' }, { owned: 20, weight: 2.5 }] })
      expect(await fleet('plan')).toMatchObject({ code: 0, moves: [] })
      expect(await fleet('drain', 'absent', '--for-good')).toMatchObject({ code: 0 })
      for (const running of [a, b, ...cluster().nodes]) await running.kill()
      for (const node of cluster().nodes) await node.start()
      for (const address of cluster().bootstrap) await untilCoordinatorsReady(address, signal)
      for (const memberId of ['a', 'absent']) await startServer(task(memberId), 'DECOMMISSIONED')
      const again = await startServer(task('b'))
      await allServed([again], 20)
      expect(await fleet('drain', 'a', '--cancel')).toMatchObject({
        code: 7,
        stderr: expect.stringMatching('decommissioned'),
      })
      await again.kill('SIGTERM')
      await checkWrites(cluster().bootstrap, topic, [a, b, again])
    })
  })
}
