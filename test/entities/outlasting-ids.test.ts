/** An order's charge has committed, and an outage that outlasts `idMs` cuts the order off. */
import { expect, test } from 'vitest'
import { internalsOf } from '../../src/client/internals.js'
import type { MethodTurn } from '../../src/entities/types.js'
import { sendCommand } from '../../src/fleet/operate/command.js'
import { utf8 } from '../../src/format/bytes.js'
import type { EntityName } from '../../src/format/fleet/names.js'
import { gracefulShutdown } from '../../src/index.js'
import { warningsTo } from '../support/logger.js'
import { clock, cluster, pause, until } from '../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../support/memory-processes.js'
import { Account, type Accounts, defineAccount, leaseMs, network, script, stateTopic, useAccounts } from './accounts.js'

useProcesses()
useAccounts()

const idMs = 4 * leaseMs
const outageMs = 1.5 * idMs
const [Orders, Bank] = [defineAccount({ partitions: 1, idMs }), defineAccount({ name: 'bank', partitions: 1, idMs })]

type Charge = (turn: MethodTurn) => Promise<unknown>

const charges: [string, Charge][] = [
  ['a derived id', (turn) => turn.of(Bank).get('ann').deposit(10)],
  ['an own id', (turn) => turn.of(Bank).get('ann').deposit(10, { id: 'order-1' })],
]

async function shop(charge: Charge, Shop = Orders, Card = Bank) {
  const [log, state] = [[] as string[], { started: 0, charged: 0, done: 0, isCheckDown: false }]
  const start = async (definitions = [Shop, Card]) => {
    const member = startProcess(`p${state.started++}`, { leaseMs, logger: warningsTo(log) })
    network.attach(member.client)
    const served: Accounts[] = []
    for (const one of definitions) served.push(await clock.settle(one.serve({ client: member.client })))
    return { ...member, served }
  }
  const caller = startProcess('caller', { leaseMs })
  network.attach(caller.client)
  const ann = Card.connect({ client: caller.client }).get('ann')
  const checkout = script(async (_, turn) => {
    if (state.isCheckDown) throw new Error('The fraud check is down')
    await charge(turn)
    state.charged += 1
    await pause(200)
    state.done += 1
  })
  const run = (method: number) => Shop.connect({ client: caller.client }).get('order').run(method)
  return {
    state,
    start,
    ann,
    /** Returns when the message has heard of its charge. */
    async order(isTimer = false) {
      const before = state.charged
      const send = (turn: MethodTurn) =>
        isTimer
          ? turn.setTimer('pay', Account.timer.run(checkout), { afterMs: 100 })
          : turn.send(Account.message('order').run(checkout))
      void run(script((_, turn) => void send(turn))).catch(() => undefined)
      await until(() => state.charged > before, 3 * leaseMs)
    },
    /** Other calls, whose ids fill id records and whose writes delete expired ones. */
    traffic: (count = 40) => clock.settle(Promise.all(Array.from({ length: count }, () => ann.echo('x'.repeat(20))))),
    async result(afterMs = 2 * leaseMs) {
      await clock.advance(afterMs)
      const isWarned = log.some((line) => line.includes('may have taken effect twice'))
      return { paid: await clock.settle(ann.balance()), isDone: state.done > 0, isWarned }
    },
  }
}

const once = { paid: 10, isDone: true, isWarned: false }

test.each(charges)('%s outlasts an outage of Kafka, in a process that lives', async (_, charge) => {
  const world = await shop(charge)
  const member = await world.start()
  await world.order()
  member.link.cut()
  await clock.advance(outageMs)
  member.link.heal()
  expect(await world.result(3 * leaseMs)).toEqual(once)
})

test.each(charges)('%s outlasts an outage of Kafka that hides its commit', async (_, charge) => {
  const world = await shop((turn) => {
    if (!hit) hit = cluster.rule({ api: 'EndTxn' }, { do: 'dropAnswer' }).hit()
    world.state.charged += 1
    return charge(turn)
  })
  let hit: Promise<unknown> | undefined
  const member = await world.start()
  await world.order(true)
  await clock.settle(Promise.resolve(hit))
  await clock.advance(1)
  member.link.cut()
  await clock.advance(outageMs)
  expect(world.state.done).toBe(0)
  member.link.heal()
  expect(await world.result(3 * leaseMs)).toEqual(once)
})

