/**
 * Programs that use `mandate/entities`, by file name. A line that ends in `// error: words` must get an error with these
 * words. No other line may get one.
 */

const start = `
import { connect, defineEntity, type EntitiesOf, type MethodTurn } from 'mandate/entities'
declare const client: import('mandate').CoordinationClient
/** Takes true only if the value has exactly the type Wanted, so that any does not pass. */
declare function typed<Wanted>(): <Found>(
  value: Found,
  isSame: (<T>() => T extends Found ? 1 : 2) extends <T>() => T extends Wanted ? 1 : 2 ? true : false,
) => void
const name = 'things'
const initial = () => ({ balance: 0 })
`

const account = `${start}
import { Audit } from './audit.mjs'
export interface Payment { to: string; amount: number }
export const Account = defineEntity({
  name: 'accounts',
  initial: () => ({ balance: 0 }),
  methods: {
    deposit: (state, amount: number) => (state.balance += amount),
    async pay(state, { to, amount }: Payment, turn) {
      if (state.balance < amount) return { error: 'Not enough money' }
      turn.send([Account.message(to).deposit(amount), Audit.message('all', { afterMs: 1 }).note(turn.name)])
      return { balance: state.balance }
    },
    charge(state, _input, turn) {
      turn.setTimer('fee', Account.timer.charge(), { at: turn.now + 1 })
      return state.balance
    },
    tip: (_state, to: string, turn): void => turn.send(Account.message(to).deposit(1)),
    reset(state) { state.balance = 0 },
    optional: (_state, by?: number) => by,
    preset: (_state, by: number = 1) => by,
    presetWithTurn: (_state, by: number = 1, turn) => by + turn.now,
    either: (_state, value: string | boolean) => value,
  },
  reads: {
    balance: (state) => state.balance,
    covers: (state, amount: number) => state.balance >= amount,
    due: (_state, _input, inbox) => inbox.due,
  },
})
`

const audit = `${start}
import { Account } from './account.mjs'
export const Audit = defineEntity({
  name: 'audit',
  initial: (name) => ({ last: name }),
  methods: { note(state, who: string, turn) { state.last = who; turn.send(Account.message(who).charge()) } },
})
`

const calls = `${start}
import { Account } from './account.mjs'
import { Audit } from './audit.mjs'
export const served = await Account.serve({ client, secret: process.env.SECRET, address: process.env.ADDRESS })
export const byType = connect<typeof Account>({ client, name })
export const all: EntitiesOf<typeof Account>[] = [served, byType, Account.connect({ client })]
export const carol = byType.get('carol')
export const makers = [Account.message('carol'), Account.timer] as const
typed<Promise<number>>()(carol.deposit(25, { id: process.env.ID }), true)
typed<number | undefined>()((await carol.pay({ to: 'bob', amount: 1 })).balance, true)
typed<Promise<void>>()(carol.reset(), true)
typed<Promise<boolean>>()(carol.covers(1), true)
typed<Promise<number>[]>()([carol.charge(), carol.charge(undefined, { id: 'a' }), carol.balance(), carol.due()], true)
typed<Promise<number>[]>()([carol.preset(), carol.preset(2), carol.presetWithTurn(), carol.presetWithTurn(2)], true)
typed<Promise<number | undefined>[]>()([carol.optional(), carol.optional(2), carol.optional(undefined, {})], true)
carol.either(process.env.ID ?? false)

carol.depossit(25) // error: Did you mean 'deposit'?
carol.deposit('25') // error: 'string' is not assignable to parameter of type 'number'
carol.deposit() // error: Expected 1-2 arguments
carol.optional('2') // error: is not assignable to parameter of type 'number
carol.pay({ to: 'bob' }) // error: Property 'amount' is missing
carol.charge({ id: 'a' }) // error: parameter of type 'undefined'
carol.reset({ id: 'a' }) // error: parameter of type 'undefined'
Account.message('bob').deposit('5') // error: 'string' is not assignable to parameter of type 'number'
Account.timer.balance() // error: Property 'balance' does not exist
Audit.connect({ client }).get('all').anything() // error: Property 'anything' does not exist
connect({ client, name }).get('carol') // error: connect<typeof Account>
connect<{ balance: number }>({ client, name }) // error: EntityDefinition
`

