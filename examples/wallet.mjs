// Start `npm run dev-broker`, `node examples/wallet.mjs ann bob` and `node examples/wallet.mjs bob ann`, each in a terminal.
import { setInterval } from 'node:timers/promises'
import { CoordinationClient, gracefulShutdown } from 'mandate'
import { defineEntity } from 'mandate/entities'

const Wallet = defineEntity({
  name: 'wallets',
  initial: () => ({ balance: 0 }),
  methods: {
    deposit: (state, amount) => (state.balance += amount),
    transfer(state, { to, amount }, turn) {
      if (!(amount > 0 && amount <= state.balance)) throw new Error(`Cannot transfer ${amount} of ${state.balance}`)
      state.balance -= amount
      turn.send(Wallet.message(to).deposit(amount))
      turn.setTimer('fee', Wallet.timer.charge(1), { afterMs: 3_000 }) // One fee for transfers in quick succession.
    },
    charge: (state, fee) => (state.balance -= fee),
  },
  reads: { balance: (state) => state.balance },
})

const client = new CoordinationClient({ kafka: { brokers: process.env.KAFKA_BROKERS ?? 'localhost:9092' } })
gracefulShutdown({ client })
const wallets = await Wallet.serve({ client })

const [name = 'ann', to = 'bob'] = process.argv.slice(2)
const wallet = wallets.get(name) // Either process may own it.
await wallet.deposit(100)
await wallet.transfer({ to, amount: 30 })
for await (const _ of setInterval(1_000)) console.log(`${name} has ${await wallet.balance()}`)
