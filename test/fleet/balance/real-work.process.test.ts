/**
 * Members in processes of their own compute for their callers, while one of them gets only a part of a core. The short
 * form measures load twice a second and asserts on what moves. The long form also compares the time that calls take.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { Fleet, type MemberStatus } from '../../../src/fleet/index.js'
import { tickMs } from '../../../src/fleet/placement/saturation.js'
import { CoordinationClient } from '../../../src/index.js'
import { startDevBroker } from '../../../src/testing/index.js'
import { Child } from '../../support/child.js'
import { isLongForm, percentile, rounds, tell } from '../../support/form.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { ask, type PodProcess } from '../routing/pods.js'
import type { Job, WorkingPodTask } from './work.js'

const name = 'workers'
const longWait = { timeout: 240_000, interval: 250 }

async function stage() {
  const broker = await startDevBroker()
  const client = new CoordinationClient({
    kafka: kafkaAt(broker.bootstrap),
  })
  const observer = new Fleet({ client, name })
  const pods = new Map<string, PodProcess>()
  const over = new AbortController()
  const loops: Promise<void>[] = []
  const calls: { readonly entity: string; readonly ms: number }[] = []
  const repeat = (step: () => Promise<void>): void => {
    const loop = async (): Promise<void> => {
      while (!over.signal.aborted) await step()
    }
    loops.push(loop())
  }
  onTestFinished(async () => {
    over.abort()
    await Promise.all(loops)
    await Promise.all([...pods.values()].map(({ child }) => child.kill()))
    await client.close()
    await broker.close()
  })
  return {
    async pod(memberId: string): Promise<PodProcess> {
      const task: WorkingPodTask = { brokers: broker.bootstrap, name, memberId, tickMs: rounds(500, tickMs) }
      const child = Child.start('test/fleet/programs/working-pod.js', { arguments: [JSON.stringify(task)] })
      const pod = { memberId, address: String((await child.next('listening')).address), child }
      pods.set(memberId, pod)
      return pod
    },
    /** Lets the process run for a quarter of the time. */
    starve({ child }: PodProcess): void {
      repeat(async () => {
        child.stop()
        await delay(75)
        child.continue()
        await delay(25)
      })
    },
    /** A caller with one call at a time, which goes to the member that has responded last. */
    call(first: PodProcess, entity: string, job: Job, everyMs: number): void {
      let pod = first
      repeat(async () => {
        const [beganAt, pause] = [performance.now(), delay(everyMs)]
        const { status, body } = await ask(pod.address, entity, 'POST', JSON.stringify(job))
        if (status === 200) calls.push({ entity, ms: performance.now() - beganAt })
        pod = pods.get(body) ?? pod
        await pause
      })
    },
    async medianMs(prefix: string): Promise<number> {
      calls.length = 0
      const times = (): readonly number[] => calls.filter(({ entity }) => entity.startsWith(prefix)).map(({ ms }) => ms)
      await expect.poll(() => times().length, longWait).toBeGreaterThan(100)
      return Math.round(percentile(times(), 0.5))
    },
    status: async ({ memberId }: PodProcess): Promise<MemberStatus | undefined> =>
      (await observer.members()).find((member) => member.memberId === memberId),
  }
}

test('a member that gets a part of a core is full, and is relieved', async () => {
  const { pod, starve, call, status, medianMs } = await stage()
  const a = await pod('a')
  for (let index = 0; index < 10; index++) call(a, `t${index}`, { waitMs: 0, cpuMs: 3 }, 50)
  starve(a)
  await expect.poll(() => status(a), longWait).toMatchObject({ isStranded: true, owned: 10 })
  expect((await status(a))?.load).toBeGreaterThan(0.7)
  const before = isLongForm ? await medianMs('t') : 0

  const b = await pod('b')
  await b.child.next('started')
  if (!isLongForm) return
  await expect.poll(async () => (await status(b))?.owned, longWait).toBeGreaterThan(6)
  const after = await medianMs('t')
  tell(`the median call took ${before} ms, and ${after} ms after the relief`)
  expect(after).toBeLessThan(before / 2)
})

const kinds = [
  ['computes between two waits', 'costly'],
  ['computes on an interval', 'ticking'],
]

test.each(kinds.slice(0, rounds(1, 2)))(
  'an entity that %s is named and moved, not those with more or longer calls',
  async (_, hottest) => {
    const { pod, starve, call, status, medianMs } = await stage()
    const a = await pod('a')
    for (const index of [0, 1, 2]) call(a, `cheap-${index}`, { waitMs: 0, cpuMs: 0 }, 100)
    for (let caller = 0; caller < 10; caller++) call(a, `cheap-waiting-${caller % 2}`, { waitMs: 1_000, cpuMs: 0 }, 0)
    if (hottest === 'costly') for (const _ of [0, 1]) call(a, hottest, { waitMs: 1, cpuMs: 20 }, 0)
    else call(a, hottest, { waitMs: 0, cpuMs: 0 }, 2_000)
    starve(a)
    await expect.poll(() => status(a), longWait).toMatchObject({ isStranded: true })
    expect(await status(a)).toMatchObject({ hottest, owned: 6 })
    const before = isLongForm ? await medianMs('cheap') : 0

    const b = await pod('b')
    expect(await b.child.next('started')).toMatchObject({ name: hottest })
    if (!isLongForm) return
    const after = await medianMs('cheap')
    tell(`the median cheap call took ${before} ms, and ${after} ms after the move`)
    expect(after).toBeLessThan(before / 2)
  },
)
