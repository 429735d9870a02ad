/**
 * A member with default options survives a stall of Kafka in a heap of 400 MB, whichever way the work comes in.
 *
 * `MANDATE_TEST_SCALE` multiplies the numbers of `rows.ts`; the long form takes 10. `MANDATE_TEST_LAST_RELEASE=1` runs
 * the last release in place of this tree. Choose rows with vitest's `-t`.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { Child } from '../../support/child.js'
import { eventually } from '../../support/eventually.js'
import { rounds, tell } from '../../support/form.js'
import { type FrameProxy, startFrameProxy } from '../../support/frame-proxy.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds } from '../../support/kinds.js'
import { projectPath } from '../../support/project-root.js'
import { buildOlder, lastRelease, olderPath } from '../../system/interop/older-build.js'
import type { Outcomes } from './programs/caller.js'
import type { Peaks } from './programs/member.js'
import type { Setup } from './programs/shared.js'
import { type Row, rowsAt, type Stall } from './rows.js'

const scale = Number(process.env.MANDATE_TEST_SCALE ?? rounds(1, 10))
const isOfLastRelease = process.env.MANDATE_TEST_LAST_RELEASE === '1'
const hangsAfterMs = 600_000 * Math.max(1, scale / 3)
const cappedHeap = ['--max-old-space-size=400']
/** On a slow machine, callers ask too slowly to fill the whole heap within the stall. */
const maxLiveBytes = 320_000_000

/** Without `names`, it declares a test for each row. */
export function describeRows(names?: readonly string[]): void {
  const rows = rowsAt(scale).filter(({ name }) => names?.includes(name) ?? true)
  if (rows.length < (names?.length ?? 0)) throw new Error(`One of these is no row: ${names?.join('; ')}`)
  for (const { kind } of kinds().slice(0, 1)) {
    describeWithKafka('A member with a heap of 400 MB', kind, (cluster) => {
      for (const row of rows)
        test(`survives ${row.name}`, { timeout: hangsAfterMs }, () => survives(row, cluster().bootstrap))
    })
  }
}

async function survives(row: Row, brokers: readonly string[]): Promise<void> {
  const { requests, deliveries, stall, entities } = row
  const { proxy, member, gateway, caller, address } = await startProcesses(row, brokers)
  const capped = gateway === undefined ? [member] : [member, gateway]
  const death = Promise.race(capped.map((child) => child.next('no event', hangsAfterMs)))
  death.catch(() => {})
  const ask = async <T>(child: Child, command: string, argument?: object): Promise<T> =>
    (await Promise.race([child.ask({ do: command, with: argument }, hangsAfterMs), death])).result as T
  const loops = Math.min(requests.loops, 500)
  const servesAll = async (): Promise<void> =>
    expect(await ask(caller, 'ask', { gateway: address, loops })).toEqual({ served: loops })

  await ask(caller, 'fill')
  await servesAll()

  const sent = deliveries && ask(caller, 'send', deliveries)
  if (deliveries?.kind === 'feed') await sent?.then(() => ask(member, 'feed'))
  if (sent !== undefined) await Promise.race([member.next('delivering', hangsAfterMs), sent.then(() => death)])
  const stalled = stall && stallFor(proxy, stall).then(() => ask(caller, 'stop'))
  const [outcomes] = await Promise.all([ask<Outcomes>(caller, 'ask', { ...requests, gateway: address }), stalled, sent])

  const { served = 0, overloaded = 0, 'gave up': gaveUp = 0, reset = 0, ...otherErrors } = outcomes
  expect(otherErrors).toEqual({})
  // Linux queues at most 4,096 connections for a port, and resets some of the others before the gateway accepts them.
  if (gateway !== undefined && reset > 0)
    expect(await ask(gateway, 'arrivedOf', await ask<number[]>(caller, 'resets'))).toEqual([])
  expect(served + overloaded + gaveUp + reset).toBeGreaterThanOrEqual(requests.loops)
  if (stall === undefined) expect(outcomes).toEqual({ served: requests.loops })
  const problems = [...capped, caller].flatMap(({ events }) => events.flatMap(({ problem }) => problem ?? []))
  if (overloaded > 0) expect(problems).toContainEqual(expect.stringMatching(/refus|overload/i))

  const tally = () => ask<{ deliveries: number }>(caller, 'tally')
  await Promise.race([eventually(() => ask<boolean>(member, 'isHealthy')), death])
  if (deliveries !== undefined) while ((await tally()).deliveries < entities) await sleep(500)
  await servesAll()
  if (deliveries !== undefined)
    expect(await tally()).toEqual({ deliveries: entities, sum: (entities * (entities - 1)) / 2 })
  expect(member.events.filter(({ event }) => event === 'damaged')).toEqual([])

  const peaks = await Promise.all(capped.map((child) => ask<Peaks>(child, 'peaks')))
  tell(`${row.name}: ${peaks.map(textOf).join('; gateway: ')}; ${JSON.stringify(outcomes)}`)
  for (const { live } of peaks) expect(live).toBeLessThan(maxLiveBytes)
}

