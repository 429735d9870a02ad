/** Holds what callers were told against the records that the methods have committed. */
import type { FleetWorld } from '../world.js'
import { type Call, committedEffects, type Effect } from './history.js'
import { type Step, whyNotLinearizable } from './linearizable.js'

const mayHaveEffect = ({ outcome }: Call): boolean => outcome === 'returned' || outcome === 'unknown'

export function violationsOfCalls(world: FleetWorld): readonly string[] {
  const { calls } = world.calling
  const effects = committedEffects(world)
  return [
    ...repeated(effects),
    ...effects.flatMap((effect) => withoutCause(effect, effects, world)),
    ...calls.flatMap((call) => wronglyAnswered(call, calls, effects)),
    ...world.entities.flatMap((entity) => notLinearizable(entity, calls, effects)),
  ]
}

function callsOf({ order }: Effect, calls: readonly Call[]): readonly Call[] {
  return calls.filter((call) => call.order?.number === order.number)
}

function repeated(effects: readonly Effect[]): readonly string[] {
  return effects
    .map(({ order }) => order.number)
    .filter((number, index, numbers) => numbers.indexOf(number) < index)
    .map((number) => `order ${number} took effect twice`)
}

/** An effect needs a call that has not failed, or a committed turn that sent its message or set its timer. */
function withoutCause(effect: Effect, effects: readonly Effect[], { calling, counts }: FleetWorld): readonly string[] {
  const name = `order ${effect.order.number} took effect`
  const calls = callsOf(effect, calling.calls)
  const outcomes = calls.map(({ outcome }) => outcome)
  if (effect.order.forgets === true) counts.note('effect: turn.forget')
  if (calls.length > 1) counts.note('effect: of two calls with one id')
  if (outcomes.join() === 'unknown') counts.note('effect: of a call in doubt')
  if (calls.length > 0) return calls.some(mayHaveEffect) ? [] : [`${name}, though its callers were told: ${outcomes}`]
  const cause = effects.find(({ order }) => order.next?.order.number === effect.order.number)?.order
  if (cause?.next === undefined) return [`${name}, though no committed turn has asked for it`]
  counts.note(`effect: of a ${cause.next.by}`)
  return cause.next.by === 'timer' && !effect.saw.includes(cause.number) ? [`${name} by a forgotten timer`] : []
}

/** A result is that of the committed run. Once a caller has it, the method does not run for that id again. */
function wronglyAnswered(call: Call, calls: readonly Call[], effects: readonly Effect[]): readonly string[] {
  const { name, order, outcome, saw, began } = call
  if (order === undefined) return []
  if (outcome === 'threw') {
    const first = calls.find((one) => one.order === order && one.outcome === 'returned' && one.ended < began)
    return first === undefined ? [] : [`${name} ran again after ${first.name} had returned`]
  }
  const isCommitted = effects.some((effect) => effect.order.number === order.number && effect.saw.join() === saw)
  return outcome === 'returned' && !isCommitted ? [`${name} returned [${saw}], and no such run is committed`] : []
}

/** A method that threw counts as a read. */
function notLinearizable(entity: string, all: readonly Call[], effects: readonly Effect[]): readonly string[] {
  const calls = all.filter((call) => call.entity === entity)
  const why = whyNotLinearizable({
    turns: effects.filter(({ order }) => order.entity === entity).map((effect) => stepOf(effect, calls)),
    reads: calls.filter(({ kind, outcome }) => outcome === (kind === 'read' ? 'returned' : 'threw')),
    forgets: calls.filter((call) => call.kind === 'forget' && mayHaveEffect(call)),
  })
  return why === undefined ? [] : [`${entity} is not linearizable: ${why}`]
}

function stepOf(effect: Effect, all: readonly Call[]): Step {
  const { order, saw } = effect
  const calls = callsOf(effect, all).filter(mayHaveEffect)
  return {
    name: `order ${order.number}`,
    began: calls[0]?.began ?? -1,
    ended: Math.min(...calls.map(({ ended }) => ended)),
    saw: saw.join(),
    leaves: order.forgets === true ? '' : [...saw, order.number].join(),
  }
}
