// Moves money as another team's topic asks. Each command gets one result, however these processes crash. They need the
// topics `transfers` and `transfer-results`. The steps: examples/README.md#transfer-money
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

// A command is { "from": "ann", "to": "bob", "amount": 30 }. An invalid one gets a result too, and no dead letter.
function recordFor({ partition, offset, value }) {
  const id = `${partition}-${offset}`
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

// The logger gets the errors of methods.
const logger = { debug() {}, log: console.log, warn: console.warn, error: console.error }
const client = new CoordinationClient({ kafka: { brokers: KAFKA_BROKERS }, memberId: POD_NAME, logger })
gracefulShutdown({ client })
const accounts = await Account.serve({ client })
await accounts.feed('transfers', recordFor, { groupId: 'accounts', from: 'earliest' })
