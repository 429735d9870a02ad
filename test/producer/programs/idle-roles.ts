/** Prints how many bytes of buffers 1,000 roles keep after each has written. Needs `node --expose-gc` and a broker's address. */
import { nextLoopIteration } from '../../../src/base/runtime.js'
import { CoordinationClient } from '../../../src/index.js'

async function bufferBytes(): Promise<number> {
  // Freed buffers take a tick to go.
  for (let round = 0; round < 3; round++) {
    await nextLoopIteration()
    globalThis.gc?.()
  }
  return process.memoryUsage().arrayBuffers
}

const client = new CoordinationClient({ kafka: { brokers: process.argv.slice(2) }, leaseMs: 600_000 })
const roles = []
for (let first = 0; first < 1_000; first += 50) {
  roles.push(...(await Promise.all(Array.from({ length: 50 }, (_, index) => client.acquire(`role-${first + index}`)))))
}
const record = { topic: 'orders', messages: [{ value: Buffer.alloc(20_000) }] }
// The first call makes the topic known, so that the others are encoded at once.
await roles[0]?.send(record)
const before = await bufferBytes()
const sends = roles.map((leadership) => leadership.send(record))
const busy = process.memoryUsage().arrayBuffers - before
await Promise.all(sends)
console.log(JSON.stringify({ busy, idle: (await bufferBytes()) - before }))
await client.close({ timeoutMs: 0 })
