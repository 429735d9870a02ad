/** Free ports for the servers that tests and benchmarks start. */
import { createSocket } from 'node:dgram'
import { createServer } from 'node:net'

/**
 * A port that nobody listens on, and the first of `inRow` such ports. It lies below the ranges from which systems choose, for port 0 and for
 * outgoing connections. So while its server is down, no other test's server or socket gets it.
 */
export async function freePort(inRow = 1): Promise<number> {
  for (;;) {
    const first = 14_000 + Math.floor(Math.random() * 18_000)
    let next = first
    while (next < first + inRow && (await claim(next)) && (await isFree(next))) next += 1
    if (next === first + inRow) return first
  }
}

export function freePorts(count: number): Promise<readonly number[]> {
  return Promise.all(Array.from({ length: count }, () => freePort()))
}

/**
 * Keeps the port, for as long as this process lives, from all others that start clusters on this machine: a broker that still starts, or is
 * down, does not listen. The claim is the UDP port of the same number, which no broker uses. Resolves with false where it is taken.
 */
function claim(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4').unref()
    socket.once('error', () => {
      socket.close()
      resolve(false)
    })
    socket.bind(port, '127.0.0.1', () => resolve(true))
  })
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}
