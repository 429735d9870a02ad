/** The timers of this machine. */
import { once } from 'node:events'
import { connect } from 'node:net'
import { Worker } from 'node:worker_threads'
import { expect, test } from 'vitest'
import { systemRuntime } from '../../src/base/runtime.js'

/** Responds on a thread of its own, and says so in the memory that it shares with the one that waits. */
const respondingServer = `
  const { createServer } = require('node:net')
  const { parentPort, workerData } = require('node:worker_threads')
  const server = createServer((socket) => {
    socket.on('data', () => {
      socket.write('answer', () => {
        Atomics.store(workerData, 0, 1)
        Atomics.notify(workerData, 0)
      })
    })
  })
  server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port))
`

test('a timer comes after a response that arrived while the process stood still', async () => {
  const answered = new Int32Array(new SharedArrayBuffer(4))
  const worker = new Worker(respondingServer, { eval: true, workerData: answered })
  try {
    const [port] = await once(worker, 'message')
    const socket = connect(port, '127.0.0.1')
    await once(socket, 'connect')
    const order: string[] = []
    socket.on('data', () => order.push('answer'))
    const dueMs = 20
    const time = new Promise<void>((resolve) => {
      systemRuntime.setTimer(dueMs, () => {
        order.push('time')
        resolve()
      })
    })
    const dueAt = performance.now() + dueMs
    socket.write('question')
    Atomics.wait(answered, 0, 0)
    while (performance.now() <= dueAt);
    await time
    expect(order).toEqual(['answer', 'time'])
    socket.destroy()
  } finally {
    await worker.terminate()
  }
})

test('a timer that is cancelled when it is due already, and not called yet, does not come', async () => {
  const told: string[] = []
  const timer = systemRuntime.setTimer(5, () => told.push('it came'))
  setTimeout(() => timer.cancel(), 5)
  // Both are due when the event loop's next iteration begins, and called in this order.
  const until = performance.now() + 10
  while (performance.now() < until);
  await new Promise<void>((resolve) => void systemRuntime.setTimer(20, resolve))
  expect(told).toEqual([])
})
