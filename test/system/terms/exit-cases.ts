/** What the exit notice does on every kind of cluster. */
import { expect, onTestFinished, test } from 'vitest'
import type { SharedCluster } from '../../config/shared-brokers.js'
import { Child } from '../../support/child.js'
import { eventually } from '../../support/eventually.js'
import { makeTopic } from '../../support/hand-writer.js'
import { freshName } from '../../support/kafka-suites.js'
import { LiveClients } from '../../support/live.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { deaths, ExitingMember, exitedTerms, queueUp } from './exiting-member.js'

export function exitCases(cluster: () => SharedCluster): void {
  test.each(deaths)('the standby leads after the %s of an idle leader', async (by) => {
    const { bootstrap } = cluster()
    await using clients = new LiveClients(bootstrap)
    const [topic, role] = [await makeTopic(clients.kafka), freshName('role')]
    const leader = new ExitingMember({ kafka: { brokers: bootstrap }, topic }, role)
    const { term } = await leader.leads()
    const standby = await queueUp(clients.newClient({ topic }), role)
    await leader.die(by)
    expect((await standby.leads).term).toBeGreaterThan(BigInt(term))
    expect(await exitedTerms(bootstrap, topic)).toEqual([term])
  })

  test.each(['close', 'gracefulShutdown'])(
    'the standby leads at the exit of a leader that %s has cut off',
    async (by) => {
      const { bootstrap } = cluster()
      await using clients = new LiveClients(bootstrap)
      const [topic, role] = [await makeTopic(clients.kafka), freshName('role')]
      const options = JSON.stringify({ kafka: { brokers: bootstrap }, topic, leaseMs: 900_000 })
      const leader = Child.start('test/system/terms/programs/hung.js', { arguments: [options, role] })
      onTestFinished(async () => void (await leader.kill()))
      const { term } = await leader.next('leading')
      const client = clients.newClient({ topic })
      const standby = await queueUp(client, role)
      if (by === 'close') {
        leader.send({})
        await leader.next('closed')
        // A write that begins now is readable after an early notice.
        await client.acquire(freshName('neighbour'))
        expect([await exitedTerms(bootstrap, topic), client.isLeading(role)]).toEqual([[], false])
        leader.send({})
        expect(await leader.ended, leader.stderr).toEqual({ code: 0, signal: null })
      } else expect(await leader.kill('SIGTERM'), leader.stderr).toEqual({ code: 1, signal: null })
      await standby.leads
      expect(await exitedTerms(bootstrap, topic)).toEqual([term])
    },
  )

  test.each(deaths)('committed readers go on after the %s of a leader between Produce and EndTxn', async (by) => {
    const { bootstrap } = cluster()
    await using clients = new LiveClients(bootstrap)
    const [topic, output] = await Promise.all([makeTopic(clients.kafka), makeTopic(clients.kafka)])
    const role = freshName('role')
    const leader = new ExitingMember({ kafka: { brokers: bootstrap }, topic }, role)
    await leader.ask({ do: 'open', topic: output })
    const client = clients.newClient({ topic })
    const standby = await queueUp(client, role)
    const neighbour = await client.acquire(freshName('neighbour'))
    await neighbour.send({ topic: output, messages: [{ key: 'behind', value: 'behind' }] })
    await leader.die(by)
    await standby.leads
    for await (const { messages } of client.read(output, { from: 'earliest' })) {
      if (messages.length === 0) continue
      expect(messages.map(({ value }) => String(value))).toEqual(['behind'])
      break
    }
    await eventually(async () =>
      expect((await readCommittedLog(bootstrap, output)).map(({ outcome }) => outcome)).toEqual([
        'aborted',
        'committed',
      ]),
    )
  })
}
