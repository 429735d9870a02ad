// Competes for a role and for a nightly job. Each has its own election, so their leaders may differ.
import { Injectable, OnModuleDestroy } from '@nestjs/common'
import { CoordinationClient, type DueRun, type Leadership } from 'mandate'
import { WorkService } from './work.service.js'

export const role = 'billing'

@Injectable()
export class LeaderService implements OnModuleDestroy {
  constructor(
    private readonly client: CoordinationClient,
    private readonly work: WorkService,
  ) {}

  /** Resolves only when the client closes. So do not await it in a hook of Nest, or the server never listens. */
  async run(): Promise<void> {
    await Promise.all([
      this.client.lead(role, (leadership) => this.work.run(leadership), { onError: 'retry' }),
      this.client.schedule('nightly-report', '0 3 * * *', (leadership, run) => this.report(leadership, run)),
    ])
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
