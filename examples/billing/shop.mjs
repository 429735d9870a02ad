// The settings and the business rule that both billing programs share.
import { setTimeout as delay } from 'node:timers/promises'
import { Kafka } from 'kafkajs'

const { KAFKA_BROKERS = 'localhost:9092', SHOP = 'shop' } = process.env

// kafkajs never gets past a silent first broker, so each start tries another order.
export const kafka = new Kafka({ brokers: KAFKA_BROKERS.split(',').sort(() => Math.random() - 0.5) })
export const orders = `${SHOP}.orders`
export const invoices = `${SHOP}.invoices`
export const groupId = `${SHOP}.billing`
export const partitions = 12

export async function invoiceOf({ key, value }) {
  const { quantity } = JSON.parse(value)
  // Stands for a look-up in a database.
  const price = await delay(50, 250)
  return { key, value: JSON.stringify({ cents: quantity * price, billedBy: process.pid }) }
}
