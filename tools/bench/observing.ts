/** The cost of metrics and tracing for a fenced write, and of their hook while nobody listens. */
import { CoordinationClient } from '../../src/index.js'
import { tracedSend } from '../../src/producer/traced-send.js'
import { diagnosticsTo } from '../../src/telemetry/diagnostics.js'
import { kafkaAt } from '../../test/support/kafkajs.js'
import type { Measure, Subject } from './measure.js'
import { placeOn } from './place.js'

type Around = (send: (headers: Record<string, string> | undefined) => Promise<unknown>) => Promise<unknown>

const inFlight = 512
const value = 'x'.repeat(200)

/** CPU time in µs for each of `calls`. */
async function cpuOf(calls: number, work: () => unknown): Promise<readonly number[]> {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return [(user + system) / calls]
}

function writer(name: string, observe?: (client: CoordinationClient) => Promise<Around | undefined>): Subject {
  return {
    name,
    async open({ brokers }) {
      const { topic, transactionalId: role } = await placeOn(brokers)
      const client = new CoordinationClient({ kafka: kafkaAt(brokers) })
      const around: Around = (await observe?.(client)) ?? ((send) => send(undefined))
      const leadership = await client.acquire(role)
      const rounds = 20
      const writeOn = async (): Promise<void> => {
        for (let pass = 0; pass < rounds; pass++)
          await around((headers) => leadership.send({ topic, messages: [{ value, headers }] }))
      }
      const round = () => cpuOf(inFlight * rounds, () => Promise.all(Array.from({ length: inFlight }, writeOn)))
      for (let warmUp = 0; warmUp < 3; warmUp++) await round()
      return { round, close: () => client.close() }
    },
  }
}

const idleHook: Subject = {
  name: 'of that, the hook',
  async open() {
    const calls = 5_000_000
    const [diagnostics, subject, record] = [diagnosticsTo(undefined), { member: 'a' }, { topic: 't', messages: [] }]
    const sent = Promise.resolve()
    const round = () =>
      cpuOf(calls, () => {
        for (let call = 0; call < calls; call++) void tracedSend(diagnostics, subject, record, () => sent)
      })
    await round()
    return { round, close: async () => undefined }
  },
}

export const observingMeasures: readonly Measure[] = [
  {
    name: 'observing-cpu',
    title: `CPU time of the client for a send of 200 bytes, ${inFlight} in flight`,
    unit: 'µs/call',
    better: 'lower',
    rounds: 10,
    // The packages are loaded late, because the subjects of all measures load this file.
    subjects: [
      writer('no subscriber'),
      idleHook,
      writer('metrics', async (client) => {
        const { collectMetrics } = await import('../../src/metrics/index.js')
        collectMetrics({ client, registry: (await import('prom-client')).register })
        return undefined
      }),
      writer("OpenTelemetry's SDK alone: the application makes a span and a header for each send", async () => {
        const { startSdk, tracedByHand } = await import('../../test/opentelemetry/sdk.js')
        startSdk([]).stop()
        return tracedByHand
      }),
      writer('OpenTelemetry, every span sampled, none exported', async () => {
        const { startSdk } = await import('../../test/opentelemetry/sdk.js')
        startSdk([])
        return undefined
      }),
    ],
  },
]
