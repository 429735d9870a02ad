// The work of the leader, and a nightly job. Each has its own election, so two replicas may share them.
import { Injectable, OnModuleDestroy } from '@nestjs/common'
import { CoordinationClient, type DueRun, type Leadership } from 'mandate'

export const role = 'billing'

@Injectable()
export class LeaderService implements OnModuleDestroy {
  constructor(private readonly client: CoordinationClient) {}

  /** Resolves only when the client closes. So do not await it in a hook of Nest, or the server never listens. */
  async run(): Promise<void> {
    await Promise.all([
      this.client.lead(role, (leadership) => this.bill(leadership), { onError: 'retry' }),
      this.client.schedule('nightly-report', '0 3 * * *', (leadership, run) => this.report(leadership, run)),
    ])
  }

  private async bill(leadership: Leadership): Promise<void> {
    const batches = leadership.read('orders', { groupId: role, from: 'earliest', acrossPartitions: true })
    for await (const { messages, offsets } of batches) {
      const invoices = messages.map(({ key, value }) => ({ key, value: `invoice for ${String(value)}` }))
      await leadership.send({ topic: 'invoices', messages: invoices }, { offsets })
    }
  }

  private async report(leadership: Leadership, { dueAt }: DueRun): Promise<void> {
    // The next leader retries an interrupted run, and the checkpoint says whether that run has sent its report.
    const due = new Date(dueAt).toISOString()
    if ((await leadership.lastNote())?.text === due) return
    await leadership.send({ topic: 'reports', messages: [{ value: `report of ${due}` }] }, { note: due })
  }

  // For an `app.close()` without a signal, as in a test.
  async onModuleDestroy(): Promise<void> {
    await this.client.close()
  }
}
