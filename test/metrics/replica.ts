/**
 * A replica of a service that Prometheus scrapes, with the default lease. Its arguments are its behaviour, its role and
 * its port.
 */
import { createServer } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import { Registry } from 'prom-client'
import { CoordinationClient, gracefulShutdown, type Leadership, type LeadOptions } from '../../src/index.js'
import { collectMetrics } from '../../src/metrics/index.js'

const [behaviour, role = '', port] = process.argv.slice(2)
const kafka = { brokers: process.env.KAFKA_BROKERS ?? '' }
const workMs = 20_000

const client = new CoordinationClient({
  kafka,
  exitNotice: process.env.EXIT_NOTICE === 'true',
  memberId: process.env.MEMBER_ID,
})
const registry = new Registry()
collectMetrics({ client, registry })
const server = createServer((_request, response) => {
  void registry.metrics().then((page) => response.setHeader('content-type', registry.contentType).end(page))
}).listen(Number(port), '127.0.0.1')
gracefulShutdown({ client, server })

const hang = (): Promise<never> => new Promise(() => {})
const untilAborted = ({ signal }: Leadership): Promise<void> => delay(3_600_000, undefined, { signal })
const fail = (): Promise<never> => Promise.reject(new Error('Broken'))

/** Leads well for a while, and then does `next`. */
function leadThen(next: (leadership: Leadership) => unknown, options: LeadOptions = {}): Promise<unknown> {
  const work = async (leadership: Leadership): Promise<unknown> => {
    console.log('leading')
    await delay(workMs, undefined, { signal: leadership.signal })
    return await next(leadership)
  }
  return client.lead(role, work, options)
}

export type Behaviour =
  | 'works'
  | 'returns'
  | 'resigns-and-returns'
  | 'resigns-and-hangs'
  | 'crashes'
  | 'throws'
  | 'throws-and-exits'
  | 'is-deposed'
  | 'times-out'
  | 'fails-its-runs'
  | 'locks'

const behaviours: Record<Behaviour, () => Promise<unknown>> = {
  works: () => leadThen(untilAborted),
  returns: () => leadThen(() => 'done'),
  'resigns-and-returns': () => leadThen((leadership) => leadership.resign()),
  'resigns-and-hangs': () => leadThen((leadership) => leadership.resign().then(hang)),
  crashes: () => leadThen(() => process.exit(1)),
  throws: () => leadThen(fail, { onError: 'retry' }),
  'throws-and-exits': () => leadThen(fail),
  'is-deposed': () =>
    leadThen(async (leadership) => {
      await using operator = new CoordinationClient({ kafka })
      await operator.depose(role)
      await untilAborted(leadership)
    }),
  'times-out': () => leadThen(hang, { onError: 'retry', progressTimeoutMs: workMs + 5_000 }),
  'fails-its-runs': () => {
    const breaksAt = Date.now() + workMs
    return client.schedule(role, '*/5 * * * * *', async () => (Date.now() < breaksAt ? undefined : fail()))
  },
  locks: async () => {
    for (;;) {
      const lock = await client.acquire(role)
      await delay(100)
      await lock.resign()
      await delay(500)
    }
  },
}

await behaviours[behaviour as Behaviour]()
