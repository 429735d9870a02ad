/** The replicas of a program, with the supervisor that starts them again and deploys them. */
import type { Build } from './builds.js'
import type { Draw } from './draw.js'
import type { Outside } from './outside.js'
import { optionsOf, programs } from './programs.js'
import type { Pod, World } from './world.js'

const restartMs = 5_000
const readyMs = 2_000

export class Service {
  /** How often the program's main call has ended, and with it the process. */
  errors = 0
  /** The replicas that should run, the oldest first, each with its shutdown. */
  readonly #replicas = new Map<Pod, (() => Promise<unknown>) | undefined>()
  readonly #world: World
  readonly #context: { readonly draw: Draw; readonly build: Build; readonly outside: Outside }

  constructor(world: World, context: { readonly draw: Draw; readonly build: Build; readonly outside: Outside }) {
    this.#world = world
    this.#context = context
  }

  get replicas(): readonly Pod[] {
    return [...this.#replicas.keys()]
  }

  /** One after the other, so that the replicas have an age. */
  async startAll(): Promise<void> {
    for (let count = 0; count < this.#context.draw.replicas; count++) {
      this.#start()
      await this.#world.sleep(1_000)
    }
  }

  /** Ends the process, and starts another in its place. */
  crash(pod: Pod): void {
    if (!this.#replicas.delete(pod)) return
    this.#world.kill(pod)
    this.#world.clock.setTimer(restartMs, () => this.#start())
  }

  /** Starts a new replica before it stops each old one. */
  async deploy(isOldestFirst: boolean): Promise<void> {
    for (const old of isOldestFirst ? this.replicas : this.replicas.toReversed()) {
      const shutDown = this.#replicas.get(old)
      if (!this.#replicas.delete(old)) continue
      this.#start()
      await this.#world.sleep(readyMs)
      // A frozen process handles no signal.
      await Promise.race([shutDown?.(), this.#world.sleep(30_000)])
      this.#world.kill(old)
      await this.#world.sleep(1_000 * this.#context.draw.paceS)
    }
  }

  #start(): void {
    const { draw, build } = this.#context
    const pod = this.#world.startPod(optionsOf(draw, 'leaseMs'))
    const isGraceful = draw.shutdown === 'graceful'
    this.#replicas.set(
      pod,
      isGraceful ? build.mandate.gracefulShutdown({ client: pod.client, signals: [] }) : undefined,
    )
    const ended = (outcome: unknown): void => {
      if (!this.#replicas.has(pod)) return
      this.errors += 1
      this.#world.tell(`${pod.process.name}: the program has ended with ${outcome}`)
      this.crash(pod)
    }
    programs[draw.feature]({ ...this.#context, pod }).then(ended, ended)
  }
}
