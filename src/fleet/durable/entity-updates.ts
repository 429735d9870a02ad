/** Runs the updates of one entity, one at a time and in call order, each on the state that the one before it left. */

import { coordinationError, isCoordinationError, retriableError, thrownMessage } from '../../base/errors.js'
import { type FailingCalls, isCallersDoing } from '../../base/failing-calls.js'
import { noteNoEffect } from '../../base/http-errors.js'
import { whenAborted } from '../../base/linked-signal.js'
import { inCallersContext, innermostOwner, isCalledWithin, trackCallback } from '../../base/reentrancy.js'
import { nextTurn, nextTurnOf, type Runtime, type Timer } from '../../base/runtime.js'
import type { UserWork } from '../../base/user-work.js'
import { committedEntity } from './committed-entity.js'
import { encoderOfChange, isThenable, named, type ShapedState } from './encoding.js'
import { EntityWrites } from './entity-writes.js'
import { charactersOfTimers } from './named-timers.js'
import { checkUpdate, type DurableSettings, type EntityChange, type UpdateOptions } from './options.js'
import type { Pace } from './pace.js'
import type { NewId } from './remembered-ids.js'
import { currentState, type ShapeRefusals } from './shapes.js'
import type { EntityStorage } from './storage.js'
import { UpdateTurn } from './turn.js'
import { abortedError, overdueError, Update, type UpdateCaller } from './update.js'
import { type OutcomeContext, outcomeOf, type UpdateOutcome } from './update-outcome.js'

/** The context that the updates of all entities of one fleet share. */
export interface UpdatesContext extends OutcomeContext {
  readonly settings: DurableSettings
  readonly runtime: Runtime
  readonly failures: FailingCalls
  readonly shapeRefusals?: ShapeRefusals
  readonly pace: Pace
  readonly userWork?: UserWork
  /** Set once a function has returned a promise, and from the start if `receive` is async. */
  hasSeenPromise?: boolean
}

/** The update whose function has made a call. */
interface OuterUpdate {
  readonly entity: EntityUpdates
  readonly outer: Update
}

/** Owns the async context of a function, also after the function was given up. */
class FunctionCall {
  /** Cleared when the function ends, because a context keeps those around it alive. */
  of: OuterUpdate | undefined

  constructor(of: OuterUpdate) {
    this.of = of
  }
}

/** The promise of a function that has not settled. Its timer runs only while somebody waits, so the process can exit. */
interface PendingFunction {
  readonly running: Promise<void>
  readonly since: number
  timer: Timer | undefined
  giveUp(): void
}

const maxWaiting = 10_000
const maxIdCharacters = 128 * 1024 * 1024
/** After copying so much state, a queue lets the event loop run. An update counts as 500 more. */
const charactersInTurn = 1_000_000

/** The innermost function that is on the stack. It covers functions whose async context is not followed. */
let onStack: OuterUpdate | undefined
/** For an update that was called inside the function of another one, until it begins. A chain of them may be endless. */
const outers = new WeakMap<Update, OuterUpdate>()

export class EntityUpdates {
  readonly #context: UpdatesContext
  readonly #storage: EntityStorage
  readonly #writes: EntityWrites
  readonly #waiting = new Set<Update>()
  #isRunning = false
  /** The write holds one message, on which no waiting update rests. */
  #isWritingAlone = false
  /** The update whose function has neither returned nor been given up. It may have been rejected already. */
  #current: Update | undefined
  #currentCall: FunctionCall | undefined
  /** A function is on the stack. */
  #isCalling = false
  /** The update whose function returned the fleet's first promise, so that its async context is not followed. */
  #unfollowed: Update | undefined
  #pending: PendingFunction | undefined
  /** The work of `whileUnloaded`. It never rejects. */
  #directWrite: Promise<unknown> | undefined
  /** When a function was last given up, in monotonic ms. */
  #gaveUpAt = Number.NEGATIVE_INFINITY

  constructor(context: UpdatesContext, storage: EntityStorage) {
    this.#context = context
    this.#storage = storage
    this.#writes = new EntityWrites({
      storage,
      now: () => context.runtime.monotonicNow(),
      oldestCall: () => this.#waiting.values().next().value?.calledAt ?? context.runtime.monotonicNow(),
      gathered: () => context.pace.nextTurn(),
      settled: (failure) => {
        if (failure === undefined) return context.failures.succeeded(() => this.#subject)
        this.#noteFailure(failure.error)
        if (!this.#isWritingAlone) this.#failUnreturned(failure.behind)
      },
    })
  }

