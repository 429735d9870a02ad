/** Follows the calls of `lead` and `feed`, because a program that only logs a rejection runs on without that set. */

import { thrownMessage } from '../base/errors.js'
import { takeFirst } from '../base/maps.js'

/** A program may make up names of sets without end. */
const maxProblems = 1_000

export class SetCalls {
  /** How many calls run for each set. A second one is refused, and that does not end the first. */
  readonly #running = new Map<string, number>()
  /** By set, until the next call for it. */
  readonly #problems = new Map<string, string>()
  readonly #onChange: () => void

  /** `onChange` is called when `problem` may have changed. */
  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  get problem(): string | undefined {
    const [oldest] = this.#problems.values()
    return oldest
  }

  async during(method: 'lead' | 'feed', set: string, call: () => Promise<void>): Promise<void> {
    if (this.#problems.delete(set)) this.#onChange()
    this.#running.set(set, (this.#running.get(set) ?? 0) + 1)
    try {
      await call()
    } catch (error) {
      // A name that is no string is refused, and no later call could name that set again.
      if (this.#running.get(set) === 1 && typeof set === 'string') {
        const problem = `${method}() has rejected for '${set}', so this process runs none of its shards; fix the cause, and call ${method}() again or restart the process. The cause: ${thrownMessage(error)}`
        this.#problems.set(set, problem)
        if (this.#problems.size > maxProblems) takeFirst(this.#problems)
        this.#onChange()
      }
      throw error
    } finally {
      const others = (this.#running.get(set) ?? 1) - 1
      if (others === 0) this.#running.delete(set)
      else this.#running.set(set, others)
    }
  }

  /** A program that leaves its fleet wants no set any more. */
  forget(): void {
    this.#problems.clear()
    this.#onChange()
  }
}