test.each(charges)(
  '%s outlasts a time without owners, other calls, the sweep and a further move',
  async (_, charge) => {
    const world = await shop(charge)
    const first = await world.start()
    await world.traffic()
    await world.order()
    await world.traffic()
    killProcess(first)
    await clock.advance(10 * idMs)
    const second = await world.start([Bank])
    await clock.advance(idMs / 4)
    await world.traffic()
    await clock.settle(second.client.close())
    await world.start([Bank])
    await world.traffic()
    await clock.advance(idMs / 4)
    await world.start([Orders])
    expect(await world.result()).toEqual(once)
  },
)

test('the own ids of equal calls outlast an outage after which the calls come in another order', async () => {
  const items = ['hat', 'scarf']
  const world = await shop((turn) => Promise.all(items.map((id) => turn.of(Bank).get('ann').deposit(5, { id }))))
  const first = await world.start()
  await world.order()
  killProcess(first)
  items.reverse()
  await clock.advance(outageMs)
  await world.start([Bank])
  await world.start([Orders])
  expect(await world.result()).toEqual(once)
})

test.each([
  ['postpones', (turn: MethodTurn) => turn.postpone({ afterMs: 500 })],
  [
    'fails after an unchanged call',
    async (turn: MethodTurn) => {
      await turn.of(Bank).get('gate').echo('closed')
      throw new Error('The gate is closed')
    },
  ],
])('an own id outlasts an outage after which its message first %s', async (_, detour) => {
  let detours = 0
  const world = await shop(async (turn) =>
    detours-- > 0 ? detour(turn) : turn.of(Bank).get('ann').deposit(10, { id: 'order-1' }),
  )
  const first = await world.start()
  await world.order()
  killProcess(first)
  detours = 2
  await clock.advance(outageMs)
  await world.start([Bank])
  await world.traffic()
  await world.start([Orders])
  expect(await world.result()).toEqual(once)
  expect(detours).toBe(-1)
})

test('a poll with an own id gets a new answer if it waits for longer than idMs', async () => {
  const answers: unknown[] = []
  const balance = script((account) => account.balance)
  const world = await shop(async (turn) => {
    answers.push(await turn.of(Bank).get('ann').run(balance, { id: 'poll' }))
    if (answers.length === 1) turn.postpone({ afterMs: outageMs })
  })
  await world.start()
  await world.order()
  await clock.settle(world.ann.deposit(10))
  await world.result(outageMs + leaseMs)
  expect(answers).toEqual([0, 10])
})

/** An order whose attempts each take one of `steps`. Resolves when its own id has expired. */
async function undoneOrder(steps: string[], afterMs: number) {
  const world = await shop(async (turn) => {
    const [step, ann] = [steps.shift(), turn.of(Bank).get('ann')]
    if (step === 'postpone') return turn.postpone({ afterMs })
    await ann.deposit(10, { id: 'order-1' })
    if (step !== 'undo') return
    await ann.withdraw(10)
    world.state.charged += 1
    throw new Error('The carrier is down')
  })
  await world.start([Bank])
  const orders = await world.start([Orders])
  await world.order()
  await clock.advance(outageMs)
  return { world, orders }
}

test('an expired own id takes effect after an operator has said repeat, also behind a postponement', async () => {
  const steps = ['undo', 'postpone']
  const { world, orders } = await undoneOrder(steps, 2 * leaseMs)
  expect(steps).toEqual(['postpone'])
  const place = { topic: stateTopic, partition: 0, entity: 'order' as EntityName }
  await clock.settle(sendCommand(internalsOf(orders.client), place, { kind: 'retry', innerCalls: 'repeat' }, {}))
  await until(() => steps.length === 0, leaseMs)
  await clock.advance(1_000)
  killProcess(orders)
  await world.start([Orders])
  expect((await world.result(4 * leaseMs)).paid).toBe(10)
})

