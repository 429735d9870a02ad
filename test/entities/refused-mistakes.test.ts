/** Mistakes that would lose a change or apply it twice. */
import { expect, test } from 'vitest'
import { defineEntity } from '../../src/entities/index.js'
import { clock, failure } from '../support/memory.js'
import { processOf, useAccounts } from './accounts.js'

useAccounts()

const initial = () => ({ owner: 'ann', balance: 0 })
type State = ReturnType<typeof initial>
const Fee = defineEntity({
  name: 'accounts',
  partitions: 1,
  initial,
  methods: {
    charge: (state) => ++state.balance,
    chargeFor: (state, _order: { id: string }) => ++state.balance,
    deposit: (state, amount: number): State => ({ ...state, balance: state.balance + amount }),
    preview: (state, amount: number) => ({ preview: { ...state, balance: state.balance + amount } }),
    depositLater(_state, amount: number, turn): void {
      turn.send(Fee.message(turn.name).deposit(amount))
    },
  },
  reads: { balance: (state) => state.balance, due: (_state, _input, inbox) => inbox.due },
})

async function fees(isRemote = false) {
  const { client, warnings } = processOf('a')
  const served = await clock.settle(Fee.serve({ client }))
  const ann = (isRemote ? Fee.connect({ client: processOf('b').client }) : served).get('ann')
  return { ann, warnings, fleet: served.fleet }
}

test.each([false, true])('an id in the place of the input is refused (remote: %s)', async (isRemote) => {
  const { ann } = await fees(isRemote)
  const message = expect.stringContaining('call charge(undefined, { id })')
  for (const id of ['k', 'k', 7]) {
    expect(await failure(ann.charge({ id } as never))).toMatchObject({ code: 'CONFIG', message })
  }
  expect(await clock.settle(ann.balance())).toBe(0)
})

test('an input with more fields only gets a warning, and a declared input gets none', async () => {
  const { ann, warnings } = await fees()
  expect([await clock.settle(ann.chargeFor({ id: 'k' })), warnings]).toEqual([1, []])
  expect(await clock.settle(ann.charge({ id: 'k', note: 1 } as never))).toBe(2)
  expect(warnings).toEqual([expect.stringContaining('seems to take no input')])
})

test.each([false, true])(
  'a changed copy of the state is refused, unless it is wrapped (remote: %s)',
  async (isRemote) => {
    const { ann } = await fees(isRemote)
    expect(await failure(ann.deposit(5))).toMatchObject({
      code: 'CONFIG',
      message: expect.stringMatching(/changed copy/),
    })
    expect(await clock.settle(ann.preview(5))).toEqual({ preview: { owner: 'ann', balance: 5 } })
  },
)

test('a message whose method returns a changed copy stays, and health names the mistake', async () => {
  const { ann, fleet, warnings } = await fees()
  await clock.settle(ann.depositLater(5))
  await clock.advance(60_000)
  expect([await clock.settle(ann.due()), fleet.health().isHealthy]).toEqual([1, false])
  expect([fleet.health().problem, ...warnings].join()).toMatch(/changed copy/)
})
