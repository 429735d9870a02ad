/**
 * Two replicas of a listener that does not await its checkpoints relay 10,000 events through ten faults, with the default
 * lease.
 */
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { AclOperationTypes, AclResourceTypes, ResourcePatternTypes } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { Child } from '../support/child.js'
import { eventually } from '../support/eventually.js'
import { tell } from '../support/form.js'
import { describeWithBrokers, freshName } from '../support/kafka-suites.js'
import { committedRecords, guardedTopic, valuesOf } from '../support/live-member.js'
import { type Grant, password, type SecuredBroker, startSecuredBroker } from '../system/security/secured-broker.js'
import type { ListenerTask } from './programs/listener.js'

const program = 'test/producer/programs/listener.js'
const eventsPerFault = 1_000
/** At this pace, the events of one fault last through the longest freeze. */
const eventMs = 45

const grant = (operation: number, resourceType: number, resourceName: string): Grant => ({
  operation,
  resourceType,
  resourceName,
  resourcePatternType: ResourcePatternTypes.PREFIXED,
})

/** Pushes the numbers from 1 on, to each socket from behind its cursor. */
async function startSource() {
  const cursors = new Map<Socket, number>()
  let newest = 0
  const publishUpTo = (number: number): void => {
    newest = number
    for (const [socket, cursor] of cursors) {
      socket.write(Array.from({ length: newest - cursor }, (_, index) => `${cursor + index + 1}\n`).join(''))
      cursors.set(socket, newest)
    }
  }
  const server = createServer((socket) => {
    socket.on('error', () => undefined).on('close', () => cursors.delete(socket))
    socket.once('data', (cursor) => {
      cursors.set(socket, Number(cursor))
      publishUpTo(newest)
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return { port: (server.address() as AddressInfo).port, publishUpTo }
}

/** The two replicas begin with a misspelt topic, which the first deploy mends. */
async function startRelay(broker: SecuredBroker, operator: CoordinationClient, sourcePort: number) {
  const [usualTopic, rareTopic] = await Promise.all([guardedTopic(broker.bootstrap), guardedTopic(broker.bootstrap)])
  const role = freshName('relay')
  const kafka = broker.bySasl({ mechanism: 'plain', username: 'app', password }) as ListenerTask['kafka']
  const rareGrant = grant(AclOperationTypes.WRITE, AclResourceTypes.TOPIC, rareTopic)
  await broker.allow('app', [
    grant(AclOperationTypes.ALL, AclResourceTypes.TOPIC, '__coordination'),
    grant(AclOperationTypes.ALL, AclResourceTypes.TRANSACTIONAL_ID, role),
    grant(AclOperationTypes.WRITE, AclResourceTypes.TOPIC, usualTopic),
    grant(AclOperationTypes.DESCRIBE, AclResourceTypes.TOPIC, rareTopic),
    rareGrant,
  ])
  const replicas = new Set<Child>()
  const all: Child[] = []

  async function start(topic: string = rareTopic): Promise<void> {
    const task: ListenerTask = { kafka, role, sourcePort, usualTopic, rareTopic: topic }
    const child = Child.start(program, { arguments: [JSON.stringify(task)] })
    onTestFinished(async () => void (await child.kill()))
    all.push(child)
    replicas.add(child)
    await child.next('ready')
  }

  async function replace(replica: Child, signal: NodeJS.Signals): Promise<void> {
    await start()
    replicas.delete(replica)
    const end = signal === 'SIGTERM' ? { code: 0, signal: null } : { code: null, signal }
    expect(await replica.kill(signal), replica.stderr).toEqual(end)
  }

  const leader = (): Promise<Child> =>
    eventually(async () => {
      const { leader: memberId } = await operator.describe(role)
      const found = [...replicas].find(({ events }) => events[0]?.memberId === memberId)
      expect(found, 'the leader').toBeDefined()
      return found as Child
    })

  const failures = (): number => all.flatMap(({ events }) => events).filter(({ event }) => event === 'failed').length

  await Promise.all([start(`${rareTopic}-misspelt`), start(`${rareTopic}-misspelt`)])
  return {
    rareGrant,
    leader,
    killLeader: async () => await replace(await leader(), 'SIGKILL'),
    async deploy(): Promise<void> {
      for (const replica of [...replicas]) await replace(replica, 'SIGTERM')
    },
    async untilFailedThrice(): Promise<void> {
      const before = failures()
      await eventually(() => expect(failures()).toBeGreaterThanOrEqual(before + 3))
    },
    async untilCheckpoint(number: number): Promise<void> {
      const checkpoint = async () => (await operator.describe(role, { notes: true })).note?.text
      await eventually(async () => expect(await checkpoint()).toBe(String(number)))
    },
    async count(events: number) {
      const logs = await Promise.all([usualTopic, rareTopic].map((topic) => committedRecords(broker.bootstrap, topic)))
      const values = valuesOf(logs.flat())
      const distinct = new Set(values).size
      return { lost: events - distinct, doubled: values.length - distinct }
    },
  }
}

describeWithBrokers('a listener that does not await its checkpoints', () => {
  test('loses and doubles none of 10,000 events', async () => {
    const broker = await startSecuredBroker({ nodes: 1, transactionVersion: 2 })
    onTestFinished(() => broker.stop())
    await using operator = new CoordinationClient({ kafka: { brokers: broker.bootstrap.join() } })
    await operator.prepareTopic({ notes: true })
    const source = await startSource()
    const relay = await startRelay(broker, operator, source.port)

    const freezeBroker = (ms: number) => async (): Promise<void> => {
      await broker.node.pause()
      await delay(ms)
      await broker.node.resume()
    }
    const freezeLeader = (ms: number) => async (): Promise<void> => {
      const leader = await relay.leader()
      leader.stop()
      await delay(ms)
      leader.continue()
    }
    const faults: Readonly<Record<string, () => Promise<unknown>>> = {
      'a misspelt topic': () => relay.untilFailedThrice().then(relay.deploy),
      'a revoked permission': async () => {
        await broker.revoke('app', relay.rareGrant)
        await relay.untilFailedThrice()
        await broker.allow('app', [relay.rareGrant])
      },
      'a broker that freezes for 7 s': freezeBroker(7_000),
      'a broker that freezes for 14 s': freezeBroker(14_000),
      'a broker that freezes for 25 s': freezeBroker(25_000),
      'a broker that freezes for 45 s': freezeBroker(45_000),
      'a leader that freezes for 7 s': freezeLeader(7_000),
      'a leader that freezes for 45 s': freezeLeader(45_000),
      'kill -9': relay.killLeader,
      'a deploy': relay.deploy,
    }

    let published = 0
    for (const [name, fault] of Object.entries(faults)) {
      const last = published + eventsPerFault
      // The last event waits for the end of the fault, so that only a sound write can reach its checkpoint.
      const timer = setInterval(() => published < last - 1 && source.publishUpTo(++published), eventMs)
      await fault().finally(() => clearInterval(timer))
      published = last
      source.publishUpTo(last)
      await relay.untilCheckpoint(last)
      tell(`after ${name}: ${JSON.stringify(await relay.count(last))}`)
    }

    expect({ published, ...(await relay.count(published)) }).toEqual({ published: 10_000, lost: 0, doubled: 0 })
  }, 1_200_000)
})
