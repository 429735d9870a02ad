// The business logic of both services: each order of a tenant is written to a topic once, in the order of the numbers.
// An account keeps the last number in memory, so it is right only while it is the tenant's single writer.
import { randomUUID } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'

/** Stands for the work between a request and its write, such as a call to another service. */
const workMs = 20

export function openLedger(client, topic) {
  const lastInTopic = new Map()
  const barriers = new EventEmitter().setMaxListeners(0)
  const closing = new AbortController()

  // `read` gives committed records only. An aborted order must not count as booked.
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

  /** `note` is the last number, if the last owner could pass it on. */
  function account(tenant, send, note) {
    const write = (fields) => send({ topic, messages: [{ key: tenant, value: JSON.stringify({ tenant, ...fields }) }] })
    let last = note === undefined ? undefined : Number(note)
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
      note: () => last?.toString(),
    }
  }

  return { account, close: () => closing.abort() }
}
