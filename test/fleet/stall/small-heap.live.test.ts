/**
 * A member with default options and a small heap serves the loads that fit, and survives those that do not.
 * `test/entities/memory-bounds.test.ts` has the loads for which virtual time is faithful.
 */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import type { Child } from '../../support/child.js'
import { tell } from '../../support/form.js'
import { describeWithKafka } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import type { Peaks } from './programs/member.js'
import type { Row } from './rows.js'
import { startProcesses, textOf } from './trial.js'

const timeout = 300_000
const mebibyte = 1024 * 1024
const heapOf = (megabytes: number): string[] => [`--max-old-space-size=${megabytes}`]
const largeYoung = [...heapOf(256), '--max-semi-space-size=64']

type Counts = Record<string, number>

interface Burst {
  readonly count: number
  readonly bytes: number
  /** One of the `ways` of `programs/member.ts`. */
  readonly way?: string
  readonly isChunked?: boolean
}

for (const { kind } of kinds().slice(0, 1)) {
  describeWithKafka('A member with a small heap', kind, (cluster) => {
    async function start(heap: string[], ownMegabytes = 0, changes: Partial<Row> = {}) {
      const requests = { kind: 'call', tries: 1, loops: 1, inputBytes: 0 } as const
      const row = { name: 'small heap', entities: 1, stateBytes: 0, requests, ...changes }
      const { member, gateway, caller, proxy } = await startProcesses(row, cluster().bootstrap, heap)
      await ask(member, 'keep', ownMegabytes)
      return { member, gateway, caller, proxy }
    }

    test.each<[string, number, Burst]>([
      ['tiny chunked bodies', 128, { count: 2_000, bytes: 12, isChunked: true, way: 'together' }],
      ['streamed uploads', 128, { count: 300, bytes: 2 * mebibyte, way: 'stream' }],
      ['chunked uploads', 128, { count: 300, bytes: 2 * mebibyte, isChunked: true, way: 'stream' }],
      ['handlers that post to their own fleet', 128, { count: 400, bytes: 20_000, way: 'repost' }],
      ['bodies that take a third of the heap', 0, { count: 750, bytes: 100_000, way: 'together' }],
    ])('runs all %s at once, beside %s MB of its own', { timeout }, async (_, ownMegabytes, burst) => {
      const { member } = await start(heapOf(256), ownMegabytes)
      await ask(member, 'expect', burst.count)
      const post = await connected(member, burst)
      // A refused request would leave the others waiting for it.
      await Promise.all(post().map(async (status) => expect(await status).toBe('200')))
      expect(problemsOf(member)).toEqual([])
    })

    test.each<[string, string[], number, number, Burst]>([
      ['Buffers', heapOf(256), 0, 768, { count: 1_500, bytes: 800_000, way: 'buffer' }],
      ['large texts', heapOf(256), 0, 768, { count: 1_500, bytes: 800_000 }],
      ['texts', heapOf(256), 0, 512, { count: 4_000, bytes: 100_000 }],
      ['texts beside a large young generation', largeYoung, 0, 512, { count: 4_000, bytes: 100_000 }],
      ['texts beside its own data', heapOf(256), 128, 768, { count: 4_000, bytes: 100_000 }],
      ['chunked texts', heapOf(256), 0, 768, { count: 4_000, bytes: 100_000, isChunked: true }],
      ['texts that come with their headers', heapOf(256), 0, 768, { count: 8_000, bytes: 50_000 }],
    ])('survives a burst of %s while Kafka works', { timeout }, async (name, heap, own, mostMebibytes, burst) => {
      const { member } = await start(heap, own)
      const post = await connected(member, burst)
      const counts = await countsOf(member, post())
      const peaks = await ask<Peaks>(member, 'peaks')
      tell(`${name}: ${textOf(peaks)}; ${JSON.stringify(counts)}`)
      expect(Object.keys(counts)).toEqual(['200', '503'])
      expect(peaks.resident).toBeLessThan(mostMebibytes * mebibyte)
      await member.next('health', timeout)
      expect(problemsOf(member)).toContainEqual(expect.stringMatching(/request bodies|maxEntityBytes/))
    })

    test.each([12, 20_000])('survives 6,000 requests of %s bytes in a stall, in 100 MB', { timeout }, async (bytes) => {
      const { member, proxy } = await start(heapOf(100))
      const post = await connected(member, { count: 6_000, bytes })
      const silence = proxy.silence('both')
      const statuses = post()
      await Promise.race([Promise.any(statuses), member.ended])
      // The member has seen the whole burst when it responds.
      await ask(member, 'isHealthy')
      silence.lift()
      const counts = await countsOf(member, statuses)
      tell(`6,000 requests: ${textOf(await ask(member, 'peaks'))}; ${JSON.stringify(counts)}`)
      expect(Object.keys(counts)).toEqual(['200', '503'])
    })

    test('survives as a gateway of 6,000 requests in a stall, in 100 MB', { timeout }, async () => {
      const requests = { kind: 'forward', tries: 1, loops: 1, inputBytes: 0 } as const
      const { member, gateway = member, proxy } = await start(heapOf(100), 0, { requests })
      const post = await connected(gateway, { count: 6_000, bytes: 12 })
      const silence = proxy.silence('both')
      const statuses = post()
      await Promise.race([Promise.any(statuses), gateway.ended])
      await ask(gateway, 'isHealthy')
      silence.lift()
      const counts = await countsOf(gateway, statuses)
      tell(`gateway: ${textOf(await ask(gateway, 'peaks'))}; ${JSON.stringify(counts)}`)
      expect(Object.keys(counts)).toEqual(['200', '503'])
    })

    test.each([
      { own: 128, perSecond: 200, count: 1_200, heldBytes: 0, outcomes: ['served'] },
      { own: 0, perSecond: 1_000, count: 3_000, heldBytes: 0, outcomes: ['served'] },
      { own: 128, perSecond: 1_000, count: 3_000, heldBytes: 0, outcomes: ['served'] },
      { own: 0, perSecond: 100, count: 1_000, heldBytes: 400_000, outcomes: ['overloaded', 'served'] },
      { own: 128, perSecond: 100, count: 1_000, heldBytes: 400_000, outcomes: ['overloaded', 'served'] },
    ])(
      'in a stall, $count updates that hold $heldBytes bytes beside $own MB are $outcomes',
      { timeout },
      async ({ own, outcomes, ...updates }) => {
        const { member, proxy } = await start(heapOf(256), own)
        await ask(member, 'update', { perSecond: 1_000, count: 50, heldBytes: 0 })
        await member.next('updated')
        const held = proxy.rule({ api: 'Produce', times: Infinity }, { do: 'hold' })
        const counts = ask<Counts>(member, 'update', updates)
        await Promise.race([member.next('updated', timeout), counts])
        held.remove()
        held.release()
        tell(`updates: ${JSON.stringify(await counts)}; ${textOf(await ask(member, 'peaks'))}`)
        expect(Object.keys(await counts).sort()).toEqual(outcomes)
      },
    )

    test('serves 700 slow methods on states of 100 kB that consist of small objects', { timeout }, async () => {
      const { member, caller } = await start(heapOf(256), 0, { entities: 700, stateBytes: 100_000 })
      const death = member.ended.then(() => ask(member, 'peaks'))
      death.catch(() => {})
      expect(await Promise.race([ask(caller, 'linger', 15_000), death])).toEqual(Array(700).fill(1))
      tell(`small objects: ${textOf(await ask(member, 'peaks'))}`)
    })
  })
}

