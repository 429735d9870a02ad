/** Runs the methods that messages and timers name. */

import { retriableError } from '../../base/errors.js'
import { type DurableOptions, definitions, type EntityTurn, type FailedMessage } from '../../fleet/durable/options.js'
import { instructionIn } from '../../format/fleet/method-body.js'
import type { Behaviour, Method } from '../behaviour.js'
import { eraseIfUnused } from './forgetting.js'
import { MethodRun, type RunHost } from './method-run.js'

/** The option `durable` for the fleet of a definition. */
export function durableOf(host: RunHost): DurableOptions<unknown> {
  const { durable: given, giveUp, receive } = host.behaviour
  const durable: DurableOptions<unknown> = {
    ...given,
    receive: (state: unknown, body: unknown, turn: EntityTurn) => deliver(host, state, body, turn),
    retry: given.retry && {
      ...given.retry,
      giveUp:
        giveUp &&
        ((state: unknown, { body, ...failure }: FailedMessage, turn: EntityTurn) =>
          deliver(host, state, body, turn, { giveUp, failure })),
    },
  }
  const handlerOf = (body: unknown): Method | undefined => {
    const instruction = instructionIn(body)
    return instruction?.kind === 'method'
      ? host.behaviour.methods.get(instruction.method)
      : instruction
        ? undefined
        : receive
  }
  definitions.set(durable, { hasReceive: receive !== undefined, handlerOf, methods: host.behaviour.methods })
  return durable
}

interface LastResort {
  readonly giveUp: Method
  readonly failure: Omit<FailedMessage, 'body'>
}

/** With `last`, the message is given up in place of being received. */
function deliver(host: RunHost, state: unknown, body: unknown, turn: EntityTurn, last?: LastResort): unknown {
  const { behaviour } = host
  const instruction = instructionIn(body)
  if (instruction?.kind === 'erase') return eraseIfUnused(turn, instruction.digest)
  if (instruction?.kind === 'unknown')
    throw notDeployedError(behaviour, 'code for this message, which a newer version of mandate may have written')
  const handler = instruction ? behaviour.methods.get(instruction.method) : behaviour.receive
  if (handler === undefined) {
    const missing = instruction
      ? `method ${JSON.stringify(instruction.method)}`
      : '`receive` for a body that names no method'
    throw notDeployedError(behaviour, missing)
  }
  if (last === undefined) return new MethodRun(host, turn).run(handler, state, instruction ? instruction.input : body)
  const message = instruction ? { method: instruction.method, input: instruction.input } : { body }
  return new MethodRun(host, turn).run(last.giveUp, state, { ...message, ...last.failure })
}

/**
 * The sender may be ahead in a deploy. A retriable error does not count against the message, so nothing gives it up.
 */
function notDeployedError({ fleet }: Behaviour, missing: string): Error {
  return retriableError(`This process's definition of '${fleet}' has no ${missing}; deploy code that has it`)
}
