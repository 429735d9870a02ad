/** The entity of the world `calls`. Its state lists the orders that it has applied since it was last forgotten. */
import { sleep } from '../../../../../src/base/runtime.js'
import { defineEntity, type EntityDefinition, type MethodTurn } from '../../../../../src/entities/index.js'
import type { SimulatedProcess } from '../../../../support/simulated-process.js'
import type { Applied } from '../codecs.js'
import { effectsTopic, fleetName } from '../names.js'
import type { FleetWorld } from '../world.js'
import type { Effect, Order } from './history.js'

/** The method and the read both return the state that they saw. */
export type Tenant = EntityDefinition<
  Applied,
  Record<'take' | 'takeNew', (state: Applied, order: Order, turn: MethodTurn) => string | Promise<string>>,
  { list(state: Readonly<Applied>): string }
>

/** The code of the method's error, whose message is the state that it saw. It has brackets, because the library replaces an empty message. */
export const flakyCode = 'FLAKY'
export const methodTimeoutMs = 2_000

export function defineTenant(world: FleetWorld, process: SimulatedProcess, isOld = false): Tenant {
  function apply(state: Applied, order: Order, turn: MethodTurn): string {
    const { number, next } = order
    const saw = [...state.calls]
    state.calls.push(number)
    turn.send({ topic: effectsTopic, messages: [{ value: JSON.stringify({ order, saw } satisfies Effect) }] })
    if (next !== undefined) {
      const { by, afterMs, order: later } = next
      if (by === 'message') turn.send(tenant.message(later.entity, { afterMs }).take(later))
      else turn.setTimer(`order ${later.number}`, tenant.timer.take(later), { afterMs })
    }
    if (order.forgets === true) turn.forget()
    const throws = order.isFlaky === true && !world.isWhole && process.random() < 0.5
    world.tell(`${process.name} ${throws ? 'throws on' : 'runs'} order ${number} of ${turn.name} after [${saw}]`)
    if (throws) throw Object.assign(new Error(`[${saw}]`), { code: flakyCode })
    return saw.join().padEnd(order.isLarge === true ? 20_000 : 0)
  }
  async function applyLater(state: Applied, order: Order, turn: MethodTurn): Promise<string> {
    const { inner, pauseMs } = order
    if (inner !== undefined) await world.calling.callWithin(turn.of(tenant), inner)
    if (pauseMs !== undefined) await sleep(process, pauseMs)
    return apply(state, order, turn)
  }
  function take(state: Applied, order: Order, turn: MethodTurn): string | Promise<string> {
    world.calling.trackBegun(order, process)
    return (order.pauseMs ?? order.inner) === undefined ? apply(state, order, turn) : applyLater(state, order, turn)
  }
  const methods = { take, takeNew: take }
  if (isOld) Reflect.deleteProperty(methods, 'takeNew')

  const tenant: Tenant = defineEntity({
    name: fleetName,
    initial: (): Applied => ({ calls: [] }),
    idMs: world.setting.idMs,
    cacheBytes: world.setting.cacheBytes,
    timeoutMs: methodTimeoutMs,
    methods,
    reads: { list: (state: Readonly<Applied>) => state.calls.join() },
  })
  return tenant
}