async function ask<T>(child: Child, command: string, argument?: unknown): Promise<T> {
  return (await child.ask({ do: command, with: argument }, timeout)).result as T
}

function problemsOf({ events }: Child): unknown[] {
  return events.flatMap(({ problem }) => problem ?? [])
}

/** If the member has died, this rejects with what it printed. */
async function countsOf(member: Child, statuses: readonly Promise<string>[]): Promise<Counts> {
  const counts: Counts = {}
  const ends = await Promise.all(statuses.map((status) => status.catch(String)))
  await ask(member, 'isHealthy')
  for (const end of ends) counts[end] = (counts[end] ?? 0) + 1
  return counts
}

/** Opens a connection for each request. The result sends them all, and returns their statuses. */
async function connected(member: Child, burst: Burst): Promise<() => Promise<string>[]> {
  const url = new URL(String(member.events.find(({ event }) => event === 'listening')?.address))
  const sockets: Socket[] = []
  onTestFinished(() => sockets.forEach((socket) => void socket.destroy()))
  const open = (): Socket => connect(Number(url.port), url.hostname).on('error', () => {})
  while (sockets.length < burst.count) {
    const opened = Array.from({ length: Math.min(250, burst.count - sockets.length) }, open)
    sockets.push(...opened)
    await Promise.all(postAll(opened, { count: opened.length, bytes: 0 }))
  }
  return () => {
    // A paused member finds all requests in one iteration of its event loop, as after a pause of its load balancer.
    member.stop()
    const statuses = postAll(sockets, burst)
    member.continue()
    return statuses
  }
}

/** Writes one request to each socket before it yields. */
function postAll(sockets: readonly Socket[], { bytes, way = 'text', isChunked }: Burst): Promise<string>[] {
  const body = Buffer.alloc(bytes, 'x')
  const framing = isChunked ? `Transfer-Encoding: chunked\r\n\r\n${bytes.toString(16)}` : `Content-Length: ${bytes}\r\n`
  return sockets.map(async (socket, index) => {
    socket.write(`POST /e${index}/${way} HTTP/1.1\r\nHost: member\r\n${framing}\r\n`)
    socket.write(body)
    if (isChunked) socket.write('\r\n0\r\n\r\n')
    const [response] = await Promise.race([once(socket, 'data'), once(socket, 'close').then(() => ['HTTP/1.1 cut'])])
    return String(response).slice(9, 12)
  })
}
