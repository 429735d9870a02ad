// The ids of the latest commands. The topic of commands holds them already, so they need no storage of their own.
import type { Leadership, ReadMessage } from 'mandate'
import { commandsTopic } from './command.js'

/** A retry within this time after the first request is recognised. */
export const rememberMs: number = 10 * 60 * 1_000
/** Above 330 commands a second, this limit shortens that time. */
const maxIds = 200_000

export class RecentIds {
  /** The time of each device and id, oldest first. */
  readonly #times = new Map<string, number>()

  /** Reads what earlier leaders have committed shortly before `time`, and since. */
  static async load(leadership: Leadership, time: number, step: () => void): Promise<RecentIds> {
    const recent = new RecentIds()
    for await (const { messages } of leadership.read(commandsTopic, { from: time - rememberMs, until: 'end' })) {
      for (const message of messages) recent.add(message)
      recent.expire(time)
      step()
    }
    return recent
  }

  /** Returns false if the device has had a command with this id. */
  add({ key, headers, timestamp }: ReadMessage): boolean {
    const name = `${key} ${headers.id}`
    if (this.#times.has(name)) return false
    this.#times.set(name, Number(timestamp))
    return true
  }

  expire(time: number): void {
    for (const [name, addedAt] of this.#times) {
      if (addedAt >= time - rememberMs && this.#times.size <= maxIds) break
      this.#times.delete(name)
    }
  }
}