test.each([
  ['at once', ['undo']],
  ['behind a postponement', ['undo', 'postpone']],
])('an expired own id takes effect after an owner of 2.0 has stored a repeat, %s', async (_, steps) => {
  const { world, orders } = await undoneOrder(steps, 500)
  await clock.settle(gracefulShutdown({ client: orders.client, signals: [] })())
  const key = cluster.committed(stateTopic).find((one) => String(one.key).startsWith('/a/'))?.key ?? null
  const released = '{"version":0,"failures":1,"caused":1,"deaths":0,"unfinished":0,"postponed":{"count":1},"cutOff":1}'
  cluster.append(stateTopic, 0, { records: [{ key, value: utf8(released), headers: [], timestamp: 0n }] })
  await world.start([Orders])
  expect(await world.result()).toMatchObject({ paid: 10, isDone: true })
  expect(steps).toEqual([])
})

test('an id outlasts two outages with a call between them', async () => {
  const world = await shop((turn) => turn.of(Bank).get('ann').deposit(10))
  const first = await world.start()
  await world.order()
  killProcess(first)
  await clock.advance(outageMs)
  const second = await world.start([Bank])
  await world.traffic()
  killProcess(second)
  await clock.advance(outageMs)
  await world.start([Bank])
  await world.traffic()
  await world.start([Orders])
  expect(await world.result()).toEqual(once)
})

test('a forgotten entity is erased only after the repeat has had its time', async () => {
  const world = await shop((turn) => turn.of(Bank).get('ann').deposit(10))
  const first = await world.start()
  await world.order()
  await clock.settle(world.ann.run(script((_, turn) => turn.forget())))
  killProcess(first)
  await clock.advance(outageMs)
  await world.start([Bank])
  await clock.advance(leaseMs)
  await world.start([Orders])
  expect(await world.result()).toEqual({ ...once, paid: 0 })
  await clock.advance(2 * idMs)
  expect(cluster.committed('__coordination_fleet-bank').findLast(({ key }) => `${key}` === 'ann')?.value).toBeNull()
})

test.each([
  ['a message', false, 'order-1'],
  ['a timer', true, 'order-1'],
  ['a message with an id like a derived one', false, `${'a'.repeat(22)}.0`],
])('after an outage, an own id does not stop %s that did not use it first', async (_, isTimer, id) => {
  const world = await shop((turn) => turn.of(Bank).get('ann').deposit(10, { id }))
  const first = await world.start()
  await world.order(isTimer)
  await clock.advance(1_000)
  killProcess(first)
  await clock.advance(outageMs)
  await world.start()
  await world.order(isTimer)
  expect((await world.result(1_000)).paid).toBe(20)
  await clock.advance(outageMs)
  expect(await clock.settle(world.ann.deposit(10, { id }))).toBe(30)
})

test.each([
  ['a message', false],
  ['a timer', true],
])('%s whose earlier step fails until a busy entity has dropped its id warns', async (_, isTimer) => {
  const world = await shop((turn) => turn.of(Bank).get('ann').deposit(10))
  const first = await world.start()
  await world.order(isTimer)
  killProcess(first)
  world.state.isCheckDown = true
  await world.start()
  await clock.advance(2 * idMs)
  await world.traffic()
  world.state.isCheckDown = false
  expect(await world.result(35_000)).toEqual({ paid: 20, isDone: true, isWarned: true })
})

test.each([
  ['a message', false, undefined, outageMs],
  ['a timer with an own id', true, 'order-1', outageMs],
  ['a message that is back within idMs', false, undefined, 0],
])('a shutdown cuts off the call of %s, and only a second charge warns', async (_, isTimer, id, downMs) => {
  const slowly = script(async (account) => {
    await pause(1_200)
    account.balance += 10
  })
  const world = await shop((turn) => {
    world.state.charged += 1
    return turn.of(Bank).get('ann').run(slowly, { id })
  })
  await world.start([Bank])
  const orders = await world.start([Orders])
  await world.order(isTimer)
  await clock.settle(gracefulShutdown({ client: orders.client, signals: [] })())
  await clock.advance(downMs)
  await world.traffic()
  await world.start([Orders])
  expect(await world.result()).toEqual(downMs === 0 ? once : { paid: 20, isDone: true, isWarned: true })
})

test('an idle entity still knows the call when only its caller was down', async () => {
  const world = await shop((turn) => turn.of(Bank).get('ann').deposit(10))
  await world.start([Bank])
  const orders = await world.start([Orders])
  await world.order()
  killProcess(orders)
  await clock.advance(3 * idMs)
  await world.start([Orders])
  expect(await world.result()).toEqual(once)
})
