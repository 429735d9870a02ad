/** What a leader's function or a job does in a story of hangs: slow but sound work, and then perhaps a hang. */
import { sleep } from '../../../../src/base/runtime.js'
import type { Leadership } from '../../../../src/index.js'
import { code } from '../../../../src/testing/memory/codes.js'
import { role } from '../jobs/plan.js'
import type { MemberLife } from '../member-life.js'
import { guardedTopic } from '../names.js'
import { type Act, type Call, isTimeout } from './history.js'
import { busyTopic, idleTopic, type Stage, tableTopic } from './plan.js'

export const lateError: Error = new Error('the function has woken, and throws')

type Deeds = Readonly<Record<string, () => Promise<unknown>>>

export class Conduct {
  readonly #stage: Stage
  readonly #life: MemberLife
  readonly #leadership: Leadership
  readonly #call: Call

  constructor(stage: Stage, leadership: Leadership, call: Call) {
    this.#stage = stage
    this.#life = call.life
    this.#leadership = leadership
    this.#call = call
  }

  /** One piece of work that takes longer than the timeout, but must not time out. */
  async work(): Promise<void> {
    const name = this.#oneOf(this.#works)
    this.#progress()
    await this.#works[name]?.()
    this.#progress()
    if (!this.#leadership.signal.aborted) this.#stage.world.counts.note(`no timeout: ${name}`)
  }

  /** Waits a little, with progress. */
  async rest(): Promise<void> {
    this.#progress()
    await this.#pause(0.8)
  }

  /** Never settles, or wakes late. It then writes, and perhaps throws. */
  async hang(): Promise<void> {
    const { world } = this.#stage
    const name = this.#oneOf(this.#call.run === undefined ? { ...this.#hangs, ...this.#hangsOfLead } : this.#hangs)
    this.#call.hang = name
    world.tell(`${this.#life.process.name} hangs ${name}`)
    this.#progress()
    await (this.#hangs[name] ?? this.#hangsOfLead[name])?.()
    world.tell(`${this.#life.process.name} wakes in term ${this.#call.term}`)
    this.#progress()
    await this.write()
    if (this.#hasTimedOut && this.#life.process.random() < 0.5) throw lateError
  }

  /** A shutdown aborts the signal, but lets the function write. Such writes are left out. */
  async write(): Promise<void> {
    const leadership = this.#leadership
    if (this.#life.signal.aborted && !this.#hasTimedOut) return
    const isLate = this.#hasTimedOut
    const { outcome } = await this.#life.attempt(leadership, 1, (value) => leadership.send(recordOf(value)))
    if (isLate && outcome === 'refused') this.#stage.world.counts.note('judged: a write after the timeout was refused')
  }

  readonly #works: Deeds = {
    'it calls progress': async () => {
      for (let step = 0; step < 2; step += 1) {
        await this.#pause(0.55 + 0.44 * this.#life.process.random())
        this.#progress()
      }
    },
    'its loop is idle': () => this.#loop(idleTopic, this.#after(1.3), async () => {}),
    'its loop is busy': () => this.#loop(busyTopic, this.#after(1.5), () => this.#pause(0.45)),
    'its table loads': async () => {
      const { cluster, clock } = this.#stage.world
      const rule = cluster.rule(
        {
          api: 'ListOffsets',
          when: ({ request }) =>
            request.api === 'ListOffsets' && request.topics.some(({ topic }) => topic === tableTopic),
          times: Number.POSITIVE_INFINITY,
        },
        { do: 'answer', errorCode: code.leaderNotAvailable },
      )
      clock.setTimer(1.2 * this.#stage.plan.timeoutMs, () => rule.remove())
      this.#track('loads')
      await this.#leadership.table(tableTopic).catch(() => {})
      this.#track('loaded')
    },
    'a reply waits behind a blocked event loop': async () => {
      const { process } = this.#life
      const { world, plan } = this.#stage
      await this.#pause(0.9)
      // The reply comes after the timeout's instant, so the library's timer is ahead of it.
      const reply = new Promise<void>((resolve) => {
        world.clock.setTimer(0.2 * plan.timeoutMs, () => process.enter(resolve))
      })
      this.#track('loads')
      process.compute(0.3 * plan.timeoutMs)
      await reply
      this.#track('loaded')
    },
  }

  readonly #hangs: Deeds = {
    'in an await': () => this.#stall(),
    'beside a heartbeat': async () => {
      void this.#beat()
      await this.#stall()
    },
    'inside transact': () =>
      this.#life.attempt(this.#leadership, 1, (value) =>
        this.#leadership.transact(async (transaction) => {
          await transaction.send(recordOf(value))
          this.#call.openWrite = value
          await this.#stall()
          if (!this.#hasTimedOut) delete this.#call.openWrite
        }),
      ),
    'with a batch': () => this.#hangInBatch(),
    'with a batch, beside an idle loop': () => this.#hangInBatch(idleTopic),
    'with a batch, beside a busy loop': () => this.#hangInBatch(busyTopic),
    'after a lost role': async () => {
      this.#stage.world.trackForce()
      this.#stage.world.clock.setTimer(0, () => void this.#stage.operator.depose(role))
      await this.#stallAfterAbort()
    },
    'during close': async () => {
      const { world } = this.#stage
      const life = this.#life
      // A timer calls it, because `close` does not wait for the function from which it is called.
      world.clock.setTimer(0, () => life.process.enter(() => void restart(this.#stage, life)))
      await this.#stallAfterAbort()
    },
  }

  /** A job does not do this, because `schedule` rejects if its job resigns. */
  readonly #hangsOfLead: Deeds = {
    'after its own resign': async () => {
      await this.#leadership.resign()
      await this.#stall()
    },
  }

  get #hasTimedOut(): boolean {
    return isTimeout(this.#leadership.signal.reason)
  }

  /** Lasts for ever, or ends before or after the timeout. */
  async #stall(): Promise<void> {
    const { process } = this.#life
    if (process.random() < 0.4) await new Promise(() => {})
    await sleep(process, this.#stage.plan.timeoutMs * (0.6 + 4 * process.random() ** 2))
  }

  async #stallAfterAbort(): Promise<void> {
    for (let step = 0; step < 10 && !this.#leadership.signal.aborted; step += 1) {
      await this.#pause(0.3)
      this.#progress()
    }
    await this.#stall()
  }

  async #beat(): Promise<void> {
    while (this.#call.settledAt === undefined && !this.#leadership.signal.aborted) {
      await this.write()
      await this.#pause(0.25)
    }
  }

  async #hangInBatch(otherTopic?: string): Promise<void> {
    const done = new AbortController()
    const other = otherTopic && this.#loop(otherTopic, done.signal, () => this.#pause(0.2))
    await this.#loop(busyTopic, done.signal, async () => {
      await this.#stall()
      done.abort()
    })
    done.abort()
    await other
  }

  async #loop(topic: string, signal: AbortSignal, handle: () => Promise<void>): Promise<void> {
    const loop = {}
    this.#track('waits', loop)
    try {
      for await (const _ of this.#leadership.read(topic, { from: 'latest', maxMessages: 1, signal })) {
        this.#track('holds', loop)
        await handle()
        if (signal.aborted) break
        this.#track('waits', loop)
      }
    } catch {
      // The end of the term or of the signal ends the loop. The judges look at the leadership's signal.
    }
    this.#track('leaves', loop)
  }

  #progress(): void {
    this.#track('progress')
    this.#leadership.progress()
    this.#stage.world.counts.note('called: leadership.progress')
  }

  #track(what: Act['what'], loop?: object): void {
    this.#call.acts.push({ what, loop, at: this.#life.process.monotonicNow() })
  }

  /** Waits for so many timeouts, or until the signal aborts. */
  #pause(timeouts: number): Promise<void> {
    return sleep(this.#life.process, timeouts * this.#stage.plan.timeoutMs, this.#leadership.signal).catch(() => {})
  }

  #after(timeouts: number): AbortSignal {
    const controller = new AbortController()
    void this.#pause(timeouts).then(() => controller.abort())
    return controller.signal
  }

  #oneOf(deeds: Deeds): string {
    const names = Object.keys(deeds)
    return names[Math.floor(this.#life.process.random() * names.length)] ?? ''
  }
}

function recordOf(value: string) {
  return { topic: guardedTopic, messages: [{ partition: 0, value }] }
}

/** Closes a member, and starts it again. */
async function restart({ world }: Stage, life: MemberLife): Promise<void> {
  if (life.signal.aborted) return
  world.tell(`${life.process.name} closes`)
  await life.close()
  await sleep(life.process, 1)
  world.kill(life)
  world.bear(life.memberId)
}
