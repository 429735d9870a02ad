/** The messages of one idle entity that are received in one pass, and their write. */
import { type Deferred, deferred } from '../../base/deferred.js'
import { noOptions } from '../../base/option-checks.js'
import { wallNow } from '../../base/runtime.js'
import { type CommittedEntity, planWrite } from '../durable/committed-entity.js'
import { encoderOfChange, isThenable, type ShapedState } from '../durable/encoding.js'
import type { UpdatesContext } from '../durable/entity-updates.js'
import type { MemberStorage, StorageContext } from '../durable/member-storage.js'
import type { PendingMessage } from '../durable/pending-messages.js'
import { currentState } from '../durable/shapes.js'
import { UpdateTurn } from '../durable/turn.js'
import { abortedError, overdueError, Update, type UpdateCaller } from '../durable/update.js'
import { type GivenState, type MergedChanges, merge, outcomeOf } from '../durable/update-outcome.js'
import { callReceive, type Delivery, takeBody } from './batch.js'

export type BulkEntityContext = StorageContext & UpdatesContext

/** The failure of a call of `receive`. */
export interface Thrown {
  readonly id: string
  readonly error: unknown
}

const firstAttempt: UpdateCaller = { endError: undefined, delivery: { attempt: 1, commitsAlone: false } }
const noFunction = (): undefined => undefined

export class BulkEntity implements MergedChanges {
  state: ShapedState | undefined
  timers: MergedChanges['timers']
  forgets = false
  readonly ids: undefined
  readonly sends: MergedChanges['sends'] = []
  /** The messages for which `receive` was called. */
  readonly messages: PendingMessage[] = []
  /** Set if the last of those calls has failed. */
  thrown: Thrown | undefined
  /** Set while the last of those calls has returned a promise that has neither settled nor been given up. */
  pending: { readonly ended: Promise<void>; giveUp(error: Error): void } | undefined
  /** Set if `receive` or the codec has returned a promise. */
  isAsync = false
  readonly committed: CommittedEntity
  readonly #context: BulkEntityContext
  readonly #storage: MemberStorage
  readonly #partition: number
  #settled: Deferred<void> | undefined

  constructor(context: BulkEntityContext, storage: MemberStorage, partition: number, committed: CommittedEntity) {
    this.#context = context
    this.#storage = storage
    this.#partition = partition
    this.committed = committed
  }

  /** Whether a further message may join the write. */
  get isOpen(): boolean {
    return !this.forgets && this.thrown === undefined && this.pending === undefined
  }

  /** Returns the size of the state and the body. Undefined if it has not called `receive`, because the state needs more work. */
  receive(message: PendingMessage, value: Delivery['value']): number | undefined {
    const { settings, runtime, store } = this.#context
    const { names } = this.#storage
    const before = this.state ?? this.committed.state
    let given: GivenState
    try {
      const decoded = currentState(settings, names, before)
      this.isAsync = decoded instanceof Promise
      if (decoded instanceof Promise) return void decoded.catch(noFunction)
      given = { before, decoded, encode: encoderOfChange(settings, names, decoded, before) }
    } catch {
      return undefined
    }
    const update = new Update(noFunction, noOptions, firstAttempt, 0)
    const turn = new UpdateTurn(update, this.#storage, runtime, this.timers ?? this.committed.timers)
    const stored = takeBody(turn, value)
    if (!message.isNamed) {
      const partition = this.#partition
      const messages = [{ partition, key: message.key, value: null, headers: [], timestamp: wallNow(runtime) }]
      update.sends.push({ topic: store.topic, messages, partitionsNamed: partition + 1, isFromMailbox: true })
    }
    this.messages.push(message)
    update.beginTurn()
    try {
      const answer = callReceive(settings.receive, given.decoded, stored, turn)
      if (isThenable(answer)) this.#await(message, update, given, answer)
      else this.#end(message, update, given, answer)
    } catch (error) {
      update.endTurn()
      this.thrown = { id: message.id, error }
    }
    return before.encoded.length + (stored?.length ?? 0)
  }

  /** Resolves with what is committed then. Undefined after `turn.forget`. @throws the error of the write */
  async write(): Promise<CommittedEntity | undefined> {
    const { runtime } = this.#context
    const now = runtime.monotonicNow()
    // An update that waits for this write may be a retry whose id has expired since its call.
    const times = () => ({
      now,
      oldestCall: this.#settled ? Number.NEGATIVE_INFINITY : now,
      clocks: this.#storage.clocks(),
    })
    const plan = planWrite(this.committed, this, times)
    await this.#storage.commit(plan.records, this.sends)
    return plan.committed(now)
  }

  readonly whenSettled = (): Promise<void> => {
    this.#settled ??= deferred()
    return this.#settled.promise
  }

  settle(): void {
    this.#settled?.resolve()
  }

  /** Gives up a pending call, and does not count that against its message. */
  stop(): void {
    const { names } = this.#storage
    this.pending?.giveUp(
      abortedError(names, `\`receive\` of '${names.entity}' was given up, because its partition moves`),
    )
  }

  #end({ id }: PendingMessage, update: Update, given: GivenState, answer: unknown): void {
    const outcome = outcomeOf(this.#context, this.#storage.names, update, given, answer)
    update.endTurn()
    if (outcome.kind === 'threw') this.thrown = { id, error: outcome.result }
    else merge(this, update, outcome)
  }

  /** It happens once in a process, because all later messages go to mailboxes. */
  #await(message: PendingMessage, update: Update, given: GivenState, answer: PromiseLike<unknown>): void {
    const { runtime, settings, userWork } = this.#context
    const { names } = this.#storage
    const { promise: ended, resolve } = deferred<void>()
    const finish = (end: () => void): void => {
      if (this.pending === undefined) return
      this.pending = undefined
      timer.cancel()
      end()
      update.endTurn()
      resolve()
    }
    const fail = (error: unknown): void => {
      this.thrown = { id: message.id, error }
    }
    const running = Promise.resolve(answer).then(
      (result) => finish(() => this.#end(message, update, given, result)),
      (error: unknown) => finish(() => fail(error)),
    )
    const giveUp = (error: Error): void =>
      finish(() => {
        fail(error)
        userWork?.giveUp(running)
        update.answer.catch(noFunction)
        update.reject(error)
      })
    const timer = runtime.setTimer(settings.timeoutMs, () => giveUp(overdueError(names, settings.timeoutMs, true)))
    void userWork?.track('an update or `receive` of the entity', `${names.fleet}/${names.entity}`, running)
    this.isAsync = this.#context.hasSeenPromise = true
    this.pending = { ended, giveUp }
  }
}
