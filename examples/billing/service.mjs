// Bills each order exactly once, however many of these processes run, crash or stand still.
// `npm run example:billing` starts three of them, kills one, freezes one, and counts the invoices.
import { CoordinationClient, gracefulShutdown } from 'mandate'
import { Fleet } from 'mandate/fleet'
import { groupId, invoiceOf, invoices, kafka, orders, partitions } from './shop.mjs'

// The orders of a dead process wait for its lease. Keep the default of 30 s in production, which outlasts the crash of a broker.
const client = new CoordinationClient({ kafka, leaseMs: 6_000 })
const fleet = new Fleet({ client, name: groupId, version: process.env.VERSION })
gracefulShutdown({ client })

await fleet.lead('orders', partitions, async (shard) => {
  for await (const { messages, offsets } of shard.read(orders, { groupId, maxMessages: 500 })) {
    await shard.send({ topic: invoices, messages: await Promise.all(messages.map(invoiceOf)) }, { offsets })
  }
})
