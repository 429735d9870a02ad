// The three targets as the story sees them: the `address` for controllers, the valve's `position`, and a `restart`.

import { Kafka, logLevel } from 'kafkajs'
import { load } from '../state-file.mjs'
import { start } from './processes.mjs'

export async function postgres(role) {
  // Loaded here, so that the other stories run without the package pg.
  const { connected, tables } = await import('../postgres-controller.mjs')
  const address = process.env.DATABASE_URL
  const query = (...statement) => connected(address, (database) => database.query(...statement))
  await query(tables)
  return {
    address: () => address,
    position: async () => (await query('SELECT position FROM example_valves WHERE name = $1', [role])).rows[0].position,
  }
}

export async function http(role, file) {
  let service
  let address
  async function listen() {
    service = start('the service', 'http-target.mjs', [role, file])
    address = (await service.until(/http:\S+/))[0]
  }
  await listen()
  return {
    address: () => address,
    position: () => load(file).position,
    async restart() {
      await crash(service)
      await listen()
    },
  }
}

export async function device(topic, file) {
  const admin = new Kafka({ brokers: process.env.KAFKA_BROKERS.split(','), logLevel: logLevel.NOTHING }).admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic, numPartitions: 1 }], waitForLeaders: false })
  await admin.disconnect()
  const boot = () => start('the device', 'device.mjs', [topic, file])
  let running
  return {
    address: () => topic,
    position: () => load(file).position,
    async restart(newest) {
      const moved = new RegExp(`moves the valve: ${newest}$`)
      running ??= boot()
      await running.until(moved)
      await crash(running)
      running = boot()
      await running.until(moved)
    },
  }
}

async function crash(target) {
  await target.kill()
  console.log(`${target.name} is killed and starts again`)
}
