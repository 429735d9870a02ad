/** Promises of the last release that the comparison calls broken, although programs keep working. A release empties the list. */
import type { Waiver } from './waiver-check.js'

export const waivers: readonly Waiver[] = [
  {
    promises: [
      'mandate/entities EntityOptions.methods',
      'mandate/entities EntityOptions.methods[string]',
      'mandate/entities EntityOptions.methods[string]()',
      'mandate/entities EntityOptions.methods[string](1)',
      'mandate/entities EntityOptions.methods[string](2)',
      'mandate/entities EntityOptions.methods[string](3)',
      'mandate/entities EntityOptions.reads',
      'mandate/entities FailedMethodOf',
    ],
    reason: 'The same types are spelled differently, so that a generic wrapper and a cast of the input compile.',
    program: `
      import { type Checked, defineEntity, type EntityOptions, type FailedMethodOf, type MethodTurn } from 'mandate/entities'

      interface Wallet { balance: number }
      interface Payment { to: string; amount: number }
      const initial = (): Wallet => ({ balance: 0 })
      const methods = {
        add: (state: Wallet, amount: number) => (state.balance += amount),
        pay: (state: Wallet, payment: Payment) => (state.balance -= payment.amount),
      }
      const checked: Checked<typeof methods, Wallet, MethodTurn> = methods

      function amountOf(failed: FailedMethodOf<typeof methods>): number {
        switch (failed.method) {
          case 'add': return failed.input
          case 'pay': return (failed.input satisfies Payment).amount
          default: return failed satisfies never
        }
      }
      const Wallets = defineEntity({
        name: 'wallets',
        initial,
        methods,
        reads: { balance: (state) => state.balance },
        retry: { pausesMs: [], giveUp: (state, failed) => void (state.balance += amountOf(failed)) },
      })
      Wallets.timer.pay({ to: 'a', amount: 1 })

      const untyped: EntityOptions<Wallet, object, object> = {
        name: 'untyped',
        initial,
        methods: { stamp: (state, _input, turn) => void (state.balance = turn.now) },
      }
      defineEntity(untyped)`,
  },
]
