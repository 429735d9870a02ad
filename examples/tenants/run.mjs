// Three pods behind a load balancer serve 1,000 tenants, while one pod is replaced, one is killed and one is frozen. Then the same on Redis locks.
//
//   npm run example:tenants -- [--tenants 1000] [--lease-ms 5000] [--only mandate|redis]
//
// It uses the Kafka in KAFKA_BROKERS, or starts a dev broker. The second part needs redis-server. The file to copy is service.mjs.
import { randomUUID } from 'node:crypto'
import { Kafka, logLevel } from 'kafkajs'
import { audit, createTopic } from './harness/audit.mjs'
import { startBalancer } from './harness/balancer.mjs'
import { Callers } from './harness/callers.mjs'
import { flags } from './harness/flags.mjs'
import { hasRedis, startDevBroker, startPod, startRedis } from './harness/processes.mjs'

const brokers = process.env.KAFKA_BROKERS || (await startDevBroker())
const kafka = new Kafka({ brokers: brokers.split(','), logLevel: logLevel.NOTHING })
console.log(
  `${flags.tenants} tenants, leases of ${flags.leaseMs} ms, ${process.env.KAFKA_BROKERS ? 'Kafka' : 'a dev broker'} at ${brokers}`,
)

const isRight = flags.only === 'redis' || (await play('mandate', 'service.mjs', {}))
if (flags.only !== 'mandate') {
  if (hasRedis()) await play('Redis locks', 'service-on-redis.mjs', { REDIS: await startRedis() })
  else console.log('\nInstall redis-server to see the same on Redis locks.')
}
process.exit(isRight ? 0 : 1)

/** Resolves with whether the topic has each order once and in order. */
async function play(title, file, variables) {
  const topic = `tenants-${randomUUID().slice(0, 8)}`
  console.log(`\nOn ${title}, topic ${topic}`)
  await createTopic(kafka, topic)
  const balancer = await startBalancer()
  const common = { ...variables, KAFKA_BROKERS: brokers, SERVICE: topic, LEASE_MS: flags.leaseMs }
  const pod = async (POD_NAME, VERSION) => balancer.add(await startPod(file, { ...common, POD_NAME, VERSION }))
  const [a, b, c] = await Promise.all([pod('a', '1'), pod('b', '1'), pod('c', '1')])
  const callers = new Callers(balancer.address, flags.tenants)

  await callers.report('first orders')
  await callers.report('nothing happens')
  const d = await pod('d', '2')
  await balancer.drain(a)
  await a.end('SIGTERM')
  await callers.report('a is replaced by d')
  await b.end('SIGKILL')
  const e = await pod('e', '2')
  await callers.report('b is killed, e starts')
  c.signal('SIGSTOP')
  await callers.report('c is frozen')
  c.signal('SIGCONT')
  await balancer.add(c)
  await callers.report('c wakes up')

  const confirmed = await callers.stop()
  balancer.close()
  await Promise.all([c, d, e].map((one) => one.end('SIGTERM')))
  const { orders, lost, doubled, outOfOrder } = await audit(kafka, topic, confirmed)
  console.log(`The log has ${orders} orders: ${lost} lost, ${doubled} doubled, ${outOfOrder} out of order`)
  return lost + doubled + outOfOrder === 0
}
