/** Three relays with their defaults, between a real WebSocket and a real broker. Java's consumer is the judge. */
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { type WebSocket, WebSocketServer } from 'ws'
import { eventually } from '../../support/eventually.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { freePort } from '../../support/free-ports.js'
import { readByJava } from '../../support/java.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { LiveClients } from '../../support/live.js'
import { Program } from '../../support/program.js'
import { makeTopics } from '../../support/topics.js'

const tick = (seq: number, bytes = 1000): string => JSON.stringify({ seq, symbol: 'ACME', text: 'x'.repeat(bytes) })
/** Kafka would refuse the second, and `send` the third. */
const bad = new Map([
  [500, '{"seq":500,'],
  [7000, tick(7000, 2_000_000)],
  [46_000, '{"seq":46000,"symbol":{}}'],
])
const total = 50_000 + bad.size
const messageOf = (seq: number): string => bad.get(seq) ?? tick(seq)

/** A source that pushes whether or not the relay reads. The path of a connection names its replica. */
async function startFeed() {
  const port = await freePort()
  const server = new WebSocketServer({ host: '127.0.0.1', port })
  onTestFinished(() => server.close())
  await once(server, 'listening')
  const connections: { readonly replica: number; readonly socket: WebSocket }[] = []
  let newest = 0
  server.on('connection', (socket, request) => {
    const [replica = 0, after = 0] = String(request.url).slice(1).split('?after=').map(Number)
    connections.push({ replica, socket })
    for (let seq = after + 1; seq <= newest; seq++) socket.send(messageOf(seq))
  })
  /** At most 2,000 messages a second. */
  async function pushUpTo(last: number): Promise<void> {
    while (newest < last) {
      if (newest % 100 === 0) await delay(50)
      newest++
      for (const socket of server.clients) socket.send(messageOf(newest))
    }
  }
  return { url: `ws://127.0.0.1:${port}`, connections, pushUpTo }
}

const memoryOf = ({ lines }: Program): readonly number[] =>
  lines.filter((line) => line.startsWith('memory ')).map((line) => Number(line.split(' ')[1]))

// The example's names are fixed, so it needs a cluster of its own.
describeWithOwnKafka('the relay', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test('relays 50,000 messages once and in order, through crashes, a stall and bad records', async () => {
    const { bootstrap } = cluster()
    await makeTopics(bootstrap, [{ topic: 'ticks' }, { topic: 'dead-ticks' }])
    await using clients = new LiveClients(bootstrap)
    const observer = clients.newClient()
    const network = await startFrameProxy(bootstrap)
    onTestFinished(() => network.close())
    const feed = await startFeed()
    const relays = [0, 1, 2].map((replica) => {
      const program = new Program('examples/relay.mjs', network.bootstrap, [], {
        FEED_URL: `${feed.url}/${replica}`,
        NODE_OPTIONS: `--import=${new URL('relay-probe.mjs', import.meta.url).href}`,
      })
      onTestFinished(() => program.end())
      return program
    })
    const output = (): string => relays.map((relay) => relay.output.replace(/^memory .*\n/gm, '')).join('\n')
    function leader(): Program {
      const relay = relays[feed.connections.at(-1)?.replica ?? -1]
      if (relay === undefined) throw new Error(`No relay has connected\n${output()}`)
      return relay
    }
    async function relayUpTo(seq: number): Promise<void> {
      await feed.pushUpTo(seq)
      await eventually(async () =>
        expect((await observer.describe('relay', { notes: true })).note?.text, output()).toBe(String(seq)),
      )
    }

    // The source drops the connection, and the same leader connects again.
    await relayUpTo(1000)
    const first = leader()
    await feed.pushUpTo(2000)
    feed.connections.at(-1)?.socket.terminate()
    await relayUpTo(3000)
    expect(feed.connections.map(({ replica }) => relays[replica] === first)).toEqual([true, true])

    await feed.pushUpTo(5000)
    first.signal('SIGALRM')
    expect(await first.ended).toBe(1)
    expect(first.stderr).toContain('a planted bug')
    await relayUpTo(9000)

    // The source pushes 33 MB while Kafka is silent.
    const stalled = leader()
    const earlier = memoryOf(stalled).length
    await eventually(() => memoryOf(stalled).length > earlier + 1)
    await feed.pushUpTo(10_000)
    const stall = network.silence('both')
    await Promise.all([feed.pushUpTo(42_000), delay(25_000)])
    const [before = 0, ...during] = memoryOf(stalled).slice(earlier + 1)
    stall.lift()
    expect(during.length).toBeGreaterThan(3)
    expect(Math.max(...during) - before).toBeLessThan(10_000_000)
    await relayUpTo(43_000)

    await feed.pushUpTo(45_000)
    await leader().end()
    await relayUpTo(total)
    leader().signal('SIGTERM')
    expect(await leader().ended, output()).toBe(0)

    const committed = await readByJava(bootstrap, ['ticks', 'dead-ticks'])
    const valuesIn = (name: string) => committed.filter(({ topic }) => topic === name).map(({ value }) => value)
    const ticks = valuesIn('ticks')
    const good = Array.from({ length: total }, (_, index) => index + 1).filter((seq) => !bad.has(seq))
    expect(good.find((seq, index) => ticks[index] !== tick(seq))).toBeUndefined()
    expect(ticks.length).toBe(50_000)
    expect(valuesIn('dead-ticks')).toEqual([...bad.values()].map((text) => text.slice(0, 500_000)))
    expect(output()).not.toMatch(/checkpoint|relay\.md/i)
  })
})
