// The settings from the environment, the logger, and the connection to Kafka. Add `ssl` and `sasl` in `nextKafka`.
import { hostname } from 'node:os'
import kafkajs, { type Kafka } from 'kafkajs'
import { type Logger, pino } from 'pino'

const { KAFKA_BROKERS = 'localhost:9092', PORT = '3000', LEASE_MS = '15000', LOG_LEVEL = 'info' } = process.env
const { DEVICES = 'pump=http://127.0.0.1:8081,valve=http://127.0.0.1:8082' } = process.env

/** The API has no log-in, so only this machine reaches it by default. */
export const host: string = process.env.HOST ?? '127.0.0.1'
export const port: number = Number(PORT)
/** With the same id after a crash, a restarted leader need not wait for its own old lease. */
export const memberId: string = process.env.MEMBER_ID ?? `${hostname()}:${port}`
export const leaseMs: number = Number(LEASE_MS)
export const progressTimeoutMs: number = Number(process.env.PROGRESS_TIMEOUT_MS ?? 60_000)
export const deviceUrls: ReadonlyMap<string, string> = new Map(DEVICES.split(',').map(parseDevice))
if (new Set(deviceUrls.values()).size < deviceUrls.size) {
  // Each device has its own loop, so one receiver would see their offsets out of order, and take some for known ones.
  throw new Error(`DEVICES has one URL twice: ${DEVICES}; give each device its own, such as a path on a gateway`)
}
export const logger: Logger = pino({ level: LOG_LEVEL })

const brokers = KAFKA_BROKERS.split(',').map((broker) => broker.trim())
let rotations = 0

/** Each call begins the list of brokers with the next one. */
export function nextKafka(): Kafka {
  const first = rotations++ % brokers.length
  return new kafkajs.Kafka({
    clientId: 'control-plane',
    brokers: [...brokers.slice(first), ...brokers.slice(0, first)],
    connectionTimeout: 4_000,
    // The default of 30 s would notice a silent broker late, and outlast a shutdown.
    requestTimeout: 4_000,
    logLevel: kafkajs.logLevel.WARN,
    logCreator: () => (entry) => logger.warn({ component: 'kafkajs', error: entry.log.error }, entry.log.message),
  })
}

function parseDevice(entry: string): [name: string, url: string] {
  const [, name, url] = /^([\w.-]+)=(https?:\S+)$/.exec(entry.trim()) ?? []
  if (name !== undefined && url !== undefined && URL.canParse(url)) return [name, url]
  throw new Error(`DEVICES has the entry "${entry}"; write NAME=URL, such as pump=http://127.0.0.1:8081`)
}
