// The work of one term. Put yours here, with its database, because the test replaces this provider.
import { Injectable } from '@nestjs/common'
import type { Leadership } from 'mandate'

@Injectable()
export class WorkService {
  /** Runs until `leadership.signal` aborts. */
  async run(leadership: Leadership): Promise<void> {
    const batches = leadership.read('orders', { groupId: 'billing', from: 'earliest', acrossPartitions: true })
    for await (const { messages, offsets } of batches) {
      const invoices = messages.map(({ key, value }) => ({ key, value: `invoice for ${String(value)}` }))
      await leadership.send({ topic: 'invoices', messages: invoices }, { offsets })
    }
  }
}
