/** A member with a heap of 400 MB serves 500 MB of request bodies that arrive together, while Kafka works. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { describeWithKafka } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { startProcesses } from './trial.js'

/** Node reads 64 KiB at a time, so the smaller body is complete after the read that brings its headers. */
const bursts = [
  { loops: 5_000, inputBytes: 100_000 },
  { loops: 10_000, inputBytes: 50_000 },
]

for (const { kind } of kinds().slice(0, 1)) {
  describeWithKafka('A member with a heap of 400 MB', kind, (cluster) => {
    test.each(bursts)('serves $loops requests of $inputBytes bytes at once', { timeout: 600_000 }, async (burst) => {
      const requests = { kind: 'call', tries: 1, ...burst } as const
      const row = { name: 'burst', entities: burst.loops, stateBytes: 0, requests }
      const { member } = await startProcesses(row, cluster().bootstrap)
      const url = new URL(String(member.events.find(({ event }) => event === 'listening')?.address))
      const sockets: Socket[] = []
      onTestFinished(() => sockets.forEach((socket) => void socket.destroy()))
      const open = (): Socket => connect(Number(url.port), url.hostname)
      while (sockets.length < burst.loops) {
        const opened = Array.from({ length: 500 }, open)
        sockets.push(...opened)
        await statusesOf(opened, Buffer.alloc(0))
      }

      // A paused member finds all requests in one iteration of its event loop, as after a pause of its load balancer.
      member.stop()
      const statuses = statusesOf(sockets, Buffer.alloc(burst.inputBytes, 'x'))
      member.continue()
      // If the member has died, the question rejects with what the member printed.
      const explain = (error: unknown) => member.ask({ do: 'isHealthy' }).then(() => error)
      expect(await statuses.catch(explain)).toEqual(new Set(['HTTP/1.1 200']))
    })
  })
}

/** Writes one request to each socket before it yields. */
async function statusesOf(sockets: readonly Socket[], body: Buffer): Promise<Set<string>> {
  const post = async (socket: Socket, index: number): Promise<string> => {
    socket.write(`POST /e${index} HTTP/1.1\r\nHost: member\r\nContent-Length: ${body.length}\r\n\r\n`)
    socket.write(body)
    const [response] = await once(socket, 'data')
    return String(response).slice(0, 12)
  }
  return new Set(await Promise.all(sockets.map(post)))
}
