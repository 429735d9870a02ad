/** A replica with a nightly job, written as users write it. Its argument is JSON. It stops gracefully at SIGTERM. */
import { setTimeout as delay } from 'node:timers/promises'
import type * as Mandate from '../../../src/index.js'

export interface BillerSettings {
  /** The path of the build's entry point. */
  readonly entryPoint: string
  readonly brokers: readonly string[]
  readonly memberId: string
  readonly cron: string
  /** The URL of the outside API that charges a customer. */
  readonly api: string
  readonly customers: number
  readonly options: Mandate.ScheduleOptions
}

const { entryPoint, brokers, memberId, cron, api, customers, options }: BillerSettings = JSON.parse(
  process.argv[2] ?? '',
)
const { CoordinationClient, gracefulShutdown }: typeof Mandate = await import(entryPoint)
const client = new CoordinationClient({ kafka: { brokers: [...brokers] }, memberId })
gracefulShutdown({ client })

async function bill(leadership: Mandate.Leadership, { dueAt, attempt }: Mandate.DueRun): Promise<void> {
  const first = Number((await leadership.lastNote())?.text ?? 0)
  for (let customer = first; customer < customers && !leadership.signal.aborted; customer++) {
    const body = JSON.stringify({ customer, dueAt, attempt, memberId })
    const response = await fetch(api, { method: 'POST', body })
    if (!response.ok) throw new Error(`The API responded with ${response.status}`)
    await leadership.send({ topic: 'invoices', messages: [{ value: `${customer}` }] }, { note: `${customer + 1}` })
    await delay(100)
  }
}

await client.schedule('billing', cron, bill, options)
