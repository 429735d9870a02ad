/** The ways in which a user's function takes more than its share: of time, of the event loop, or of the member's life. */
import { sleep } from '../../../../src/base/runtime.js'
import { aborted } from '../../../support/aborted.js'
import { endProcess } from './exits.js'
import type { FleetLife } from './life.js'
import type { FleetWorld } from './world.js'

/**
 * - `hangs` never settles, and ignores its signal.
 * - `obeys` waits until its signal aborts.
 * - `overruns` ignores its signal, and goes on after it was given up.
 * - `computes` blocks the event loop after an `await`.
 * - `kills` ends its process, which is then started again.
 */
export type Vice = 'hangs' | 'obeys' | 'overruns' | 'computes' | 'kills' | 'throws'

/** `durable.timeoutMs` in a world with vices. No other function takes as long. */
export const hostileTimeoutMs = 5_000
export const computeMs = 40

const never = (): Promise<never> => new Promise(() => undefined)
/** Computing is the commonest, because it stops its entity for the shortest time. */
const byChance: readonly Vice[] = [
  'hangs',
  'obeys',
  'overruns',
  'kills',
  'computes',
  'computes',
  'computes',
  'computes',
]

export class Vices {
  readonly #world: FleetWorld
  readonly #life: FleetLife

  constructor(world: FleetWorld, life: FleetLife) {
    this.#world = world
    this.#life = life
  }

  /** It draws nothing unless the world is hostile, so the other seeds keep their stories. */
  draw(chance: number): Vice | undefined {
    const { setting, isWhole } = this.#world
    const { process } = this.#life
    if (setting.siege === undefined || isWhole || process.random() >= chance) return undefined
    return byChance[Math.floor(process.random() * byChance.length)]
  }

  /** Resolves if the function is to go on with its work. */
  async indulge(subject: 'receive' | 'update' | 'hook', vice: Vice, signal: AbortSignal): Promise<void> {
    const { process, name } = this.#life
    this.#world.counts.note(`vice: ${subject} ${vice}`)
    this.#world.tell(`${name}: ${subject} ${vice}`)
    switch (vice) {
      case 'hangs':
        return await never()
      case 'obeys':
        await aborted(signal)
        throw signal.reason
      case 'overruns':
        return await sleep(process, hostileTimeoutMs + 1 + process.random() * 500)
      case 'computes':
        await Promise.resolve()
        return process.compute(this.#world.isWhole ? computeMs : process.random() ** 4 * 4_000)
      case 'kills':
        this.#kill()
        return await never()
      case 'throws':
        throw new Error(`${subject} fails`)
    }
  }

  #kill(): void {
    const world = this.#world
    const { process, network, client, isRetired } = this.#life
    if (process.isDead) return
    endProcess(world, this.#life)
    // The promises that are ready still run, and must reach no broker.
    network.carriesOnlyNotices = true
    if (!isRetired) world.clock.setTimer(world.random() * 300, () => world.bear(client.memberId))
  }
}
