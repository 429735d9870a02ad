// What the service on Redis needs in place of `durable`: an account's last number, restored from the topic. A number in
// Redis could differ from the topic after a crash. An account is right only while it is the tenant's single writer.
import { randomUUID } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'

/** Stands for the work between a request and its write, such as a call to another service. */
const workMs = 20

export function openLedger(client, topic) {
  const lastInTopic = new Map()
  const barriers = new EventEmitter().setMaxListeners(0)
  const closing = new AbortController()

  async function follow() {
    for await (const { messages } of client.read(topic, { signal: closing.signal })) {
      for (const { value } of messages) {
        const { tenant, order, barrier } = JSON.parse(value)
        if (barrier === undefined) lastInTopic.set(tenant, Math.max(order, lastInTopic.get(tenant) ?? 0))
        else barriers.emit(barrier)
      }
    }
  }
  // Reading again from the start is harmless. Other errors end the process: a pod that cannot read cannot take a tenant.
  const keepFollowing = () =>
    follow().catch((error) => {
      if (closing.signal.aborted) return
      if (error.code !== 'TRANSPORT') throw error
      void delay(1000).then(keepFollowing)
    })
  void keepFollowing()

  function account(tenant, send) {
    const write = (fields) => send({ topic, messages: [{ key: tenant, value: JSON.stringify({ tenant, ...fields }) }] })
    let last
    let queue = Promise.resolve()

    /** When its own barrier comes back, this pod has read everything that earlier owners wrote. */
    async function readLast() {
      const barrier = randomUUID()
      await Promise.all([once(barriers, barrier, { signal: AbortSignal.timeout(60_000) }), write({ barrier })])
      return lastInTopic.get(tenant) ?? 0
    }

    async function book(order) {
      last ??= await readLast()
      if (order <= last) return { order, isRepeated: true }
      if (order !== last + 1) throw Object.assign(new Error(`The next order is ${last + 1}`), { statusCode: 409 })
      await delay(workMs)
      // A write that fails may have happened, so the next order has to ask the topic.
      last = undefined
      await write({ order })
      last = order
      return { order, isRepeated: false }
    }

    return {
      book(order) {
        const booking = queue.then(() => book(order))
        queue = booking.catch(() => {})
        return booking
      },
    }
  }

  return { account, close: () => closing.abort() }
}