  /** Whether the running code was called from the function that this entity waits for. */
  get isCalledWithin(): boolean {
    return this.#isCalling || (this.#currentCall !== undefined && isCalledWithin(this.#currentCall))
  }

  /** Whether no load, function or write is running. */
  get isAtRest(): boolean {
    return !this.#isRunning && !this.#writes.isWriting
  }

  /** Whether a load would have to read id records besides the state. */
  get hasIdRecords(): boolean {
    return this.#writes.committed?.ids.hasRecords === true
  }

  /** Roughly the size of the state, the ids and the timers that are held in memory. */
  get bytes(): number {
    const { state, committed, timers } = this.#writes
    return (state?.encoded.length ?? 0) + (committed?.ids.characters ?? 0) + charactersOfTimers(timers)
  }

  /** Identifies the update whose function has not returned. */
  get current(): object | undefined {
    return this.#current
  }

  /** Rejects, and never throws. */
  update(change: EntityChange<never, unknown>, options: UpdateOptions, caller: UpdateCaller): Promise<unknown> {
    try {
      checkUpdate(change, options)
      this.#checkAdmission(options.signal)
    } catch (error) {
      return Promise.reject(error)
    }
    if (this.#waiting.size + this.#writes.count >= maxWaiting) return this.#refuse(this.#tooManyError())
    const calledAt = this.#context.runtime.monotonicNow()
    const update = new Update(change as Update['change'], options, caller, calledAt)
    update.change = this.#bound(update)
    const { signal, onReplay } = options
    if (signal !== undefined) {
      update.unlink = whenAborted(signal, () => {
        this.#waiting.delete(update)
        noteNoEffect(signal)
        update.reject(signal.reason)
      })
    }
    this.#waiting.add(update)
    this.#cancelWithOuter(update)
    if (this.#isRunning) this.#startTimer()
    else void this.#runAll()
    if (onReplay === undefined) return update.answer
    return update.answer.then((answer) => {
      if (update.isReplay) void this.#reportReplay(onReplay)
      return answer
    })
  }

  /** Never rejects. The update has taken effect, so a failure of the callback must not tell its caller otherwise. */
  async #reportReplay(onReplay: () => unknown): Promise<void> {
    try {
      await onReplay()
    } catch (error) {
      const { names } = this.#storage
      const message = `onReplay of an update of ${named(names)} has thrown: ${thrownMessage(error)}`
      this.#context.warn({ ...names, err: error }, message)
    }
  }

  /** Deletes expired id records, while `mayWrite` holds. It calls no function and no codec. @throws the error of a write */
  async deleteExpiredIds(mayWrite: () => boolean): Promise<void> {
    const writes = this.#writes
    const mustLoad = writes.committed === undefined
    if (mustLoad) {
      if (this.#isRunning) return
      this.#isRunning = true
      await this.#load({ calledAt: this.#context.runtime.monotonicNow() })
      void this.#runAll()
    }
    try {
      while (mayWrite()) {
        const deletion = writes.deleteExpiredIds()
        if (deletion === undefined) return
        await deletion
      }
    } finally {
      // State that no update has decoded may be broken, and must not outlive its repair.
      if (mustLoad && !this.#isRunning && !writes.isWriting) writes.committed = undefined
    }
  }

  /** Lets `write` change the entity's records directly. Updates wait for it, and then load them again. */
  async whileUnloaded<T>(write: () => Promise<T>): Promise<T> {
    if (!this.isAtRest) throw retriableError(`An update of ${named(this.#storage.names)} is running; retry the call`)
    this.#isRunning = true
    this.#writes.committed = undefined
    try {
      const written = write()
      this.#directWrite = written.catch(() => undefined)
      return await written
    } finally {
      this.#directWrite = undefined
      void this.#runAll()
    }
  }

  /** Call it when a handle has ended. Its waiting updates are rejected at their turn. */
  noteEnded(caller: UpdateCaller): void {
    if (this.#current?.caller === caller) this.#current.reject(caller.endError)
  }

  /** Call it when all handles have ended. Resolves when no write is left; it does not wait for a function. */
  async settle(): Promise<void> {
    for (const update of [this.#current, ...this.#waiting]) update?.reject(update.caller.endError)
    this.#waiting.clear()
    this.#stopWaiting()
    if (this.#directWrite !== undefined) await this.#directWrite
    while (this.#writes.isWriting) await this.#writes.progress()
  }

  /** Call it when the member has lost its lease. By its next one, the entity may have had another owner. */
  lose(error: Error): void {
    this.#writes.dropNext(error)
    this.#failUnreturned(error)
    this.#stopWaiting()
  }

  get #subject(): string {
    return `updates of '${this.#storage.names.entity}'`
  }

  #checkAdmission(signal: AbortSignal | undefined): void {
    noteNoEffect(signal)
    signal?.throwIfAborted()
    if (!this.isCalledWithin) return
    const message = `update() of ${named(this.#storage.names)} was called inside an update of the same entity, and would wait for itself; change the state that the function was given`
    throw coordinationError('CONFIG', message, { option: 'update' })
  }

  /** The caller of an update that is given up hears that it has no effect. So what it has asked for must not begin. */
  #cancelWithOuter(update: Update): void {
    const call = onStack ?? innermostOwner(FunctionCall)?.of
    if (call === undefined) return
    const { entity, outer } = call
    outers.set(update, call)
    update.dependOn(outer, () => this.#cancel(update, entity, outer))
  }

  #cancel(update: Update, entity: EntityUpdates, outer: Update): void {
    const { names } = this.#storage
    const called = outers.has(update) ? 'was called' : 'may have been called'
    const message = `An update of ${named(names)} had no effect, because it ${called} inside an update of ${named(entity.#storage.names)}, which was given up or waits for itself`
    const role = `${names.fleet}/${names.entity}`
    const error = coordinationError('TRANSACTION_ABORTED', message, { role }, { cause: outer.signal.reason })
    this.#waiting.delete(update)
    update.endTurn()
    update.resolve(rejectedInNextTurn(error))
  }

  /**
   * Cancels the inner updates by which entities wait for each other in a ring with `overdue`. Otherwise its end would
   * let one of them begin just before its own outer update runs out of time. True if this entity is in such a ring.
   */
  #cancelRing(overdue: EntityUpdates, seen: Set<EntityUpdates>): boolean {
    let isInRing = false
    seen.add(this)
    for (const update of this.#waiting) {
      const { entity, outer } = outers.get(update) ?? {
        entity: overdue,
        // A `receive` that hangs must not cost its entity the updates of callers.
        outer: this === overdue && this.#current?.caller.delivery ? undefined : overdue.#possibleOuterOf(update),
      }
      if (outer === undefined || entity.#current !== outer) continue
      if (entity !== overdue && (seen.has(entity) || !entity.#cancelRing(overdue, seen))) continue
      this.#cancel(update, entity, outer)
      isInRing = true
    }
    return isInRing
  }

  /** A function whose context is not followed may have called any update since it began. */
  #possibleOuterOf({ calledAt }: Update): Update | undefined {
    return this.#pending !== undefined && calledAt >= this.#pending.since ? this.#unfollowed : undefined
  }

  #refuse(error: Error): Promise<never> {
    this.#noteFailure(error)
    return rejectedInNextTurn(error)
  }

  // A function must run in the async context of its own call, whoever runs it. Following that context past an `await`
  // slows down every promise of the process, so it is done only for functions that may need it.
  #bound(update: Update): Update['change'] {
    const change = update.given
    if (this.#context.hasSeenPromise === true || isAsyncFunction(change)) return this.#followed(update)
    return inCallersContext((state, turn) => {
      if (this.#context.hasSeenPromise === true) return this.#followed(update)(state, turn)
      const answer = change(state, turn)
      if (isThenable(answer)) this.#unfollowed = update
      return answer
    })
  }

  #followed(update: Update): Update['change'] {
    const call = new FunctionCall({ entity: this, outer: update })
    const { run, end: endContext } = trackCallback(call, update.given)
    const end = (): void => {
      endContext()
      call.of = undefined
    }
    return (state, turn) => {
      let isPending = false
      this.#currentCall = call
      try {
        const answer = run(state, turn)
        if (!isThenable(answer)) return answer
        isPending = true
        return Promise.resolve(answer).finally(end)
      } finally {
        if (!isPending) end()
      }
    }
  }

  async #runAll(): Promise<void> {
    this.#isRunning = true
    let characters = 0
    for (const update of this.#waiting) {
      const { pace, runtime } = this.#context
      const { delivery } = update.caller
      if (characters > charactersInTurn) {
        await nextTurnOf(runtime)
        characters = 0
      }
      const commitsAlone = delivery?.commitsAlone === true
      while (commitsAlone ? this.#writes.isWriting : this.#writes.isFull) await this.#writes.progress()
      if (this.#writes.committed === undefined && this.#waiting.has(update)) await this.#load(update)
      const lender = borrowPlace(update)
      const admitted = pace.admit(delivery !== undefined, lender !== undefined)
      if (admitted !== undefined) await admitted
      const { state } = this.#writes
      if (!this.#waiting.delete(update) || state === undefined) {
        if (lender !== undefined) lender.hasLentPlace = false
        continue
      }
      update.stateBytes = state.encoded.length + charactersOfTimers(this.#writes.timers)
      characters += state.encoded.length + 500
      this.#current = update
      const running = this.#run(update, state)
      if (running !== undefined) await this.#withinTime(running)
      this.#current = this.#currentCall = undefined
      if (lender !== undefined) lender.hasLentPlace = false
      this.#isWritingAlone = commitsAlone && update.isApplied
      while (this.#isWritingAlone && this.#writes.isWriting) await this.#writes.progress()
      this.#isWritingAlone = false
    }
    this.#isRunning = false
  }

  /** Never rejects. A failure rejects all waiting updates. */
  async #load({ calledAt }: Pick<Update, 'calledAt'>): Promise<void> {
    const { settings } = this.#context
    try {
      this.#writes.committed = committedEntity(settings, this.#storage.names, await this.#storage.load(calledAt))
    } catch (error) {
      this.#noteFailure(error)
      this.#failUnreturned(error)
    }
  }

  /** Returns a promise, which never rejects, only if the codec or the function does. */
  #run(update: Update, before: ShapedState): Promise<void> | undefined {
    const { endError } = update.caller
    if (endError !== undefined) return void update.reject(endError)
    if (update.id !== undefined && this.#answersById(update, update.id)) return undefined
    try {
      const state = currentState(this.#context.settings, this.#storage.names, before)
      if (!(state instanceof Promise)) return this.#call(update, before, state)
      return state.then(
        (decoded) => (update.isSettled ? undefined : this.#call(update, before, decoded)),
        (error: unknown) => (this.#current === update ? this.#failToDecode(error) : undefined),
      )
    } catch (error) {
      return void this.#failToDecode(error)
    }
  }

  /** True if the id is known, or is refused as one too many. */
  #answersById(update: Update, id: string): boolean {
    const known = this.#writes.findId(id, update.calledAt)
    if (known !== undefined) {
      update.isReplay = true
      this.#end(update, this.#outcomeOfRepeat(update, known))
      return true
    }
    const { maxIds, idMs } = this.#context.settings
    const { count, characters } = this.#writes.idsSize(update.calledAt)
    if (count < maxIds && characters < maxIdCharacters) return false
    const remedy = count < maxIds ? 'return smaller results' : 'raise durable.maxIds'
    const message = `An update of ${named(this.#storage.names)} was refused: the entity remembers ${count} ids of ${characters} characters with their results, each for ${idMs} ms; retry it later, shorten durable.idMs, or ${remedy}`
    const error = retriableError(message)
    update.endTurn()
    update.resolve(this.#refuse(error))
    return true
  }

  #outcomeOfRepeat({ digest }: Update, known: NewId): UpdateOutcome {
    if (digest === undefined || known.digest === undefined || digest === known.digest) {
      return { kind: 'repeat', result: known.answer === undefined ? undefined : JSON.parse(known.answer) }
    }
    const message = `An update of ${named(this.#storage.names)} was refused: its id ${JSON.stringify(known.id)} was used with another fingerprint; give each request an id of its own`
    return { kind: 'threw', result: coordinationError('CONFIG', message, { option: 'fingerprint' }) }
  }

  #failToDecode(error: unknown): void {
    const { settings, shapeRefusals, warn } = this.#context
    const isOfShape = this.#writes.state?.shape !== settings.migrations.length && isCoordinationError(error, 'SCHEMA')
    if (isOfShape && shapeRefusals?.note(error.message)) warn({ ...this.#storage.names, err: error }, error.message)
    // The next update reads the record again, because somebody may have repaired it.
    if (!this.#writes.isWriting) this.#writes.committed = undefined
    this.#noteFailure(error)
    this.#failUnreturned(error)
  }

  #call(update: Update, before: ShapedState, state: object): Promise<void> | undefined {
    const threw = (error: unknown): void => this.#end(update, { kind: 'threw', result: error })
    const returned = (answer: unknown): void =>
      this.#end(
        update,
        outcomeOf(this.#context, this.#storage.names, update, { before, decoded: state, encode }, answer),
      )
    let encode: () => ShapedState
    let answer: unknown
    const outer = onStack
    outers.delete(update)
    onStack = { entity: this, outer: update }
    this.#isCalling = true
    try {
      const { settings, runtime } = this.#context
      encode = encoderOfChange(settings, this.#storage.names, state, before)
      update.beginTurn()
      answer = update.change(state, new UpdateTurn(update, this.#storage, runtime, this.#writes.timers))
    } catch (error) {
      return void threw(error)
    } finally {
      this.#isCalling = false
      onStack = outer
    }
    if (!isThenable(answer)) return void returned(answer)
    this.#context.hasSeenPromise = true
    return Promise.resolve(answer).then(returned, threw)
  }

  #end(update: Update, outcome: UpdateOutcome): void {
    update.endTurn()
    if (this.#current === update) this.#current = undefined
    // A function that was given up may throw the reason of its signal, which is not its fault.
    if (outcome.kind === 'threw' && !update.isSettled) update.fault ??= { error: outcome.result }
    const { endError } = update.caller
    // A member keeps its token when it gives an entity away, so the broker would accept a write after the term.
    if (endError !== undefined) update.reject(endError)
    if (!update.isSettled) this.#writes.add(update, outcome)
    update.isApplied = !update.isSettled && outcome.kind === 'wrote'
  }

  /** Resolves when the function has settled, or is given up. It works on a copy of the state, so it can harm no later one. */
  async #withinTime(running: Promise<void>): Promise<void> {
    const { runtime, pace, userWork } = this.#context
    const { fleet, entity } = this.#storage.names
    void userWork?.track('an update or `receive` of the entity', `${fleet}/${entity}`, running)
    const leave = pace.occupy()
    await new Promise<void>((resolve) => {
      this.#pending = { running, since: runtime.monotonicNow(), timer: undefined, giveUp: resolve }
      this.#startTimer()
      void running.then(resolve)
    })
    leave()
    this.#stopWaiting()
    this.#pending = undefined
  }

  #startTimer(): void {
    const pending = this.#pending
    if (pending === undefined) return
    const { runtime, settings } = this.#context
    const restMs = Math.max(0, pending.since + settings.timeoutMs - runtime.monotonicNow())
    pending.timer ??= runtime.setTimer(restMs, () => this.#giveUp(pending))
  }

  #giveUp({ since, giveUp }: PendingFunction): void {
    const { runtime, settings } = this.#context
    const { names } = this.#storage
    const error = overdueError(names, settings.timeoutMs, this.#current?.caller.delivery !== undefined)
    this.#noteFailure(error, since)
    this.#cancelRing(this, new Set())
    if (this.#current !== undefined) this.#current.fault = { error }
    this.#current?.fail(error)
    // Otherwise the last of a queue of such functions would wait for the time of all the others.
    for (const update of this.#waiting) {
      if (update.calledAt >= this.#gaveUpAt) break
      this.#waiting.delete(update)
      update.fail(
        abortedError(
          names,
          `An update of ${named(names)} had no effect, because two functions before it ran for more than ${settings.timeoutMs} ms each; retry it`,
        ),
      )
    }
    this.#gaveUpAt = runtime.monotonicNow()
    giveUp()
  }

  #stopWaiting(): void {
    if (this.#pending === undefined) return
    this.#context.userWork?.giveUp(this.#pending.running)
    this.#pending.timer?.cancel()
    this.#pending.timer = undefined
  }

  /** Rejects all updates whose function has not returned. */
  #failUnreturned(error: unknown): void {
    const updates = [this.#current, ...this.#waiting]
    this.#waiting.clear()
    for (const update of updates) update?.fail(error)
  }

  #tooManyError(): Error {
    const message = `An update of ${named(this.#storage.names)} was refused: ${maxWaiting} updates of that entity wait already; retry it when they have settled`
    return retriableError(message)
  }

  #noteFailure(error: unknown, beganAt?: number): void {
    if (!isCallersDoing(error)) this.#context.failures.failed(this.#subject, error, beganAt)
  }
}

/**
 * The function that has called an inner update may hold the place in the window that this one would wait for. So it lends
 * that place, but to one update at a time, because it may have called hundreds. Returns the lender.
 */
function borrowPlace(update: Update): Update | undefined {
  const outer = outers.get(update)?.outer
  if (outer === undefined || outer.hasLentPlace) return undefined
  outer.hasLentPlace = true
  return outer
}

export function isAsyncFunction(given: object | undefined): boolean {
  return given !== undefined && Reflect.get(given, Symbol.toStringTag) === 'AsyncFunction'
}

/** A caller that repeats at once then does not block the event loop. */
async function rejectedInNextTurn(error: Error): Promise<never> {
  await nextTurn()
  throw error
}
