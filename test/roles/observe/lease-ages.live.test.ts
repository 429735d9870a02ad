/**
 * On real brokers, a new client tells a live lease from an expired one at once. The judge is the lease's append time in the raw log.
 *
 * Probes are awaited for about a second, and a transaction that began after the lease leaves its end in doubt for a while. So another
 * client is asked after an `unproven`. A wrong result always fails.
 */
import { connect, type Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import type { ISocketFactory } from 'kafkajs'
import { describe, expect, type TestContext, test } from 'vitest'
import { sleep, systemRuntime } from '../../../src/base/runtime.js'
import { type CoordinationClient, decodeLease, type LeadershipStatus } from '../../../src/index.js'
import { roleInLog } from '../../support/coordination-topic.js'
import { eventually } from '../../support/eventually.js'
import { tell } from '../../support/form.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { makeTopic } from '../../support/hand-writer.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kafkaHas, kinds } from '../../support/kinds.js'
import { LiveClients } from '../../support/live.js'
import { guardedTopic, Member, oneRecord } from '../../support/live-member.js'
import { silentLogger } from '../../support/logger.js'
import { bumpByHand, describeRoles } from '../../support/lookup.js'
import { JavaMember } from '../../system/interop/java-member.js'

const hourMs = 3_600_000
/** No renewal comes during a test. */
const long = { leaseMs: 900_000, renewIntervalMs: 300_000 }
const shortLeaseMs = 20_000
/** A client that took a lease of this age for a new one would be off by more than a second. */
const agedMs = 2_000
const mostAttempts = 200
const canProbe = kafkaHas('the age of a lease', '3.8')

interface Stage {
  readonly bootstrap: readonly string[]
  readonly topic: string
  readonly role: string
}

type Ask = (client: CoordinationClient, role: string) => Promise<LeadershipStatus | undefined>

const calls: readonly Ask[] = [
  (client, role) => client.describe(role),
  async (client, role) => (await client.roles()).find((status) => status.role === role),
  async (client, role) => (await client.watch(role).next()).value,
]

async function askNewClient({ bootstrap, topic, role }: Stage, ask: Ask, offMs: number): Promise<LeadershipStatus> {
  const runtime = { ...systemRuntime, wallNow: () => systemRuntime.wallNow() + offMs }
  await using clients = new LiveClients(bootstrap, { topic, runtime, logger: silentLogger, requestTimeoutMs: 60_000 })
  return (await ask(clients.newClient(), role)) ?? expect.unreachable('the role has no status')
}

/** When each committed lease ends by the brokers' clock, which is this machine's. The key is its `grantedAt`. */
async function leaseEnds({ bootstrap, topic, role }: Stage): Promise<ReadonlyMap<bigint | undefined, number>> {
  const { leases } = await roleInLog(bootstrap, topic, role)
  return new Map(
    leases.map(({ raw }) => {
      const { grantedAt, deadline } = decodeLease(raw.value ?? expect.unreachable('the leader resigned'))
      return [grantedAt, Number(raw.timestamp) + Number(deadline - grantedAt)]
    }),
  )
}

/** Asks by each call, with a right clock and with one that is an hour off each way. Returns the distinct states. */
async function judgedStates(stage: Stage, isDatable = canProbe): Promise<readonly string[]> {
  const samples: { readonly status: LeadershipStatus; readonly offMs: number }[] = []
  let repeats = 0
  for (const offMs of [0, hourMs, -hourMs]) {
    for (const ask of calls) {
      let status = await askNewClient(stage, ask, offMs)
      for (let attempt = 1; isDatable && status.state === 'unproven' && attempt < mostAttempts; attempt++) {
        repeats++
        await delay(250)
        status = await askNewClient(stage, ask, offMs)
      }
      samples.push({ status, offMs })
    }
  }
  const ends = await leaseEnds(stage)
  const errors = samples.map(({ status, offMs }) => {
    const { state, lease, observedAt } = status
    const leftMs = Number(ends.get(lease?.grantedAt)) - (observedAt - offMs)
    const seen = `${JSON.stringify(status)} with ${leftMs} ms left, and a clock off by ${offMs} ms`
    expect(isDatable ? ['held', 'expired'] : ['unproven'], seen).toContain(state)
    if (!isDatable) return 0
    if (state === 'expired') expect(leftMs, seen).toBeLessThanOrEqual(0)
    const errorMs = Math.abs(Number(lease?.expiresInMs) - Math.max(0, leftMs))
    expect(errorMs, seen).toBeLessThan(1_000)
    if (state === 'held') expect(leftMs, seen).toBeGreaterThan(-1_000)
    return errorMs
  })
  const states = [...new Set(samples.map(({ status }) => status.state))]
  tell(`${stage.role}: ${states}, off by at most ${Math.max(...errors).toFixed(0)} ms, asked again ${repeats} times`)
  return states
}

