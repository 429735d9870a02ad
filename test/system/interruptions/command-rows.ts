/** The rows of the subcommands for roles and for the cluster. */
import { expect } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { exitCodes } from '../../../src/cli/exit-codes.js'
import { depose } from '../../../src/cli/subcommands/depose.js'
import { doctor } from '../../../src/cli/subcommands/doctor.js'
import { forget } from '../../../src/cli/subcommands/forget.js'
import { init } from '../../../src/cli/subcommands/init.js'
import { setPaused, trigger } from '../../../src/cli/subcommands/job-orders.js'
import { type RunFlags, run } from '../../../src/cli/subcommands/run.js'
import type { Leadership } from '../../../src/index.js'
import { cluster, pause, record, values } from '../../support/memory.js'
import { flags, mandate, succeed } from './command-line.js'
import { add, expectEntries, leaseMs, options, takeoverMs, withMember } from './fleet-ledgers.js'
import { orderRows } from './job-rows.js'
import type { Row } from './row.js'

/** `forget` has no flag for its lease. */
const defaultLeaseMs = 30_000
const waiting = { ...flags, waitMs: 30_000 }
const child = [process.execPath]

function runRow(name: string, more: Partial<RunFlags>): Row {
  return {
    name,
    covers: ['mandate run'],
    withinMs: takeoverMs,
    trial() {
      const terms: bigint[] = []
      const onChild = (event: string, { MANDATE_TERM = '' }: Readonly<Record<string, string>>): void => {
        if (event === 'start') terms.push(BigInt(MANDATE_TERM))
      }
      return {
        async operation(actor) {
          const typed = { ...flags, leaseMs, ...more }
          for (;;) {
            const before = terms.length
            // With --wait-ms 0, the lease of a dead holder counts until it expires. The next start of cron follows.
            const status = await mandate(actor, () => run('job', child, typed), { onChild }).then(
              (ended) => ended.status,
              (error: unknown) => {
                if (more.waitMs !== 0 || Object(error).exitCode !== exitCodes.timedOut) throw error
              },
            )
            if (status !== undefined) return expect([status, terms.length]).toEqual([exitCodes.ok, before + 1])
            await sleep(actor.process, 1_000)
          }
        },
        async judge(start) {
          const { term } = await start('judge').client.acquire('job')
          expect([...terms, term]).toEqual([...new Set([...terms, term])].toSorted((a, b) => Number(a - b)))
        },
      }
    },
  }
}

export const commandRows: readonly Row[] = [
  ...orderRows('mandate ', {
    trigger: (actor, id) => succeed(actor, () => trigger('role', { ...waiting, id })),
    pause: (actor) => succeed(actor, () => setPaused('pause', 'role', waiting)),
    resume: (actor) => succeed(actor, () => setPaused('resume', 'role', waiting)),
  }),
  {
    name: 'init creates every topic, and raises the terms',
    covers: ['mandate init'],
    withinMs: takeoverMs,
    options,
    trial() {
      const topics = { partitions: 1, fleet: true, notes: true, durable: ['ledgers'], statePartitions: 2 }
      const typed = { ...flags, ...topics, placement: 'partition', minOffset: '20', timeoutMs: 900_000 } as const
      return {
        operation: (actor) => succeed(actor, () => init(typed)),
        async judge(start) {
          const strict = { createTopic: false }
          const leadership = await start('leader', strict).client.acquire('role')
          expect(leadership.term).toBeGreaterThan(20n)
          await leadership.note('a note')
          await withMember(start('member', strict), async (fleet, actor) => {
            await add(actor, fleet, 'a')
            expect((await fleet.describe('alice')).term).toBeGreaterThan(20n)
          })
          await expectEntries(start, { alice: ['a'] })
        },
      }
    },
  },
  runRow('run starts its command under a higher term', {}),
  runRow('run --wait-ms 0 takes the role once it is free', { waitMs: 0 }),
  {
    name: 'run --once-per finishes its command, and no recorded run repeats',
    covers: ['mandate run'],
    withinMs: takeoverMs,
    trial() {
      const typed = { ...flags, leaseMs, oncePer: 3_600_000 }
      let [finished, isRecorded] = [0, false]
      const onChild = (event: string): void => {
        if (event === 'end') finished += 1
      }
      return {
        async operation(actor) {
          const { status } = await mandate(actor, () => run('job', child, typed), { onChild })
          expect(isRecorded ? [exitCodes.alreadyRun] : [exitCodes.ok, exitCodes.alreadyRun]).toContain(status)
          isRecorded = true
        },
        async judge(start) {
          expect(finished).toBeGreaterThan(0)
          expect((await mandate(start('third'), () => run('job', child, typed))).status).toBe(exitCodes.alreadyRun)
        },
      }
    },
  },
  {
    name: 'depose fences a stopped leader, and frees its role',
    covers: ['mandate depose'],
    withinMs: leaseMs,
    trial() {
      let stopped: { readonly leadership: Leadership; resume(): void }
      return {
        async setUp(start) {
          const { client, process } = start('leader', { leaseMs: 900_000 })
          stopped = { leadership: await client.acquire('role'), resume: () => process.continue() }
          process.stop()
        },
        async operation(actor) {
          const { status } = await mandate(actor, () => depose('role', { ...flags, yes: true }))
          // 3 says that the first process has left nobody to depose.
          expect(actor.isFirst ? [exitCodes.ok] : [exitCodes.ok, exitCodes.notHeld]).toContain(status)
        },
        async judge(start) {
          const { client } = start('next')
          expect((await client.describe('role')).state).not.toMatch(/held|unproven/)
          stopped.resume()
          await expect(stopped.leadership.send(record('late'))).rejects.toThrow()
          await (await client.acquire('role')).send(record('next'))
          await pause(50)
          expect(values()).toEqual(['next'])
        },
      }
    },
  },
  {
    name: 'forget removes the note',
    covers: ['mandate forget'],
    withinMs: 2 * defaultLeaseMs,
    trial: () => ({
      async setUp(start) {
        const { client } = start('earlier')
        await (await client.acquire('role')).note('a note')
        await client.close()
      },
      async operation(actor) {
        for (;;) {
          try {
            return await succeed(actor, () => forget('role', flags))
          } catch (error) {
            // The first process leads the role while it removes the note, and its lease counts until it expires.
            if (Object(error).exitCode !== exitCodes.timedOut) throw error
            await sleep(actor.process, 5_000)
          }
        }
      },
      judge: async (start) => expect(await (await start('judge').client.acquire('role')).lastNote()).toBeUndefined(),
    }),
  },
  ...[{}, { scratchTopic: 'scratch' }].map(
    (more): Row => ({
      name: `doctor --prove passes on ${'scratchTopic' in more ? 'a given' : 'its own'} topic`,
      covers: ['mandate doctor'],
      withinMs: 30_000,
      trial() {
        let proofs: unknown
        return {
          setUp: async () => cluster.createTopic('scratch', { configs: { 'message.timestamp.type': 'LogAppendTime' } }),
          async operation(actor) {
            const report = await succeed(actor, () => doctor({ ...flags, prove: true, timeoutMs: 30_000, ...more }))
            proofs = report.proofs
          },
          judge: () => expect(proofs).toMatchObject(Array.from({ length: 6 }, () => ({ verdict: 'passed' }))),
        }
      },
    }),
  ),
]
