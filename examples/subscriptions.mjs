// Subscriptions that a named timer bills every 30 days, into the topic `invoices`.
// examples/README.md#bill-subscriptions has the steps for a deploy, a rollback, a backup and a restore.
import { CoordinationClient, gracefulShutdown } from 'mandate'
import { defineEntity } from 'mandate/entities'

const { KAFKA_BROKERS = 'localhost:9092', POD_NAME, VERSION = '1' } = process.env
const periodMs = 30 * 86_400_000

// This file stands for two releases of one service. The second gives the price a currency.
const { priceOf, ...shape } = {
  1: {
    initial: () => ({ invoices: 0, cents: 900 }),
    priceOf: ({ cents }) => `${cents} cents, EUR`,
  },
  2: {
    initial: () => ({ invoices: 0, price: { cents: 900, currency: 'EUR' } }),
    migrations: [({ cents, ...rest }) => ({ ...rest, price: { cents, currency: 'EUR' } })],
    priceOf: ({ price }) => `${price.cents} cents, ${price.currency}`,
  },
}[VERSION]

function billAt(customer, at, turn) {
  customer.next = new Date(at).toISOString()
  turn.setTimer('bill', Customer.timer.bill(at), { at })
}

const Customer = defineEntity({
  name: 'customers',
  ...shape,
  methods: {
    // Also changes the date of a subscription. Without a date, it bills now.
    subscribe(customer, date, turn) {
      const at = date === undefined ? turn.now : Date.parse(date)
      if (!(Math.abs(at - turn.now) <= periodMs)) throw new RangeError(`${date} is no date within 30 days of today`)
      billAt(customer, at, turn)
    },
    bill(customer, at, turn) {
      customer.invoices += 1
      const invoice = { number: customer.invoices, date: new Date(at), price: priceOf(customer) }
      turn.send({ topic: 'invoices', messages: [{ key: turn.name, value: JSON.stringify(invoice) }] })
      billAt(customer, at + periodMs, turn) // From the due time, so that a late invoice does not move the next one.
    },
    cancel: (_customer, _input, turn) => turn.forget(),
  },
  reads: { status: ({ invoices, next = null }) => ({ invoices, next }) },
})

// The logger gets the errors of methods.
const logger = { debug() {}, log: console.log, warn: console.warn, error: console.error }
const client = new CoordinationClient({ kafka: { brokers: KAFKA_BROKERS }, memberId: POD_NAME, logger })
gracefulShutdown({ client })
await Customer.serve({ client })
console.log('Serving customers')
