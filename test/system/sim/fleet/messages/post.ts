/** The users of messages in one process: its `receive`, and all that send. */
import { sleep } from '../../../../../src/base/runtime.js'
import type { EntityTurn, Ownership, ReceiveTurn } from '../../../../../src/fleet/index.js'
import { type GuardedRecord, isCoordinationError } from '../../../../../src/index.js'
import { aborted } from '../../../../support/aborted.js'
import type { Applied } from '../codecs.js'
import type { FleetLife } from '../life.js'
import { effectsTopic, feedName } from '../names.js'
import type { Vice } from '../vices.js'
import type { FleetWorld } from '../world.js'
import { discardWhere } from './discards.js'
import {
  causeOfFeed,
  causeOfReceive,
  type Letter,
  type MessageHistory,
  type Receive,
  type SentLetter,
} from './history.js'

type Feeder = Pick<Ownership, 'send' | 'signal'>

const effect = (value: string): GuardedRecord => ({ topic: effectsTopic, messages: [{ value }] })

export class Post {
  /** How many calls of `receive` await something. */
  awaiting = 0
  readonly #world: FleetWorld
  readonly #life: FleetLife

  constructor(world: FleetWorld, life: FleetLife) {
    this.#world = world
    this.#life = life
  }

  /** This `receive` changes the state and sends before it throws, so a failure has something to undo. */
  readonly receive = (state: Applied, letter: Letter, turn: ReceiveTurn): void | Promise<void> => {
    const world = this.#world
    const { history, clock, counts } = world
    const { process, vices, name } = this.#life
    // The promises that were ready in a process that has just been killed still run.
    if (process.isDead) return new Promise(() => undefined)
    const { attempt } = turn
    const now = (): number => clock.wallNow() + process.busyMs
    const vice = this.#viceOf(letter)
    const call: Receive = { letter: letter.number, entity: turn.name, attempt, at: now(), hasThrown: vice === 'throws' }
    const number = history.receives.push(call) - 1
    world.tell(`${name}: receive ${number} of ${turn.name} gets letter ${letter.number} in attempt ${attempt}`)
    const apply = (): void => {
      call.endedAt = now()
      const topic = history.letters[letter.number]?.lateTopic
      if (topic !== undefined) {
        turn.send({ topic, messages: [{ value: '' }] })
        history.refusals.push(call.at)
      }
      if (letter.kind === 'quiet') return
      state.receives = [...(state.receives ?? []), number]
      turn.send(effect(causeOfReceive(number)))
      this.sendIn(turn, causeOfReceive(number))
      if (letter.kind !== 'bad' && clock.wallNow() >= letter.failsUntil) return
      counts.note('receive: threw')
      call.hasThrown = true
      throw new Error(`letter ${letter.number} fails`)
    }
    if (vice !== undefined) return vices.indulge('receive', vice, turn.signal).then(apply)
    if (letter.pauseMs === 0 || world.setting.isSynchronous === true) return apply()
    if (this.#happens(0.2)) discardWhere(world, (message) => message.letter.number === letter.number)
    this.awaiting += 1
    return sleep(process, letter.pauseMs).then(() => {
      this.awaiting -= 1
      apply()
    })
  }

  /** May send messages with the update of this turn. */
  sendIn(turn: EntityTurn, cause: string): void {
    while (this.#happens(0.25)) for (const record of this.#draw(turn.name, cause)) turn.send(record)
  }

  /** Contends for a role or a shard, and sends while it has that, until the world is whole. */
  async feed(): Promise<void> {
    const { client, fleet } = this.#life
    const asLeader = async (): Promise<void> => {
      const leadership = await client.acquire(feedName)
      await this.#feedAs(leadership, 0.9)
      await leadership.resign()
    }
    // A `work` that returns before its signal aborts counts as failing.
    const asShard = (): Promise<void> =>
      fleet.lead(feedName, 1, async (shard) => {
        await this.#feedAs(shard, 1)
        await aborted(shard.signal)
      })
    while (!this.#world.isWhole && !this.#life.isRetired) {
      await this.#life.call('lead', this.#world.setting.feeder === 'role' ? asLeader() : asShard())
      await this.#pause(200)
    }
  }

  /** Makes the record of a message, and tracks it. */
  write(sent: Omit<SentLetter, 'number'>): readonly GuardedRecord[] {
    const { letters } = this.#world.history
    const { entity, afterMs, kind, failsUntil, pauseMs, copies } = sent
    const number = letters.push({ ...sent, number: letters.length }) - 1
    const record = this.#life.fleet.message(entity, { number, kind, failsUntil, pauseMs }, { afterMs })
    return Array.from({ length: copies }, () => record)
  }

  /** It does not wait for answers, so later calls meet one that waits for the topic's layout, or fails. */
  async #feedAs(feeder: Feeder, chanceToGoOn: number): Promise<void> {
    const { history, counts } = this.#world
    counts.note('feed: began')
    while (!feeder.signal.aborted && this.#happens(chanceToGoOn)) {
      const feed: MessageHistory['feeds'][number] = { outcome: 'unknown' }
      const cause = causeOfFeed(history.feeds.push(feed) - 1)
      const records = [effect(cause), ...this.#draw(feedName, cause)]
      while (this.#happens(0.3)) records.push(...this.#draw(feedName, cause))
      void this.#life.call('feed', feeder.send(records)).then((answer) => {
        if (!isCoordinationError(answer, 'COMMIT_UNKNOWN')) feed.outcome = answer instanceof Error ? 'refused' : 'acked'
      })
      await this.#pause(this.#happens(0.6) ? 4 : 1_000)
    }
  }

  #draw(sender: string, cause: string): readonly GuardedRecord[] {
    const { entities, clock, setting } = this.#world
    const upTo = (most: number): number => Math.floor(this.#life.process.random() * most)
    const vice = this.#life.vices.draw(0.02)
    return this.write({
      ...(vice !== undefined && { vice, viceCalls: 1 + upTo(vice === 'kills' ? 3 : 1.3) }),
      sender,
      cause,
      entity: entities[upTo(entities.length)] ?? '',
      afterMs: this.#happens(0.35) ? 1 + upTo(this.#happens(0.6) ? 200 : 5_000) : 0,
      copies: this.#happens(0.08) ? 2 : 1,
      kind: this.#happens(setting.badLetters ?? 0) ? 'bad' : this.#happens(0.15) ? 'quiet' : 'plain',
      failsUntil: this.#happens(0.04) ? clock.wallNow() + upTo(1_000) : 0,
      pauseMs: this.#happens(0.12) ? 1 + upTo(this.#happens(0.9) ? 60 : 2_000) : 0,
    })
  }

  #viceOf({ number }: Letter): Vice | undefined {
    const { letters, receives } = this.#world.history
    const { vice, viceCalls = 0 } = letters[number] ?? {}
    return vice && receives.filter(({ letter }) => letter === number).length < viceCalls ? vice : undefined
  }

  #happens(chance: number): boolean {
    return !this.#world.isWhole && this.#life.process.random() < chance
  }

  #pause(maxMs: number): Promise<void> {
    return sleep(this.#life.process, this.#life.process.random() * maxMs)
  }
}
