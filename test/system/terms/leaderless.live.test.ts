/** A guarded partition loses its only replica between Produce and EndTxn. */
import { describe, expect } from 'vitest'
import { aborted } from '../../support/aborted.js'
import { tell, testWhere } from '../../support/form.js'
import { describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { kinds, losesMarkers } from '../../support/kinds.js'
import { describeRoles } from '../../support/lookup.js'
import { placedTopic } from '../../support/placement.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { busiestNode, clientsOf, coordinationTopic, overrides, roleWhere } from './failing-brokers.js'

describe.each(kinds({ nodes: 3 }))('$name', ({ kind }) => {
  describeWithOwnKafka('a broker', { ...kind, overrides }, (own) => {
    const clientOf = clientsOf(own)

    testWhere(
      losesMarkers,
      'that dies with the only replica of a guarded partition loses the marker: the next transaction of the role decides the acknowledged records',
      async () => {
        const cluster = own()
        const { bootstrap } = cluster
        const topic = await coordinationTopic(cluster)
        const node = await busiestNode(cluster)
        const isNot = (leader: number): boolean => leader !== node.id
        const client = clientOf(topic, 'leader', { leaseMs: 60_000, renewIntervalMs: 500 })
        const cases = await Promise.all(
          (['commits', 'aborts'] as const).map(async (next) => {
            const guarded = freshName('commands')
            await placedTopic(bootstrap, guarded, [[node.id]])
            const leadership = await client.acquire(await roleWhere(cluster, topic, isNot, isNot))
            return { next, guarded, leadership }
          }),
        )
        // One broker, killed between the Produce and the EndTxn of both.
        let produced = 0
        let kill: () => void = () => undefined
        const killed = new Promise<void>((resolve, reject) => {
          kill = () => {
            node.kill().then(resolve, reject)
          }
        })
        await Promise.all(
          cases.map(({ leadership, guarded }) =>
            leadership.transact(async (transaction) => {
              await transaction.send({ topic: guarded, messages: [{ value: 'acknowledged', partition: 0 }] })
              produced += 1
              if (produced === cases.length) kill()
              await killed
            }),
          ),
        )
        for (const { leadership } of cases) await leadership.renew()
        await node.start()
        const outcomesIn = async (guarded: string): Promise<readonly string[]> =>
          (await readCommittedLog(bootstrap, guarded)).map(({ value, outcome }) => `${value} ${outcome}`)
        for (const { next, guarded, leadership } of cases) {
          expect(await outcomesIn(guarded)).toEqual(['acknowledged open'])
          const failure = new Error('thought better of it')
          const done = leadership.transact(async (transaction) => {
            await transaction.send({ topic: guarded, messages: [{ value: 'more', partition: 0 }] })
            if (next === 'aborts') throw failure
          })
          await (next === 'aborts' ? expect(done).rejects.toBe(failure) : done)
          const outcome = next === 'aborts' ? 'aborted' : 'committed'
          expect(await outcomesIn(guarded)).toEqual([`acknowledged ${outcome}`, `more ${outcome}`])
          expect(leadership.signal.aborted).toBe(false)
        }
        await client.close()
      },
    )

    testWhere(
      !losesMarkers,
      'that holds the only replica of a guarded partition wedges the role until it is back',
      async () => {
        const cluster = own()
        const { bootstrap } = cluster
        const topic = await coordinationTopic(cluster)
        const node = await busiestNode(cluster)
        const isNot = (leader: number): boolean => leader !== node.id
        const commands = freshName('commands')
        await placedTopic(bootstrap, commands, [[node.id]])
        // A timeout for a busy machine: both commits get responses only once the cluster does without the broker.
        const leader = clientOf(topic, 'leader', {
          leaseMs: 20_000,
          renewIntervalMs: 1_000,
          requestTimeoutMs: 20_000,
        })
        const prober = clientOf(topic, 'prober')
        const short = await leader.acquire(await roleWhere(cluster, topic, isNot, isNot))
        const long = await leader.acquire(await roleWhere(cluster, topic, isNot, isNot), { leaseMs: 120_000 })
        const [shortTopic, longTopic] = [commands, freshName('commands')]
        await placedTopic(bootstrap, longTopic, [[node.id]])

        /** Kills the broker between Produce and EndTxn of a transaction of each. */
        let killed: Promise<void> | undefined
        const ready: (() => void)[] = []
        const together = new Promise<void>((resolve) => ready.push(resolve))
        let sentCount = 0
        const send = (leadership: typeof short, guarded: string) =>
          leadership.transact(async (transaction) => {
            const [position] = await transaction.send({
              topic: guarded,
              messages: [{ value: 'acknowledged', partition: 0 }],
            })
            sentCount += 1
            if (sentCount === 2) {
              killed = node.kill()
              await killed
              for (const go of ready) go()
            }
            await together
            return position
          })
        const positions = await Promise.all([send(short, shortTopic), send(long, longTopic)])
        const committedAt = performance.now()
        const wedged = { code: 'WEDGED', partitions: [`${shortTopic}-0`] }

        await expect(prober.tryAcquire(short.role)).resolves.toBeUndefined()
        await aborted(short.signal)
        const endedMs = performance.now() - committedAt
        expect(short.signal.reason).toMatchObject({
          code: 'LEASE_EXPIRED',
          cause: { code: 'WEDGED', role: short.role },
        })
        expect(short.signal.reason.cause.partitions).toContain(`${shortTopic}-0`)
        expect(short.remainingMs()).toBe(0)
        expect(long.signal.aborted).toBe(false)
        expect(
          (
            await describeRoles(
              bootstrap.filter((address) => address !== `127.0.0.1:${node.port}`),
              short.role,
            )
          ).state,
        ).toBe('PrepareCommit')
        const askedAt = performance.now()
        await expect(leader.tryAcquire(short.role)).rejects.toMatchObject(wedged)
        const rejectedMs = performance.now() - askedAt

        const successor = prober.acquire(short.role)
        const renewal = long.renew()
        await node.start()
        const startedAt = performance.now()
        await renewal
        const renewedMs = performance.now() - startedAt
        const next = await successor
        const ledMs = performance.now() - startedAt
        expect(next.term).toBeGreaterThan(short.term)
        expect(long.signal.aborted).toBe(false)
        tell(
          `offline guarded partition: LEASE_EXPIRED by WEDGED ${endedMs.toFixed(0)} ms after the commit, tryAcquire rejected in ${rejectedMs.toFixed(0)} ms; ` +
            `back: the long lease renewed after ${renewedMs.toFixed(0)} ms under the same token, the short one's successor led after ${ledMs.toFixed(0)} ms`,
        )
        for (const [index, guarded] of [shortTopic, longTopic].entries()) {
          const records = await readCommittedLog(bootstrap, guarded)
          expect(records.map(({ value, offset, outcome }) => [String(value), offset, outcome])).toEqual([
            ['acknowledged', positions[index]?.offset, 'committed'],
          ])
        }
        await long.transact((transaction) =>
          transaction.send({ topic: longTopic, messages: [{ value: 'more', partition: 0 }] }),
        )
        await leader.close()
        await prober.close()
      },
    )
  })
})
