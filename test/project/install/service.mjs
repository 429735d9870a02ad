// Runs in a project that has installed the package: leads a role, serves an entity, and asks the command line about both.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { CoordinationClient } from 'mandate'
import { Fleet } from 'mandate/fleet'
import { startDevBroker } from 'mandate/testing'

const devBroker = await startDevBroker()
devBroker.cluster.createTopic('orders', { partitions: 1 })

async function mandate(...words) {
  const env = { KAFKA_BROKERS: devBroker.bootstrap.join(',') }
  const command = ['node_modules/.bin/mandate', ...words, '--output', 'json']
  return JSON.parse((await promisify(execFile)(process.execPath, command, { env })).stdout)
}

const client = new CoordinationClient({ kafka: { brokers: devBroker.bootstrap }, memberId: 'pod-1' })
await client.lead('dispatcher', async (leadership) => {
  await leadership.send({ topic: 'orders', messages: [{ value: 'by the leader' }] })
  console.log('holder:', (await mandate('describe', 'dispatcher')).roles[0].holder)
  await leadership.resign()
})

const fleet = new Fleet({ client, name: 'tenants' })
await fleet.join()
const tenant = await fleet.open('acme')
await tenant.send({ topic: 'orders', messages: [{ value: 'by the owner' }] })
console.log('owner:', (await mandate('fleet', 'show', 'tenants', 'acme')).owner)
await tenant.close()
await client.close()

const values = devBroker.cluster.committed('orders').map(({ value }) => String(value))
console.log('committed:', values.join(', '))
await devBroker.close()
