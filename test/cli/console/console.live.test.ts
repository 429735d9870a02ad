/** The console on a real broker: who led before it began, a hand-over, renewals, the queue, and the cluster away and back. */
import { afterEach, expect, test } from 'vitest'
import { startConsole } from '../../../src/cli/console/server.js'
import { CoordinationClient } from '../../../src/index.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'

const timing = { leaseMs: 15_000, renewIntervalMs: 500, staggerMs: 300 }

interface RoleStatus {
  readonly role: string
  readonly state: string
  readonly holder?: string
  readonly term?: string
  readonly authority: string
  readonly lease?: { readonly grantedAt: string }
  readonly roster: readonly { readonly memberId: string }[]
}

interface EventData {
  readonly roles: readonly RoleStatus[]
  readonly state: string
}

const undo: (() => Promise<unknown>)[] = []
afterEach(async () => {
  for (const step of undo.splice(0).reverse()) await step()
})

/** The events of a console's stream, each read once. */
async function* eventsOf(url: string, signal: AbortSignal): AsyncGenerator<{ event: string; data: EventData }> {
  const { body } = await fetch(`${url}api/events`, { signal })
  if (body === null) throw new Error('the stream has no body')
  let rest = ''
  for await (const text of body.pipeThrough(new TextDecoderStream())) {
    const blocks = `${rest}${text}`.split('\n\n')
    rest = blocks.pop() ?? ''
    for (const block of blocks) {
      const [, event, data] = /^event: (.*)\ndata: (.*)$/.exec(block) ?? []
      if (event !== undefined && data !== undefined) yield { event, data: JSON.parse(data) }
    }
  }
}

describeWithKafka('the console on a broker', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test('tells of what was, what is and what changes', async () => {
    const topic = freshName('coordination')
    const role = `${freshName('orders')} <b>`
    const proxy = await startFrameProxy(cluster().bootstrap)
    undo.push(() => proxy.close())
    const clientOf = (
      memberId: string,
      bootstrap: readonly string[] = cluster().bootstrap,
      requestTimeoutMs = 5_000,
    ): CoordinationClient => {
      const client = new CoordinationClient({ kafka: kafkaAt(bootstrap), topic, memberId, requestTimeoutMs, ...timing })
      undo.push(() => client.close({ timeoutMs: 3_000 }))
      return client
    }
    const [first, second] = [clientOf('first'), clientOf('second')]
    const early = await first.acquire(role)
    await early.resign()
    const held = await second.acquire(role)
    const waiting = first.acquire(role)

    const observer = clientOf('observer', proxy.bootstrap, 2_000)
    const stop = new AbortController()
    const { url, closed } = await startConsole({ client: observer, host: '127.0.0.1', port: 0, signal: stop.signal })
    undo.push(async () => {
      stop.abort()
      await closed
    })
    const events = eventsOf(url, stop.signal)
    const until = async <T>(find: (event: string, data: EventData) => T | undefined): Promise<T> => {
      for (;;) {
        const { value } = await events.next()
        if (value === undefined) throw new Error('the stream has ended')
        const found = find(value.event, value.data)
        if (found !== undefined) return found
      }
    }
    const seen = (fits: (status: RoleStatus) => boolean): Promise<RoleStatus> =>
      until((event, data) =>
        event === 'roles' ? data.roles.find((status) => status.role === role && fits(status)) : undefined,
      )
    const clusterIs = (state: string): Promise<true> =>
      until((event, data) => (event === 'cluster' && data.state === state ? true : undefined))
    const historyOf = async (): Promise<unknown> => {
      const response = await fetch(`${url}api/roles/${encodeURIComponent(role)}`)
      const { history } = (await response.json()) as {
        history: { terms: readonly { holder: string; term: string; ending: string; beganExact: boolean }[] }
      }
      return history.terms.map(({ holder, term, ending, beganExact }) => [holder, term, ending, beganExact])
    }

    const probed = async (): Promise<string> => {
      const response = await fetch(`${url}healthz`)
      const { cluster } = (await response.json()) as { cluster: { state: string } }
      return cluster.state
    }
    const probesSay = (state: string): Promise<void> =>
      expect.poll(probed, { timeout: 120_000, interval: 500 }).toBe(state)
    // No page is open yet.
    await probesSay('reachable')
    const silence = proxy.block()
    await probesSay('away')
    silence.lift()
    await probesSay('reachable')

    const healthy = await seen(({ holder, state, authority, roster }) => {
      return holder === 'second' && state === 'held' && authority === 'current' && roster[0]?.memberId === 'first'
    })
    expect(healthy.term).toBe(held.term.toString())
    await seen(({ lease }) => BigInt(lease?.grantedAt ?? 0) > BigInt(healthy.lease?.grantedAt ?? 0))
    expect(await historyOf(), 'the term that was over before the console began is in the log').toEqual([
      ['second', held.term.toString(), 'open', true],
      ['first', early.term.toString(), 'vacated', true],
    ])

    await held.resign()
    const next = await waiting
    await seen(({ holder, state, term }) => holder === 'first' && state === 'held' && term === next.term.toString())
    expect(await historyOf(), 'what came since is what was seen').toEqual([
      ['first', next.term.toString(), 'open', true],
      ['second', held.term.toString(), expect.stringMatching(/vacated|succeeded/), true],
      ['first', early.term.toString(), 'vacated', true],
    ])

    const block = proxy.block()
    await clusterIs('away')
    await next.resign()
    const outage = (await (await fetch(`${url}api/roles`)).json()) as { cluster: { problem: string } }
    expect(outage.cluster.problem).not.toBe('')
    block.lift()
    // Which of them comes first is open.
    const back = new Set<string>()
    await until((event, data) => {
      if (event === 'cluster') back.add(data.state)
      else for (const status of data.roles ?? []) if (status.role === role) back.add(status.state)
      return back.has('reachable') && back.has('vacant') ? true : undefined
    })

    await observer.close()
    await closed
    await expect(fetch(url)).rejects.toThrow()
  })
})
