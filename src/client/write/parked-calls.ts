/**
 * Calls of `send` that wait outside the lane for a topic, and the later calls that must not overtake them: those that
 * write to the same topic, commit the same offset of a group, or both store a note.
 */
import { isCoordinationError } from '../../base/errors.js'
import type { Job } from './lane.js'
import { type PreparedCall, rejectCall, type WaitingCall } from './send-call.js'
import type { Parking } from './share-transaction.js'

export class ParkedCalls implements Parking {
  /** In call order. All of them were made before any call that waits in the lane. */
  readonly #calls: WaitingCall[] = []
  readonly #targets = new Set<string>()

  get isEmpty(): boolean {
    return this.#calls.length === 0
  }

  /** Whether a call has to stay behind one that is parked. */
  blocks(prepared: PreparedCall): boolean {
    return this.#calls.length > 0 && targetsOf(prepared).some((target) => this.#targets.has(target))
  }

  takes(call: WaitingCall): boolean {
    if (rejectIfFailed(call)) return true
    if (call.wait?.isOver !== false && !this.blocks(call.prepared)) return false
    this.park(call)
    return true
  }

  /** The call's wait may be over already: its release is a later job than the one that parks it. */
  park(call: WaitingCall): void {
    this.#calls.push(call)
    for (const target of targetsOf(call.prepared)) this.#targets.add(target)
  }

  /** A job that runs all calls that are parked when its turn comes. Those that still have to wait are parked again. */
  release(group: Job & { add(call: WaitingCall): void }): Job {
    let isFilled = false
    const fill = (): void => {
      if (isFilled) return
      isFilled = true
      this.#targets.clear()
      for (const call of this.#calls.splice(0)) if (!rejectIfFailed(call)) group.add(call)
    }
    return {
      get isDone() {
        return group.isDone !== false
      },
      run() {
        fill()
        return group.run()
      },
      refuse(error) {
        fill()
        group.refuse(error)
      },
    }
  }
}

function rejectIfFailed(call: WaitingCall): boolean {
  const { wait, refused } = call
  if (wait?.failure === undefined) return false
  const { error } = wait.failure
  rejectCall(call, refused !== undefined && isCoordinationError(error, 'REFUSED') ? refused.error : error)
  return true
}

/** No name of a topic has a blank, so the three kinds of targets cannot be confused. */
function targetsOf({ sends, offsets, hasNote }: PreparedCall): readonly string[] {
  const targets = sends.map(({ topic }) => topic)
  if (hasNote) targets.push(' note')
  for (const { topic, partitions } of offsets?.topics ?? []) {
    for (const { partition } of partitions) targets.push(`${topic} ${partition} ${offsets?.consumerGroupId}`)
  }
  return targets
}
