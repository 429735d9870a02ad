// Relays a WebSocket feed to the topic `ticks`, once and in order. Start several copies. See docs/guides/relay.md.
import { setTimeout as delay } from 'node:timers/promises'
import { CoordinationClient, gracefulShutdown } from 'mandate'
import { createWebSocketStream, WebSocket } from 'ws'

const { KAFKA_BROKERS = 'localhost:9092', FEED_URL = 'ws://127.0.0.1:8080' } = process.env
const maxBytes = 500_000 // A message and its key must fit the topics' max.message.bytes.
const client = new CoordinationClient({ kafka: { brokers: KAFKA_BROKERS }, exitNotice: true })
gracefulShutdown({ client })
await client.lead('relay', relay, { onError: 'retry' })

async function relay(leadership) {
  let cursor = Number((await leadership.lastNote())?.text ?? 0)
  while (true) {
    console.log(`term ${leadership.term} resumes after ${cursor}`)
    for await (const batch of batchesAfter(cursor, leadership.signal)) {
      const records = batch.map((data) => {
        const value = Buffer.from(data)
        try {
          const { seq, symbol } = JSON.parse(String(value))
          if (!Number.isSafeInteger(seq)) throw new Error('seq is not an integer')
          cursor = seq
          if (typeof symbol !== 'string') throw new Error('symbol is not a string')
          if (value.length > maxBytes) throw new Error(`message ${seq} has ${value.length} bytes`)
          return { topic: 'ticks', messages: [{ key: symbol, value }] }
        } catch (error) {
          const headers = { error: String(error) }
          return { topic: 'dead-ticks', messages: [{ value: value.subarray(0, maxBytes), headers }] }
        }
      })
      await leadership.send(records, { note: String(cursor) }) // An error must end this function.
    }
    await delay(1000, undefined, { signal: leadership.signal })
  }
}

/** Yields the messages that have arrived, until the connection ends. While 1,000 wait, the socket is paused. */
async function* batchesAfter(cursor, signal) {
  const socket = new WebSocket(`${FEED_URL}?after=${cursor}`)
  const stream = createWebSocketStream(socket, { readableObjectMode: true, highWaterMark: 1000, signal })
  const silence = setTimeout(() => socket.terminate(), 30_000)
  try {
    for await (const first of stream) {
      silence.refresh()
      yield [first, ...Array.from({ length: Math.min(stream.readableLength, 999) }, () => stream.read())]
    }
  } catch (error) {
    if (!signal.aborted) console.error(`the feed failed: ${error}`)
  } finally {
    clearTimeout(silence)
    stream.destroy()
  }
}
