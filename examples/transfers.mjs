// Moves money as another team's topic asks. Each command gets one result, however these processes crash. They need the
// topics `transfers` (12 partitions) and `transfer-results`. The steps: docs/guides/entity-examples.md#transfer-money
import { CoordinationClient, gracefulShutdown } from 'mandate'
import { defineEntity } from 'mandate/entities'

const { KAFKA_BROKERS = 'localhost:9092', POD_NAME } = process.env
const result = (id, fields) => ({ topic: 'transfer-results', messages: [{ key: id, value: JSON.stringify(fields) }] })

const Account = defineEntity({
  name: 'accounts',
  initial: () => ({ balance: 100 }),
  methods: {
    // A refusal is a result and no throw, because a message that throws holds back the account's later ones.
    debit(account, { id, to, amount }, turn) {
      if (account.balance < amount) return turn.send(result(id, { outcome: 'declined' }))
      account.balance -= amount
      turn.send(Account.message(to).credit({ id, amount }))
    },
    credit(account, { id, amount }, turn) {
      account.balance += amount
      turn.send(result(id, { outcome: 'done' }))
    },
  },
})

// A command is { "from": "ann", "to": "bob", "amount": 30 }. A throw would stop the shard at this command for ever.
function recordFor(id, value) {
  try {
    const { from, to, amount } = JSON.parse(String(value))
    if (!Number.isSafeInteger(amount) || amount <= 0) throw new Error('The amount must be a whole number above 0')
    Account.message(to).credit({ id, amount }) // Sends nothing. It throws here for a bad name, and so cannot in `debit`.
    return Account.message(from).debit({ id, to, amount })
  } catch (error) {
    // The whole command might be too large for a record.
    return result(id, { outcome: 'invalid', reason: error.message, command: String(value).slice(0, 1000) })
  }
}

const logger = { ...console, debug() {} } // It gets the errors of methods.
const client = new CoordinationClient({ kafka: { brokers: KAFKA_BROKERS }, memberId: POD_NAME, logger })
gracefulShutdown({ client })
const accounts = await Account.serve({ client })
await accounts.fleet.lead('transfers', 12, async (shard) => {
  for await (const { messages, offsets } of shard.read('transfers', { groupId: 'accounts', from: 'earliest' })) {
    const records = messages.map(({ offset, value }) => recordFor(`${shard.number}-${offset}`, value))
    await shard.send(records, { offsets })
  }
})
