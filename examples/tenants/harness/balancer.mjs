// An ordinary load balancer: it gives requests to the ready pods in turn, repeats none, and knows nothing of tenants.
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'

const probeEveryMs = 250
const probeTimeoutMs = 2_000

export async function startBalancer() {
  /** Whether each pod is ready. */
  const pods = new Map()
  let turn = 0

  const server = createServer((incoming, response) => {
    const ready = [...pods.keys()].filter((pod) => pods.get(pod))
    if (ready.length === 0) return void response.writeHead(503).end()
    const { method, url: path, headers } = incoming
    const fail = () => (response.headersSent ? response.destroy() : response.writeHead(502).end())
    const outgoing = request(ready[turn++ % ready.length].address, { method, path, headers }, (answer) => {
      answer.on('error', fail).pipe(response.writeHead(answer.statusCode, answer.headers))
    })
    incoming.pipe(outgoing.on('error', fail))
    response.on('close', () => outgoing.destroy())
  })
  await once(server.listen({ host: '127.0.0.1', port: 0, backlog: 4_096 }), 'listening')

  async function probe(pod) {
    for (pods.set(pod, false); pods.has(pod); await delay(probeEveryMs)) {
      const answer = await fetch(`${pod.address}/ready`, { signal: AbortSignal.timeout(probeTimeoutMs) }).catch(
        () => {},
      )
      if (pods.has(pod)) pods.set(pod, answer?.ok === true)
    }
  }

  return {
    address: `http://127.0.0.1:${server.address().port}`,
    /** Resolves with the pod when it is ready. */
    async add(pod) {
      if (!pods.has(pod)) void probe(pod)
      while (!pods.get(pod)) await delay(50)
      return pod
    },
    /** Sends the pod no further request, and waits as a preStop hook does. */
    async drain(pod) {
      pods.delete(pod)
      await delay(500)
    },
    close() {
      pods.clear()
      server.close()
    },
  }
}
