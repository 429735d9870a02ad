/** The rule that judges the option `concurrency`: no message begins while that many others run in its process. */
import type { Runtime } from '../../../../src/base/runtime.js'
import { UpdateTurn } from '../../../../src/fleet/durable/turns/turn.js'
import type { EntityTurn } from '../../../../src/fleet/index.js'
import { searchOf } from '../../../../src/fleet/messages/search.js'
import type { FleetWorld } from './world.js'

/** Wraps the functions of one process. Calls, a lone suspect and a run whose signal has aborted are exempt. */
export function boundJudge(
  { setting: { concurrency }, history, counts }: FleetWorld,
  process: Runtime,
): (turn: EntityTurn, run: () => void | Promise<void>) => void | Promise<void> {
  const running = new Set<EntityTurn>()
  return (turn, run) => {
    if (concurrency === undefined || UpdateTurn.updateOf(turn).messageId === undefined) return run()
    const others = [...running].filter(({ signal }) => !signal.aborted).map(({ name }) => name)
    if (others.length >= concurrency && !searchOf(process).stopsOthers)
      history.violations.push(`a message to ${turn.name} began beside ${others}, with a concurrency of ${concurrency}`)
    const result = run()
    if (result === undefined) return
    if (others.length + 1 === concurrency) counts.note('concurrency: reached')
    running.add(turn)
    return result.finally(() => running.delete(turn))
  }
}
