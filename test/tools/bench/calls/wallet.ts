/** The owner of all wallets, in a process of its own. It takes the same debit through Express, or as a method. */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import express from 'express'
import type { EntityDefinition } from '../../../../src/entities/index.js'
import type { Turn } from '../../../../src/fleet/index.js'
import { type DurableStage, longIdleMs, memberClientOn } from '../durable/accounts.js'
import { cpuUs } from '../durable/callers.js'
import { loadEntities, loadFleet } from '../measure.js'
import { obey } from '../remote.js'

type Wallet = { balance: number }
export type Debit = { readonly id: string; readonly amount: number }
export type WalletDefinition = EntityDefinition<Wallet, { debit(state: Wallet, debit: Debit): Wallet }, object>

const stage: DurableStage = JSON.parse(process.argv[2] ?? '')
const client = await memberClientOn(stage)
const initial = (): Wallet => ({ balance: 1_000_000 })

function checkDebit(name: unknown, { id, amount }: Debit): void {
  if (typeof name !== 'string' || !Number.isSafeInteger(amount) || amount <= 0 || !id || id.length > 255)
    throw new Error('Send an account, a whole amount above 0, and an id of 1 to 255 characters')
}

function book(state: Wallet, name: string, debit: Debit, turn: Pick<Turn, 'send'>): Wallet {
  if (state.balance < debit.amount) throw new Error('Not enough money')
  state.balance -= debit.amount
  turn.send({ topic: stage.topic, messages: [{ key: name, value: JSON.stringify(debit) }] })
  return { balance: state.balance }
}

const commands = {
  async serveExpress(): Promise<void> {
    const { Fleet } = await loadFleet(stage.library)
    const app = express().use(express.json())
    const server = app.listen(0, '127.0.0.1')
    server.keepAliveTimeout = 65_000
    await once(server, 'listening')
    const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const accounts = new Fleet({
      client,
      name: stage.fleet,
      address,
      placement: 'partition',
      idleMs: longIdleMs,
      durable: { initial },
    })
    app.post('/debits', async (request, response) => {
      const { account: name, amount } = request.body ?? {}
      const debit: Debit = { id: request.get('Idempotency-Key') ?? '', amount }
      checkDebit(name, debit)
      if (await accounts.forward(name, request, response)) return
      const account = await accounts.open(name)
      const options = { id: debit.id, fingerprint: `debit ${amount}` }
      try {
        response.json(await account.update((state, turn) => book(state, name, debit, turn), options))
      } finally {
        await account.close()
      }
    })
    await accounts.join()
  },

  async serveMethods(): Promise<void> {
    const Account = (await loadEntities(stage.library)).defineEntity({
      name: stage.fleet,
      initial,
      methods: {
        debit(state, debit: Debit, turn) {
          checkDebit(turn.name, debit)
          return book(state, turn.name, debit, turn)
        },
      },
    })
    await Account.serve({ client, idleMs: longIdleMs })
  },

  cpuUs: (): number => cpuUs(),
  close: (): Promise<void> => client.close(),
}

export type Commands = typeof commands

await obey(commands)
