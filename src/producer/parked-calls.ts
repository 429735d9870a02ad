/**
 * Calls of `send` that wait outside the lane for a topic, and the later calls that must not overtake them: those that
 * write to the same topic, commit the same offset of a group, or both store a note.
 */
import { isCoordinationError } from '../base/errors.js'
import type { Job } from './lane.js'
import { type PreparedCall, rejectCall, type WaitingCall } from './send-call.js'
import type { Parking } from './share-transaction.js'

export class ParkedCalls implements Parking {
  /** All parked calls were made before any call that waits in the lane, but a call that runs again after a refusal may be older. */
  readonly #calls: WaitingCall[] = []
  /** By target: the number of the oldest call. */
  readonly #targets = new Map<string, number>()

  get isEmpty(): boolean {
    return this.#calls.length === 0
  }

  /** Whether a call has to stay behind an older one that is parked. */
  blocks(prepared: PreparedCall, number: number = Number.POSITIVE_INFINITY): boolean {
    return (
      this.#calls.length > 0 && targetsOf(prepared).some((target) => (this.#targets.get(target) ?? number) < number)
    )
  }

  takes(call: WaitingCall): boolean {
    if (rejectIfFailed(call)) return true
    if (call.wait?.isOver !== false && !this.blocks(call.prepared, call.number)) return false
    this.park(call)
    return true
  }

  /** The call's wait may be over already: its release is a later job than the one that parks it. */
  park(call: WaitingCall): void {
    this.#calls.push(call)
    for (const target of targetsOf(call.prepared)) {
      this.#targets.set(target, Math.min(call.number, this.#targets.get(target) ?? call.number))
    }
  }

  /** A job that runs all calls that are parked when its turn comes. Those that still have to wait are parked again. */
  release(group: Job & { add(call: WaitingCall): void }): Job {
    let isFilled = false
    const fill = (): void => {
      if (isFilled) return
      isFilled = true
      this.#targets.clear()
      const calls = this.#calls.splice(0).sort((one, other) => one.number - other.number)
      for (const call of calls) if (!rejectIfFailed(call)) group.add(call)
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