const dated = (state: string): readonly string[] => [canProbe ? state : 'unproven']

/** Judges the results while the dead leader's lease runs out, and after its end. */
async function expectExpiry(stage: Stage): Promise<void> {
  await judgedStates(stage)
  const lastEnd = [...(await leaseEnds(stage)).values()].at(-1) ?? expect.unreachable('no lease')
  await delay(Math.max(0, lastEnd + 1_000 - Date.now()))
  expect(await judgedStates(stage)).toEqual(dated('expired'))
}

describe.each([...kinds(), ...kinds({ nodes: 3 })])('$name', ({ kind }) => {
  describeWithKafka('a new client', kind, (cluster) => {
    async function stageOf(name: string, settings: Readonly<Record<string, string>> = {}): Promise<Stage> {
      const { bootstrap } = cluster()
      return { bootstrap, topic: await makeTopic(kafkaAt(bootstrap), settings), role: freshName(name) }
    }

    const clientsOf = ({ bootstrap, topic }: Stage): LiveClients =>
      new LiveClients(bootstrap, { topic, logger: silentLogger, ...long })

    async function leaderProcess({ bootstrap, topic, role }: Stage, leaseMs: number, context: TestContext) {
      const member = await Member.start({ brokers: bootstrap, topic, memberId: 'leader', leaseMs })
      context.onTestFinished(() => member.discard())
      await member.acquire(role)
      return member
    }

    test.concurrent('sees a quiet leader, and says unproven after an epoch bump from outside', async () => {
      const stage = await stageOf('quiet')
      await using clients = clientsOf(stage)
      await clients.newClient().acquire(stage.role)
      await delay(agedMs)
      expect(await judgedStates(stage)).toEqual(dated('held'))
      await bumpByHand(stage.bootstrap, stage.role)
      expect(await judgedStates(stage, false)).toEqual(['unproven'])
    })

    test.concurrent('sees a leader that writes without pause', async (context) => {
      const stage = await stageOf('busy')
      const topic = await guardedTopic(stage.bootstrap)
      const member = await leaderProcess(stage, long.leaseMs, context)
      const writing = member.ask({ do: 'write', role: stage.role, topic })
      await delay(agedMs)
      const before = member.said('wrote').length
      expect(await judgedStates(stage)).toEqual(dated('held'))
      expect(member.said('wrote').length).toBeGreaterThan(before)
      await member.call({ do: 'abort', role: stage.role, reason: 'seen enough' })
      await writing
      await member.end()
    })

    test.concurrent('sees the lease of a killed leader expire', async (context) => {
      const stage = await stageOf('killed')
      await (await leaderProcess(stage, shortLeaseMs, context)).kill()
      await expectExpiry(stage)
    })

    test.concurrent.for(['renew', 'send'] as const)(
      'sees the lease of a leader expire that was killed between Produce and EndTxn of a %s',
      async (call, context) => {
        const stage = await stageOf(`killed-in-${call}`)
        const record = oneRecord(await guardedTopic(stage.bootstrap), 'never committed')
        const proxy = await startFrameProxy(stage.bootstrap)
        context.onTestFinished(() => proxy.close())
        const member = await leaderProcess({ ...stage, bootstrap: proxy.bootstrap }, shortLeaseMs, context)
        await delay(agedMs)
        const dropped = proxy.rule({ api: 'EndTxn', times: Number.POSITIVE_INFINITY }, { do: 'drop' })
        const pending = member.ask({ do: call, role: stage.role, record }).catch(() => undefined)
        await dropped.hit()
        await member.kill()
        await pending
        await expectExpiry(stage)
        await eventually(async () => (await describeRoles(stage.bootstrap, stage.role)).state === 'CompleteAbort')
        expect(await judgedStates(stage)).toEqual(dated('expired'))
      },
    )

    test.concurrent("sees a leader that uses Kafka's Java producer, and its death", async ({ onTestFinished }) => {
      const stage = await stageOf('java')
      const { bootstrap, topic, role } = stage
      const java = await JavaMember.start({ bootstrap, role, memberId: 'java' })
      onTestFinished(() => java.discard())
      async function writeLease(leaseMs: number): Promise<void> {
        await java.call({ do: 'begin' })
        await java.call({ do: 'lease', topic, leaseMs })
        await java.call({ do: 'commit' })
      }
      await java.call({ do: 'init' })
      await writeLease(long.leaseMs)
      await delay(agedMs)
      expect(await judgedStates(stage)).toEqual(dated('held'))
      await writeLease(shortLeaseMs)
      await java.discard()
      await delay(agedMs)
      await expectExpiry(stage)
    })

    test.concurrent('says unproven on a topic without LogAppendTime', async () => {
      const stage = await stageOf('create-time', { 'message.timestamp.type': 'CreateTime' })
      await using clients = clientsOf(stage)
      await clients.newClient().acquire(stage.role)
      expect(await judgedStates(stage, false)).toEqual(['unproven'])
    })

    if (!canProbe) return
    test.concurrent('dates the neighbours of a role whose epoch was bumped from outside', async () => {
      const stage = await stageOf('fenced')
      await using clients = clientsOf(stage)
      const leader = clients.newClient()
      // The role with the oldest start is probed for all roles of its coordinator.
      await leader.acquire(stage.role)
      const neighbours = Array.from({ length: 12 }, () => freshName('neighbour'))
      for (const role of neighbours) await leader.acquire(role)
      await bumpByHand(stage.bootstrap, stage.role)
      const observer = clients.newClient()
      // On a slow machine, the first call's measurement ends after the call.
      await observer.roles()
      const states = Object.fromEntries((await observer.roles()).map(({ role, state }) => [role, state]))
      expect(states).toEqual({
        ...Object.fromEntries(neighbours.map((role) => [role, 'held'])),
        [stage.role]: 'unproven',
      })
    })

    test.concurrent('says unproven in time if a probe hangs, and keeps the sockets of its own term', async (context) => {
      const stage = await stageOf('hanging')
      await using others = clientsOf(stage)
      await others.newClient().acquire(stage.role)
      const proxy = await startFrameProxy(stage.bootstrap)
      context.onTestFinished(() => proxy.close())
      const sockets: Socket[] = []
      const socketFactory: ISocketFactory = ({ host, port, onConnect }) => {
        const socket = connect({ host, port }, onConnect)
        sockets.push(socket)
        return socket
      }
      const requestTimeoutMs = 20_000
      const options = { topic: stage.topic, requestTimeoutMs, ...long }
      await using clients = new LiveClients(proxy.bootstrap, options, { socketFactory })
      const client = clients.newClient()
      const leadership = await client.acquire(freshName('own'))
      const written = new Map(sockets.map((socket) => [socket, socket.bytesWritten]))
      await leadership.renew()
      const renewing = sockets.filter((socket) => socket.bytesWritten !== written.get(socket))
      expect(renewing).not.toEqual([])

      const held = proxy.rule({ api: 'ListTransactions', times: Number.POSITIVE_INFINITY }, { do: 'hold' })
      const askedAt = performance.now()
      const tenLookupsMs = (): number => Math.min(10 * (performance.now() - askedAt), 3_000)
      // This timer shares the client's event loop, so a slow machine delays both alike.
      const tooLate = held.hit().then(() => sleep(systemRuntime, 1_000 + tenLookupsMs()))
      while (held.treated.length === 0)
        expect(await Promise.race([client.describe(stage.role), tooLate])).toMatchObject({ state: 'unproven' })
      // By then the probe would have timed out like any other request.
      await delay(2 * requestTimeoutMs + 2_000)
      await leadership.renew()
      expect(renewing.filter(({ destroyed }) => destroyed)).toEqual([])
    })
  })
})