interface Processes {
  readonly proxy: FrameProxy
  readonly member: Child
  readonly gateway: Child | undefined
  readonly caller: Child
  /** The gateway's address. */
  readonly address: unknown
}

/** Only the member reaches Kafka through the proxy, so the others go on sending in a stall. */
export async function startProcesses(
  row: Row,
  brokers: readonly string[],
  heap: readonly string[] = cappedHeap,
): Promise<Processes> {
  if (isOfLastRelease) await buildOlder(lastRelease)
  const library = pathToFileURL(projectPath('build', isOfLastRelease ? olderPath(lastRelease, 'src') : 'src')).href
  const name = freshName('stall')
  const proxy = await startFrameProxy(brokers)
  const children: Child[] = []
  onTestFinished(async () => {
    await Promise.all(children.map((child) => child.kill()))
    await proxy.close()
    await deleteTopicsOf(name, brokers)
  })
  const start = (program: string, at: readonly string[], nodeArguments: readonly string[], role = program): Child => {
    const setup: Setup = { library, brokers: at, name, row }
    const options = { arguments: [JSON.stringify(setup), role], nodeArguments }
    const child = Child.start(`test/fleet/stall/programs/${program}.js`, options)
    children.push(child)
    return child
  }
  const member = start('member', proxy.bootstrap, heap)
  await member.next('listening')
  const gateway = row.requests.kind === 'forward' ? start('member', brokers, heap, 'gateway') : undefined
  const caller = start('caller', brokers, ['--max-old-space-size=8000'])
  return { proxy, member, gateway, caller, address: (await gateway?.next('listening'))?.address }
}

async function stallFor(proxy: FrameProxy, { of, ms }: Stall): Promise<void> {
  const silence = of === 'everything' ? proxy.silence('both') : undefined
  const held = of === 'writes' ? proxy.rule({ api: 'Produce', times: Infinity }, { do: 'hold' }) : undefined
  await sleep(ms)
  silence?.lift()
  held?.remove()
  held?.release()
}

/** A row of the long form leaves up to 8 GB on the shared broker. */
async function deleteTopicsOf(name: string, brokers: readonly string[]): Promise<void> {
  const admin = kafkaAt(brokers).admin()
  await admin.deleteTopics({ topics: (await admin.listTopics()).filter((topic) => topic.includes(name)) })
  await admin.disconnect()
}

export function textOf({ heap, live, buffers, resident }: Peaks): string {
  const [inHeap, inLive, inBuffers, inAll] = [heap, live, buffers, resident].map((bytes) => Math.round(bytes / 1e6))
  return `peak heap ${inHeap} MB, ${inLive} MB after a full collection, ${inBuffers} MB of buffers, ${inAll} MB resident`
}