const mistakes = `${start}
import { Account } from './account.mjs'
defineEntity({ name, initial, methods: {
  untyped(state, amount) { state.balance += amount }, // error: InputWithoutType
  turnTooEarly(_state, turn) { turn.forget() }, // error: 'forget' does not exist on type 'InputWithoutType'
  misspelt(state) { state.ballance = 1 }, // error: Did you mean 'balance'?
  sends(_state, to: string, turn) {
    turn.send(Account.message(to)) // error: Sendable
    turn.send(Account.timer.charge()) // error: 'TimerBody' is not assignable
    turn.setTimer('fee', 'charge', { afterMs: 1 }) // error: parameter of type 'TimerBody'
    turn.setTimer('fee', Account.timer.charge, { afterMs: 1 }) // error: parameter of type 'TimerBody'
    turn.setTimer('fee', Account.message(to).charge(), { afterMs: 1 }) // error: 'TimerBody'
  },
} })
defineEntity({ name, initial, methods: {
  right: (state, amount: number, turn) => state.balance + amount + turn.now,
  twoInputs(_state, _to: string, _amount: number) {}, // error: put several values into one object
  then(_state) {}, // error: Choose another name
} })
defineEntity({ name, initial, methods: {
  right: (state, amount: number) => state.balance + amount,
  noState(_amount: number) {}, // error: The first parameter must be the state
} })
defineEntity({ name, initial, methods: {}, reads: {
  slow: async (state) => state.balance, // error: A read must be synchronous
  vague: async (state): Promise<unknown> => state.balance, // error: A read must be synchronous
  changes(state) { state.balance = 0 }, // error: read-only property
} })
`

const json = [
  ...['Tree', 'Json', 'unknown', 'any', 'void', 'null', 'object', 'Colour', 'string & { brand: symbol }'],
  ...['readonly Tree[]', '[number, string?]', 'Record<string, unknown>', '{ a: 1 } | { b?: Json | undefined }'],
]
const notJson = [
  ...['Date', 'Map<string, number>', 'ReadonlySet<string>', 'bigint', 'symbol', '() => void', 'Uint8Array'],
  ...['string | Date', '{ at?: Date }', 'readonly { sums: Record<string, bigint> }[]', '{ later: Promise<1> }'],
]
const echoes = json.map((type, index) => `echo${index}: (_state, input: ${type}) => input,`).join('\n')
const refusals = notJson.map(
  (type) => `
defineEntity({ name, initial, methods: {
  take(_state, _input: ${type}) {}, // error: The input must be JSON
} })
{
  const Giver = defineEntity({ name, initial, methods: { give: async () => some<${type}>() }, reads: { show: some<${type}> } })
  Giver.connect({ client }).get('a').give() // error: The result of give must be JSON
  Giver.connect({ client }).get('a').show() // error: The result of show must be JSON
}`,
)

const values = `${start}
interface Tree { readonly label?: string; children: readonly Tree[]; next: Tree | null }
type Json = string | number | boolean | null | Json[] | { [key: string]: Json }
enum Colour { red }
declare function some<T>(): T
export const Echo = defineEntity({ name, initial, methods: { ${echoes} fails() { throw new Error() } } })
export const Reader = defineEntity({ name, initial, methods: {}, reads: { ${echoes} } })
const echo = Echo.connect({ client }).get('a')
${json.map((type, index) => `typed<Promise<${type}>>()(echo.echo${index}(some<${type}>()), true)`).join('\n')}
${refusals.join('')}
`

const bodies = `${start}
interface Cart { items: string[]; phase: 'open' | 'paid' }
function close(_state: Cart, _input: undefined, turn: MethodTurn) { turn.forget() }
export const Old = defineEntity({
  name,
  initial: (): Cart => ({ items: [], phase: 'open' }),
  receive(state, body: { item: string }, turn) {
    state.items.push(body.item)
    turn.setTimer('again', body, { afterMs: 1 })
    turn.setTimer('close', Old.timer.close(), { afterMs: 1 })
    turn.setTimer('wrong', { item: 1 }, { afterMs: 1 }) // error: 'number' is not assignable to type 'string'
  },
  methods: { close, later(_state, item: string, turn: MethodTurn<{ item: string }>) { turn.setTimer('add', { item }, { afterMs: 1 }) } },
})
export const ReceiveLast = defineEntity({
  name,
  initial,
  methods: { add: (state, amount: number, turn) => state.balance + amount + turn.now },
  async receive(state, body: number, turn) {
    state.balance += body
    turn.setTimer('again', body, { afterMs: 1 })
  },
})
`

