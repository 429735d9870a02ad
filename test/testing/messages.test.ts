/** Messages and timers as the test of a service has them: by public imports, without a port and without real time. */
import { describe, expect, onTestFinished, test } from 'vitest'
import { type EntityTurn, Fleet } from '../../src/fleet/index.js'
import { CoordinationClient } from '../../src/index.js'
import { fakeEntity, fakeLeadership, ManualClock, MemoryCluster } from '../../src/testing/index.js'

type Seat = { isHeld: boolean }
type Command = { kind: 'hold'; forMs: number } | { kind: 'expire' }

const [minute, day] = [60_000, 86_400_000]
const initial = (): Seat => ({ isHeld: false })

function receive(
  seats: Pick<Fleet<undefined, never, Command>, 'message'>,
  seat: Seat,
  body: Command,
  turn: EntityTurn,
): void {
  seat.isHeld = body.kind === 'hold'
  if (body.kind === 'hold') turn.send(seats.message(turn.name, { kind: 'expire' }, { afterMs: body.forMs }))
}

describe('on a cluster in memory', () => {
  async function member(clock: ManualClock, cluster: MemoryCluster) {
    const client = new CoordinationClient({ kafka: cluster, runtime: clock })
    onTestFinished(() => clock.settle(client.close()))
    const seats = new Fleet({
      client,
      name: 'seats',
      placement: 'partition',
      durable: {
        initial,
        receive(seat, body: Command, turn) {
          receive(seats, seat, body, turn)
        },
      },
    })
    await clock.settle(seats.join())
    const withSeat = async <T>(change: (seat: Seat, turn: EntityTurn) => T): Promise<T> => {
      await using seat = await seats.open('12A')
      return await seat.update(change)
    }
    return {
      close: () => clock.settle(client.close()),
      hold: (forMs: number) =>
        clock.settle(withSeat((_, turn) => turn.send(seats.message('12A', { kind: 'hold', forMs })))),
      async isHeldAfter(ms: number): Promise<boolean> {
        await clock.advance(ms)
        return await clock.settle(withSeat((seat) => seat.isHeld))
      },
    }
  }

  test('the clock moves past a timer of ten minutes', async () => {
    const clock = new ManualClock()
    const cluster = new MemoryCluster({ runtime: clock })
    const seats = await member(clock, cluster)
    await seats.hold(10 * minute)
    expect(await seats.isHeldAfter(10 * minute - 10)).toBe(true)
    expect(await seats.isHeldAfter(20)).toBe(false)
    expect(cluster.committed('__coordination_fleet-seats').flatMap(({ message }) => message ?? [])).toEqual([
      { entity: '12A', body: { kind: 'hold', forMs: 10 * minute }, afterMs: 0 },
      { entity: '12A', body: { kind: 'expire' }, afterMs: 10 * minute },
    ])
  })

  test('a day passes at once while no client is open, and the next member has the timer', async () => {
    const clock = new ManualClock()
    const cluster = new MemoryCluster({ runtime: clock })
    const before = await member(clock, cluster)
    await before.hold(day)
    expect(await before.isHeldAfter(1_000)).toBe(true)
    await before.close()
    await clock.advance(minute)
    expect(clock.pendingTimers).toBe(0)
    await clock.advance(day - 2 * minute)
    const after = await member(clock, cluster)
    expect(await after.isHeldAfter(50_000)).toBe(true)
    expect(await after.isHeldAfter(10_000)).toBe(false)
  })
})

describe.each(['__coordination_state', 'billing'])('a fake, with a fleet beside the topic %s', (topic) => {
  const client = new CoordinationClient({ kafka: new MemoryCluster(), topic })
  const seats = new Fleet<undefined, never, Command>({ client, name: 'seats' })
  const expire = (entity: string, afterMs = 0) => seats.message(entity, { kind: 'expire' }, { afterMs })
  const sent = (entity: string, afterMs = 0) => ({ entity, body: { kind: 'expire' }, afterMs })

  test('leadership shows the messages of its sends, in order', async () => {
    const leadership = fakeLeadership({ role: 'box-office', partitions: 8 })
    await leadership.send([expire('a', 5), expire('b'), expire('c'), expire('a')])
    await leadership.send({ topic: 'log', messages: [{ key: '/m/0/a/b', value: 'no message' }] })
    await leadership.send(expire('d', day))
    const messages = leadership.committed.map(({ message }) => message)
    expect(messages).toEqual([sent('a', 5), sent('b'), sent('c'), sent('a'), undefined, sent('d', day)])
    expect(leadership.committed[4]).not.toHaveProperty('message')
  })

  test('leadership shows those of a transaction only if it is committed', async () => {
    const leadership = fakeLeadership({ role: 'box-office' })
    const undone = leadership.transact(async (transaction) => {
      await transaction.send(expire('undone'))
      throw new Error('No')
    })
    await expect(undone).rejects.toThrow('No')
    await leadership.transact((transaction) => transaction.send(expire('done')))
    leadership.lose()
    await expect(leadership.send(expire('late'))).rejects.toMatchObject({ code: 'FENCED' })
    expect(leadership.committed.map(({ message }) => message)).toEqual([sent('done')])
  })

  test('entity runs `receive` within an update, and shows the timer that it sends to itself', async () => {
    const seat = fakeEntity({ name: '12A', fleet: 'seats', durable: { initial } })
    await seat.update((state, turn) => receive(seats, state, { kind: 'hold', forMs: minute }, turn))
    expect(seat.committed.map(({ message }) => message)).toEqual([sent('12A', minute)])
    expect(await seat.update((state) => state.isHeld)).toBe(true)
  })

  test('entity without state sends too', async () => {
    const tenant = fakeEntity({ name: 'acme' })
    await tenant.send(expire('12A'))
    expect(tenant.committed.map(({ message }) => message)).toEqual([sent('12A')])
  })
})
