/** The contract on real brokers. Each caller is a process, and a frozen one is stopped while its row lies uncommitted in the log. */
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { fleetTopic } from '../../src/format/fleet/topic.js'
import { Child } from '../support/child.js'
import { isLongForm } from '../support/form.js'
import type { FrameProxy } from '../support/frame-proxy.js'
import { startFrameProxy } from '../support/frame-proxy.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { kinds } from '../support/kinds.js'
import { readCommittedLog } from '../support/raw-log.js'
import type { Store } from './contract.js'
import { contract } from './contract.js'

type Caller = Store & { readonly child: Child; stepWall(ms: number): Promise<void> }

function startCaller(topic: string, brokers: readonly string[]): Caller {
  const child = Child.start('test/leases/programs/caller.js', { arguments: [topic, ...brokers] })
  const remote =
    (call: string) =>
    async (...given: unknown[]) => {
      const { json, error } = await child.ask({ call, given })
      if (typeof error === 'string') throw new Error(error)
      return typeof json === 'string'
        ? JSON.parse(json, (key, value) => (key === 'epoch' ? BigInt(value) : value))
        : undefined
    }
  return {
    child,
    acquire: remote('acquire'),
    renew: remote('renew'),
    release: remote('release'),
    owners: remote('owners'),
    heartbeat: remote('heartbeat'),
    leave: remote('leave'),
    members: remote('members'),
    stepWall: remote('stepWall'),
  }
}

/** On a busy machine, making the topic may take longer than one call has. */
async function ready(caller: Caller): Promise<void> {
  await vi.waitFor(() => caller.heartbeat('ready', `${caller.child.pid}`, '', 600_000), { timeout: 120_000 })
}

describe.each([...kinds(), ...(isLongForm ? kinds({ nodes: 3 }) : [])])('on $name', ({ kind }) => {
  describeWithKafka('a lease store', kind, (cluster) => {
    const topic = freshName('leases')
    const ttlMs = 600_000
    let proxy: FrameProxy
    let a: Caller
    let b: Caller
    let c: Caller

    beforeAll(async () => {
      const { bootstrap } = cluster()
      proxy = await startFrameProxy(bootstrap)
      a = startCaller(topic, proxy.bootstrap)
      b = startCaller(topic, bootstrap)
      c = startCaller(topic, bootstrap)
      await Promise.all([a, b, c].map(ready))
    })

    afterAll(async () => {
      await Promise.all([a, b, c].map(({ child }) => child.kill()))
      await proxy.close()
    })

    /** Holds back the commit of the next transaction of `a` that writes to this group. */
    async function holdCommit(group: string): Promise<() => void> {
      const produce = await proxy.rule({ api: 'Produce', when: (one) => one.mentions(group) }, { do: 'hold' }).hit()
      const commit = proxy.rule({ api: 'EndTxn' }, { do: 'hold' })
      produce.release()
      await commit.hit()
      return () => commit.release()
    }

    test.each(Object.entries(contract))('%s', async (_title, run) => {
      const name = freshName('group')
      await run({
        a,
        b,
        c,
        name,
        pass: (ms) => delay(ms),
        stepWall: async (caller, ms) => await [a, b, c].find((one) => one === caller)?.stepWall(ms),
        async freezeA() {
          const sendCommit = await holdCommit(name)
          a.child.stop()
          return () => {
            sendCommit()
            a.child.continue()
          }
        },
      })
    })

    test('renews 1,000 leases in one transaction', async () => {
      // A topic of its own has no expired rows, whose sweep could take room in the transaction.
      const own = freshName('thousand')
      const caller = startCaller(own, cluster().bootstrap)
      onTestFinished(async () => void (await caller.child.kill()))
      await ready(caller)
      const partitions = [...Array(1_000).keys()]
      for (let from = 0; from < 1_000; from += 100) {
        await Promise.all(
          partitions.slice(from, from + 100).map((partition) => caller.acquire('thousand', partition, 'a', ttlMs)),
        )
      }
      expect(await caller.renew('thousand', partitions, 'a', ttlMs)).toHaveLength(1_000)
      const log = await readCommittedLog(cluster().bootstrap, fleetTopic(own))
      const renewals = log
        .filter(({ key, outcome }) => outcome === 'committed' && key?.includes('thousand'))
        .slice(-1_000)
      // The marker between two transactions would take an offset.
      expect(renewals.map(({ offset }) => Number(offset - (renewals[0]?.offset ?? 0n)))).toEqual(partitions)
    })

    test('goes on after kill -9 in mid-transaction, and lets a process end that closes its client', async () => {
      const held = holdCommit('last-group')
      a.acquire('last-group', 0, 'a', ttlMs).catch(() => undefined)
      await held
      await a.child.kill()
      expect(await b.acquire('last-group', 0, 'b', ttlMs)).toMatchObject({ owner: 'b' })
      b.child.endInput()
      expect([await b.child.ended, b.child.stderr]).toEqual([{ code: 0, signal: null }, ''])
      expect(await c.owners('last-group')).toEqual([])
    })
  })
})