const migrations = `${start}
import { Fleet, type Migration } from 'mandate/fleet'
interface V0 { cents: number }
interface V1 { euros: number }
interface State { balance: number }
const first = (v0: V0): V1 => ({ euros: v0.cents / 100 })
const up = (v1: V1): State => ({ balance: v1.euros })
const down = (state: State): V1 => ({ euros: state.balance })
const retired = () => { throw new Error() }
const base = { name, initial, methods: {} }
export const Migrated = defineEntity({
  name,
  initial: (name) => ({ balance: name.length }),
  migrations: [retired, first, { up: (v1: V1) => ({ balance: v1.euros, more: 1 }), down }],
  methods: { whole(state, _input, turn) { turn.setTimer('a', Migrated.timer.whole(), { afterMs: 1 }); return state } },
})
typed<Promise<{ balance: number }>>()(Migrated.connect({ client }).get('a').whole(), true)
const apart = [first, { up, down }] as const
const released: Migration[] = [first, up]
defineEntity({ ...base, migrations: apart })
defineEntity({ ...base, migrations: released })
defineEntity({ ...base, migrations: [] })
defineEntity({ ...base, migrations: undefined })
defineEntity({ ...base, migrations: [first, retired, { up }] })
defineEntity({ ...base, migrations: [{ up, down: process.env.DOWN ? down : undefined }] })
defineEntity({ ...base, migrations: [first, (v1) => ({ balance: Number(v1.euros) })] })
defineEntity({ ...base, migrations: [{ up: (v1) => ({ balance: Number(v1.euros) }), down: (state) => ({ euros: state.balance }) }] })
defineEntity({ ...base, migrations: [(v1: any) => v1] })
defineEntity({ ...base, initial: () => ({ tags: ['a'] }), migrations: [(v0: V0) => ({ tags: [String(v0.cents)] })] })
new Fleet({ client, name, durable: { initial, migrations: [(v0) => ({ ...v0 }), { up, down }, { up: (v2) => v2, down: (v3) => v3 }] } })

defineEntity({ ...base, migrations: [(v1: V1) => ({ ballance: v1.euros })] }) // error: balance
defineEntity({ ...base, migrations: [(v1) => ({ ballance: Number(v1.euros) })] }) // error: balance
defineEntity({ ...base, migrations: [{ up: (v1: V1) => ({ ballance: v1.euros }), down }] }) // error: balance
defineEntity({ ...base, migrations: [(v1: V1) => ({ balance: v1.euro })] }) // error: Did you mean 'euros'?
defineEntity({ ...base, migrations: [(v0: V0) => ({ euro: v0.cents }), up] }) // error: 'euros' is missing
defineEntity({ name, initial: (name) => ({ name }), migrations: [up], methods: { a: (state) => state.name } }) // error: 'name' is missing
defineEntity({ ...base, migrations: [first] }) // error: 'balance' is missing
defineEntity({ ...base, migrations: [(v1: V1) => { v1.euros = 1 }] }) // error: void
defineEntity({ ...base, migrations: [async (v1: V1) => up(v1)] }) // error: must be synchronous
defineEntity({ ...base, migrations: [{ up, down: (state: State) => ({ euro: state.balance }) }] }) // error: 'euros' is missing
defineEntity({ ...base, migrations: [{ up, down: async (state: State) => down(state) }] }) // error: Promise
defineEntity({ ...base, migrations: [{ up, down: first }] }) // error: 'cents' is missing
`

const plain = `
import { defineEntity } from 'mandate/entities'
export const Counter = defineEntity({
  name: 'counters',
  initial: () => ({ count: 0 }),
  methods: {
    /** @param {number} by */
    add(state, by, turn) {
      turn.setTimer('reset', Counter.timer.reset(), { afterMs: 1 })
      return (state.count += by)
    },
    reset(_state, _input, turn) { turn.forget() },
  },
  reads: { count: (state) => state.count },
})
/** @param {import('mandate').CoordinationClient} client */
export async function use(client) {
  const counter = Counter.connect({ client }).get('a')
  await counter.add('1') // error: is not assignable to parameter of type 'number
  return (await counter.add(1)) + (await counter.count())
}
`

export const entityPrograms: Readonly<Record<string, string>> = {
  'account.mts': account,
  'audit.mts': audit,
  'calls.mts': calls,
  'mistakes.mts': mistakes,
  'values.mts': values,
  'bodies.mts': bodies,
  'migrations.mts': migrations,
  'plain.mjs': plain,
}

/** TypeScript 5.2 needs a written result type for each method whose result comes from its own definition. */
export const inferredResults: string = `${start}
export const Self = defineEntity({ name, initial, methods: {
  deposit: (state, amount: number) => (state.balance += amount),
  tip: (_state, to: string, turn) => turn.send(Self.message(to).deposit(1)),
  tick: (_state, _input, turn) => turn.setTimer('tick', Self.timer.tick(), { afterMs: 1 }),
  ask: (_state, to: string) => selves.get(to).deposit(1),
} })
const selves = Self.connect({ client })
typed<Promise<void>>()(selves.get('a').tip('b'), true)
typed<Promise<number>>()(selves.get('a').ask('b'), true)
`
