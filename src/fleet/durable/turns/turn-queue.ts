/**
 * Runs the turns of one entity, one at a time and in call order, each on the state that the one before it left. Every
 * update, message, timer and retry enters through `update`.
 */
import { Deadlines } from '../../../base/deadlines.js'
import { coordinationError, isCoordinationError, overloadError, retriableError } from '../../../base/errors.js'
import { FailingCalls, isCallersDoing } from '../../../base/failing-calls.js'
import { trackNoEffect } from '../../../base/http-errors.js'
import { whenAborted } from '../../../base/linked-signal.js'
import { innermostOwner, isCalledWithin, type TrackedCallback, trackCallback } from '../../../base/reentrancy.js'
import { nextTurn, yieldToEventLoop } from '../../../base/runtime.js'
import { thrownText } from '../../../base/thrown.js'
import type { RunningCall, UserWork } from '../../../base/user-work.js'
import { checkUpdate, type DurableSettings, type EntityChange, type UpdateOptions } from '../options.js'
import { committedEntity } from './committed-entity.js'
import { aTurnOf, encodeInitial, encoderOfChange, isThenable, named, type ShapedState } from './encoding.js'
import { EntityReads } from './entity-reads.js'
import { EntityWrites, type WritesContext, type WritesOwner } from './entity-writes.js'
import { deadlineOfIds, refusalOfNewId, storedOutcome } from './id-rules.js'
import { LoopBudget } from './loop-budget.js'
import { type Demand, MemoryBudget } from './memory-budget.js'
import type { MethodCall, MethodHooks } from './methods.js'
import { charactersOfTimers } from './named-timers.js'
import { currentState, ShapeRefusals } from './shapes.js'
import type { EntityStorage, LoadedEntity } from './storage.js'
import { UpdateTurn } from './turn.js'
import { abortedError, appended, finalRefusal, overdueError, Update, type UpdateCaller } from './update.js'
import { type GivenState, type OutcomeContext, outcomeOf, type UpdateOutcome } from './update-outcome.js'

/** The context that the queues of one fleet share. */
export interface QueueContext extends OutcomeContext, WritesContext {
  readonly settings: DurableSettings
  readonly userWork?: UserWork
  readonly failures: FailingCalls
  readonly shapeRefusals: ShapeRefusals
  readonly deadlines: Deadlines<PendingFunction>
}

export function queueContext(
  given: Pick<QueueContext, 'runtime' | 'settings' | 'userWork' | 'stall' | 'warn' | 'countIrreversible'>,
  leaseMs: number,
): QueueContext {
  const { runtime } = given
  return {
    ...given,
    budget: new LoopBudget(runtime, leaseMs),
    memory: new MemoryBudget(runtime, given.stall),
    failures: new FailingCalls(runtime, leaseMs),
    shapeRefusals: new ShapeRefusals(runtime),
    deadlines: new Deadlines(runtime, (pending) => pending.giveUp()),
  }
}

/** An update from its call until its function has ended. */
interface Call {
  readonly queue: TurnQueue
  readonly update: Update
  readonly scope: CallScope
  /** The function, bound to the async context of its caller. */
  readonly tracked: TrackedCallback<Parameters<Update['change']>, unknown>
  /** The call whose function has made this one, until this one begins. A chain of them may be endless. */
  outer: Call | undefined
}

/** Owns the async context of a function, also after the function was given up. */
class CallScope {
  /** Cleared when the function ends, because a context keeps those around it alive. */
  call: Call | undefined
}

/** Whether the running code was called from the function of a turn that has not returned. */
export function runsInTurn(): boolean {
  return innermostOwner(CallScope)?.call !== undefined
}

/** The method from which the running code was called, if it has not returned. */
export function runningMethod(): MethodHooks | undefined {
  return innermostOwner(CallScope)?.call?.update.method
}

/**
 * A function or a codec whose promise has not settled. Its deadline runs only while somebody waits, so the process can
 * exit.
 */
interface PendingFunction extends RunningCall {
  readonly deadline: number
  /** Frees its place in the window of the `LoopBudget`. */
  leave(): void
  giveUp(): void
}

const maxWaiting = 10_000
/** An input or a state of this size takes no more memory than its call. */
const smallBytes = 4_096

/** After copying so much state, a queue lets the event loop run. An update counts as 500 more. */
const charactersPerTick = 1_000_000

export class TurnQueue implements WritesOwner {
  readonly storage: EntityStorage
  readonly #context: QueueContext
  readonly #writes: EntityWrites
  #reads: EntityReads | undefined
  #waiting: Call[] = []
  /** Set while the queue waits in the `MemoryBudget`. */
  #resume: (() => void) | undefined
  /** The `MemoryBudget` has admitted the queue. That lasts until it is empty, because its state stays in memory. */
  #hasRoom = false
  /** How much the pending function counts in the `MemoryBudget`. */
  #runningBytes = 0
  /** Set while `#advance` runs, or will be called again. */
  #isRunning = false
  /** The write holds one message, on which no waiting update rests. */
  #isWritingAlone = false
  /** The call whose function has neither returned nor been given up. Its update may have been rejected already. */
  #current: Call | undefined
  /** The last update that `holdsMessages`, until its write has settled. */
  #holder: Update | undefined
  #pending: PendingFunction | undefined
  /** The update whose place in the window the current one uses. */
  #lender: Update | undefined
  #charactersCopied = 0
  /** The work of `whileUnloaded`. It never rejects. */
  #directWrite: Promise<unknown> | undefined
  /** When a function was last given up, in monotonic ms. */
  #gaveUpAt: number | undefined

  constructor(context: QueueContext, storage: EntityStorage) {
    this.storage = storage
    this.#context = context
    this.#writes = new EntityWrites(context, this)
  }

  /** Whether the running code was called from the function that this entity waits for. */
  get isCalledWithin(): boolean {
    return this.#current !== undefined && isCalledWithin(this.#current.scope)
  }

  /** Whether no load, function or write is running. */
  get isAtRest(): boolean {
    return !this.#isRunning && !this.#writes.isWriting
  }

  get isLoaded(): boolean {
    return this.#writes.committed !== undefined
  }

  /** Whether a load would have to read id records besides the state. */
  get hasIdRecords(): boolean {
    return this.#writes.committed?.ids.hasRecords === true
  }

  /** Roughly the size of the state, the ids and the timers that are held in memory. */
  get bytes(): number {
    const { state, committed, timers } = this.#writes
    return (state?.encoded.length ?? 0) + (committed?.ids.charactersInMemory ?? 0) + charactersOfTimers(timers)
  }

  /** Identifies the update whose function has not returned. */
  get current(): object | undefined {
    return this.#current
  }

  /** Calls `change` at once if the queue is at rest and the state is in memory. Rejects, and never throws. */
  update(change: EntityChange<never, unknown>, options: UpdateOptions, caller: UpdateCaller): Promise<unknown> {
    try {
      checkUpdate(change, options)
      this.#checkAdmission(options.signal, caller)
    } catch (error) {
      return Promise.reject(error)
    }
    if (this.#waiting.length + this.#writes.count >= maxWaiting) return this.#refuse(this.#tooManyError())
    const calledAt = this.#context.runtime.monotonicNow()
    const update = new Update(change as Update['change'], options, caller, calledAt)
    const { signal, onReplay } = options
    if (signal !== undefined) {
      update.unlink = whenAborted(signal, () => {
        this.#dequeue(update)
        trackNoEffect(signal)
        update.reject(signal.reason)
      })
    }
    if (this.#overtakes(update)) return update.answer
    const call = this.#enqueue(update)
    if (this.#resume !== undefined && isInner(call)) this.#context.memory.enqueue('inner', this.#resume)
    if (!this.#isRunning) this.#advance()
    else if (this.#pending !== undefined) this.#context.deadlines.add(this.#pending)
    if (caller.call !== undefined && !update.isApplied)
      caller.call.dequeue = (error) => {
        this.#dequeue(update)
        update.reject(error)
      }
    if (onReplay === undefined) return update.answer
    return update.answer.then((answer) => {
      if (update.isReplay) void this.#reportReplay(onReplay)
      return answer
    })
  }

  /** Calls `use` with a copy of a committed state. It waits for no turn. */
  read<T>(use: (state: object) => T, call: MethodCall): Promise<T> {
    this.#reads ??= new EntityReads(this.#context, this.storage, this.#writes)
    return this.#reads.read(use, call)
  }

  /** Never rejects. The update has taken effect, so a failure of the callback must not tell its caller otherwise. */
  async #reportReplay(onReplay: () => unknown): Promise<void> {
    try {
      await onReplay()
    } catch (error) {
      const { names } = this.storage
      const message = `onReplay of an update of ${named(names)} has thrown: ${thrownText(error)}. The update has still taken effect; fix onReplay`
      this.#context.warn({ ...names, err: error }, message)
    }
  }

  /**
   * Deletes expired id records, while `mayWrite` holds. It calls no function and no codec.
   * @throws the error of a write
   */
  async deleteExpiredIds(mayWrite: () => boolean): Promise<void> {
    const writes = this.#writes
    if (this.isAtRest && writes.committed?.ids.mayLack() === true) writes.committed = undefined
    const mustLoad = writes.committed === undefined
    if (mustLoad) {
      if (this.#isRunning) return
      this.#isRunning = true
      await this.#load(this.#context.runtime.monotonicNow())
      this.#advance()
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
    if (!this.isAtRest)
      throw retriableError(`${aTurnOf(this.#context.settings, this.storage.names)} is running; retry the call`)
    this.#isRunning = true
    this.#writes.committed = undefined
    try {
      const written = write()
      this.#directWrite = written.catch(() => undefined)
      return await written
    } finally {
      this.#directWrite = undefined
      this.#advance()
    }
  }

  /** Call it when a handle has ended. Its waiting updates are rejected at their turn. */
  trackEnded(caller: UpdateCaller): void {
    if (this.#current?.update.caller === caller) this.#current.update.reject(caller.endError)
  }

  /** Call it when all handles have ended. Resolves when no write is left; it does not wait for a function. */
  async settle(): Promise<void> {
    for (const { update } of this.#takeUnreturned()) update.reject(update.caller.endError)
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

  oldestCall(): number {
    return this.#waiting[0]?.update.calledAt ?? this.#context.runtime.monotonicNow()
  }

  written(failure?: Parameters<WritesOwner['written']>[0]): void {
    if (this.#holder?.isSettled === true) this.#holder = undefined
    if (failure === undefined) this.#context.failures.succeeded(() => this.#subject)
    else this.#trackFailure(failure.error)
    if (failure !== undefined && !this.#isWritingAlone) this.#failUnreturned(failure.behind)
  }

  get #subject(): string {
    return `${this.#context.settings.isDefinition ? 'methods' : 'updates'} of '${this.storage.names.entity}'`
  }

  #checkAdmission(signal: AbortSignal | undefined, { call }: UpdateCaller): void {
    trackNoEffect(signal)
    signal?.throwIfAborted()
    if ((call?.failure ?? call?.cycleTimer) !== undefined || !this.isCalledWithin) return
    const message = `update() of ${named(this.storage.names)} was called inside an update of the same entity, and would wait for itself; change the state that the function was given`
    throw coordinationError('CONFIG', message, { option: 'update' })
  }

  /** Stores the failure of a call while a function runs. The state stays as it is, so that function is not affected. */
  #overtakes(update: Update): boolean {
    if (update.caller.call?.failure === undefined || this.#pending === undefined) return false
    const { committed, state } = this.#writes
    if (committed === undefined || state === undefined || this.#lacksIdsFor(update)) return false
    return this.#answersById(update, state, this.oldestCall())
  }

  /** The summary of unread records includes expired ids, so no update is refused by it alone. */
  #lacksIdsFor(update: Update): boolean {
    const ids = this.#writes.committed?.ids
    if (update.id === undefined || ids?.mayLack() !== true) return false
    const size = this.#writes.idsSize(this.oldestCall())
    return (
      ids.mayLack(deadlineOfIds(update)) ||
      refusalOfNewId(this.#context.settings, this.storage.names, size) !== undefined
    )
  }

  #enqueue(update: Update): Call {
    const scope = new CallScope()
    const outer = innermostOwner(CallScope)?.call
    const call = { queue: this, update, scope, outer, tracked: trackCallback(scope, update.change) }
    scope.call = call
    this.#waiting = appended(this.#waiting, call)
    // The caller of an update that is given up hears that it has no effect. So what it has asked for must not begin.
    if (outer !== undefined) update.dependOn(outer.update, () => this.#cancel(update, outer))
    return call
  }

  #dequeue(update: Update): void {
    const index = this.#waiting.findIndex((call) => call.update === update)
    if (index >= 0) this.#waiting.splice(index, 1)
    this.#restIfEmpty()
  }

  /** A queue that waited for memory without a call would keep its entity from being released. */
  #restIfEmpty(): void {
    if (this.#resume === undefined || this.#waiting.length > 0) return
    this.#leaveMemoryQueue()
    this.#isRunning = false
  }

  #leaveMemoryQueue(): void {
    if (this.#resume !== undefined) this.#context.memory.leaveQueue(this.#resume)
    this.#resume = undefined
  }

  get #demand(): Demand {
    if (this.#waiting.some(isInner)) return 'inner'
    const next = this.#waiting[0]
    const hasLargeInput = next !== undefined && inputBytesOf(next.update) > smallBytes
    return this.#writes.committed === undefined || hasLargeInput ? 'heavy' : 'light'
  }

  /** False if the next call has to wait for memory. `#advance` is then called again. */
  #findsRoom(): boolean {
    const { memory } = this.#context
    const call = this.#waiting[0]
    if (this.#hasRoom || call === undefined || call.update.caller.delivery !== undefined) return true
    const demand = this.#demand
    this.#hasRoom = memory.admits(demand)
    if (!this.#hasRoom) this.#awaitRoom(call, demand)
    return this.#hasRoom
  }

  #awaitRoom({ tracked }: Call, demand: Demand): void {
    const { memory } = this.#context
    if (this.#writes.isWriting) return void this.#writes.progress().then(() => this.#advance())
    // Nothing else counts the states of the queues that wait.
    if (memory.waiting * this.bytes > memory.maxBytes) this.#writes.committed = undefined
    this.#resume = () => {
      this.#leaveMemoryQueue()
      this.#hasRoom = true
      tracked.caller.runInAsyncScope(this.#advance, this)
    }
    memory.enqueue(demand, this.#resume)
  }

  #cancel(update: Update, outer: Call): void {
    const { names } = this.storage
    const message = `${aTurnOf(this.#context.settings, names)} had no effect, because it was called inside ${this.#context.settings.isDefinition ? 'a method' : 'an update'} of ${named(outer.queue.storage.names)}, which was aborted or is in a call cycle; look for a timeout there, or for entities that await each other`
    const role = `${names.fleet}/${names.entity}`
    const error = coordinationError('TRANSACTION_ABORTED', message, { role }, { cause: outer.update.signal.reason })
    this.#dequeue(update)
    update.endTurn()
    update.resolve(rejectedAfterYield(finalRefusal(error)))
  }

  /**
   * Cancels the inner updates by which entities wait for each other in a cycle with `overdue`. Otherwise its end would
   * let one of them begin just before its own outer update runs out of time. True if this entity is in such a cycle.
   */
  #cancelCycle(overdue: TurnQueue, seen: Set<TurnQueue>): boolean {
    let isInCycle = false
    seen.add(this)
    for (const { update, outer } of this.#waiting.slice()) {
      if (outer === undefined || outer.queue.#current !== outer) continue
      if (outer.queue !== overdue && (seen.has(outer.queue) || !outer.queue.#cancelCycle(overdue, seen))) continue
      this.#cancel(update, outer)
      isInCycle = true
    }
    return isInCycle
  }

  #refuse(error: Error): Promise<never> {
    this.#trackFailure(error)
    return rejectedAfterYield(error)
  }

  /** Runs the waiting calls until one has to wait. Whatever it waits for calls this again. */
  #advance(isAdmitted = false): void {
    const { budget, memory } = this.#context
    this.#isRunning = true
    for (let mayBegin = isAdmitted; this.#pending === undefined; mayBegin = false) {
      if (!this.#findsRoom()) return
      const obstacle = this.#obstacle()
      if (obstacle !== undefined) return void obstacle.then(() => this.#advance())
      const call = this.#waiting[0]
      const { state } = this.#writes
      if (call === undefined || state === undefined) {
        this.#isRunning = this.#hasRoom = false
        this.#charactersCopied = 0
        return
      }
      // An outer function may hold the place in the window that this call would wait for. So it lends that place, but
      // to one call at a time, because it may have made hundreds.
      const lender = call.outer?.update.hasLentPlace === false ? call.outer.update : undefined
      if (!mayBegin && !budget.admits(lender !== undefined)) {
        const bytes = bytesInUse(call.update, state.encoded.length)
        const begin = (): void => {
          memory.hold(-bytes)
          // The queue has the async context of whoever has joined it first.
          call.tracked.caller.runInAsyncScope(this.#advance, this, true)
        }
        memory.hold(bytes)
        return void budget.enqueue(call.update.caller.delivery !== undefined, begin)
      }
      if (lender !== undefined) lender.hasLentPlace = true
      this.#lender = lender
      this.#current = this.#waiting.shift()
      this.#run(call, state)
      if (this.#pending === undefined) this.#vacate()
    }
  }

  /** Returns the next call's wait for a write, a turn of the event loop, or the state. That wait never rejects. */
  #obstacle(): Promise<void> | undefined {
    const writes = this.#writes
    this.#isWritingAlone &&= writes.isWriting
    if (this.#isWritingAlone) return writes.progress()
    const update = this.#waiting[0]?.update
    if (update === undefined) return undefined
    if (this.#charactersCopied > charactersPerTick) {
      this.#charactersCopied = 0
      return yieldToEventLoop(this.#context.runtime)
    }
    if (update.caller.delivery?.commitsAlone === true ? writes.isWriting : writes.isFull) return writes.progress()
    // The holder's own batch receives no further message, so its other updates need not wait.
    const isHeld = update.caller.delivery !== undefined && (this.#holder?.caller ?? update.caller) !== update.caller
    if (isHeld && writes.isWriting) return writes.progress()
    const loading = writes.committed === undefined ? this.#load(update.calledAt, deadlineOfIds(update)) : undefined
    if (loading !== undefined || !this.#lacksIdsFor(update)) return loading
    if (writes.isWriting) return writes.progress()
    writes.committed = undefined
    return this.#load(update.calledAt)
  }

  /** Returns a promise, which never rejects, only if a record has to be read. A failure rejects all waiting updates. */
  #load(calledAt: number, deadline?: number): Promise<void> | undefined {
    const { memory } = this.#context
    const take = (loaded: LoadedEntity): void => {
      if (this.#skipsMessages(loaded)) return
      this.#writes.committed = committedEntity(this.#context.settings, this.storage.names, loaded)
    }
    const fail = (error: unknown): void => {
      this.#trackFailure(error)
      this.#failUnreturned(error)
    }
    try {
      const loading = this.#hasRoom
        ? memory.load(this.storage, calledAt, deadline)
        : this.storage.load(calledAt, deadline)
      if (!(loading instanceof Promise)) return void take(loading)
      const arrived = (loaded: LoadedEntity): void => {
        const isLarge = (loaded.state?.value.length ?? 0) > smallBytes
        if (this.#hasRoom && isLarge && memory.isOverdrawnFor(this.#demand)) this.#hasRoom = false
        else take(loaded)
      }
      return loading.then(arrived).catch(fail)
    } catch (error) {
      return void fail(error)
    }
  }

  /** True if only messages wait for the state, and they have no memory for it. Their mailbox tries again. */
  #skipsMessages({ state }: LoadedEntity): boolean {
    const delivery = this.#waiting[0]?.update.caller.delivery
    if (delivery === undefined || state === undefined || delivery.takesState(state.value.length)) return false
    if (this.#waiting.some(({ update }) => update.caller.delivery !== delivery)) return false
    for (const { update } of this.#waiting.splice(0)) update.resolve(undefined)
    return true
  }

  /** Leaves `#pending` set if the codec or the function has returned a promise. */
  #run(call: Call, stored: ShapedState): void {
    const { update } = call
    const { endError } = update.caller
    update.stateBytes = stored.encoded.length + charactersOfTimers(this.#writes.timers)
    this.#charactersCopied += stored.encoded.length + 500
    if (endError !== undefined) return void update.reject(endError)
    if (this.#answersById(update, stored, update.calledAt)) return
    try {
      const before = (update.caller.call ?? update.caller).ignoresState
        ? encodeInitial(this.#context.settings, this.storage.names)
        : stored
      const state = currentState(this.#context.settings, this.storage.names, before)
      if (!(state instanceof Promise)) return void this.#call(call, before, state)
      this.#await(
        state,
        (decoded: object) => (update.isSettled ? undefined : this.#call(call, before, decoded)),
        (error) => (this.#current === call ? this.#failToDecode(error) : undefined),
      )
    } catch (error) {
      this.#failToDecode(error)
    }
  }

  /** True if the update needs no function: its id is known or is one too many, or it only stores a failure. */
  #answersById(update: Update, state: ShapedState, oldestCall: number): boolean {
    const { id } = update
    const { call } = update.caller
    if (id === undefined) return false
    const { settings } = this.#context
    const known = storedOutcome(settings, this.storage, this.#writes, update, id)
    if (known !== undefined) {
      update.isReplay = true
      this.#end(update, known)
      return true
    }
    const refusal = refusalOfNewId(settings, this.storage.names, this.#writes.idsSize(oldestCall))
    if (refusal !== undefined) {
      update.endTurn()
      update.resolve(this.#refuse(refusal))
      return true
    }
    if (call?.failure === undefined) return false
    const stored = { id: call.failureId, answer: JSON.stringify(call.failure), deadline: call.latestDeadline }
    call.hasStoredFailure = true
    this.#end(update, { kind: 'wrote', result: call.failure, state, id: stored })
    return true
  }

  #failToDecode(error: unknown): void {
    const { settings, shapeRefusals, warn } = this.#context
    const isOfShape = this.#writes.state?.shape !== settings.migrations.length && isCoordinationError(error, 'SCHEMA')
    if (isOfShape && shapeRefusals.trackRefusal(error.message))
      warn({ ...this.storage.names, err: error }, error.message)
    // The next update reads the record again, because somebody may have repaired it.
    if (!this.#writes.isWriting) this.#writes.committed = undefined
    this.#trackFailure(error)
    this.#failUnreturned(error)
  }

  /** The only place that calls a user's function. */
  #call(call: Call, before: ShapedState, decoded: object): void {
    const { update, tracked, scope } = call
    const { settings } = this.#context
    const { names } = this.storage
    const end = (outcome: UpdateOutcome): void => {
      tracked.end()
      scope.call = undefined
      this.#end(update, outcome)
    }
    const threw = (error: unknown): void => end({ kind: 'threw', result: error })
    const returned = (result: unknown): void => end(outcomeOf(this.#context, names, update, given, result))
    let given: GivenState
    let answer: unknown
    call.outer = undefined
    try {
      given = { before, decoded, encode: encoderOfChange(settings, names, decoded, before) }
      update.beginTurn()
      answer = tracked.run(decoded, new UpdateTurn(update, this.storage, this.#context, this.#writes))
      if (isThenable(answer)) return void this.#await(Promise.resolve(answer), returned, threw)
    } catch (error) {
      return void threw(error)
    }
    returned(answer)
  }

  #end(update: Update, outcome: UpdateOutcome): void {
    update.endTurn()
    // A function that was given up may throw the reason of its signal, which is not its fault.
    if (outcome.kind === 'threw' && !update.isSettled) update.fault ??= { error: outcome.result }
    const { endError, delivery } = update.caller
    // A member keeps its token when it gives an entity away, so the broker would accept a write after the term.
    if (endError !== undefined) update.reject(endError)
    if (!update.isSettled) this.#writes.add(update, outcome)
    update.isApplied = !update.isSettled && outcome.kind === 'wrote'
    if (update.isApplied) this.#isWritingAlone = delivery?.commitsAlone === true
    if (update.isApplied && update.holdsMessages) this.#holder = update
    update.stateBytes = Math.max(update.stateBytes, outcome.state?.encoded.length ?? 0)
    if (!update.isSettled) delivery?.returned()
  }

  /** The queue goes on when the promise has settled, or at the deadline, which a codec and its function share. */
  #await<T>(promise: Promise<T>, fulfilled: (value: T) => void, rejected: (error: unknown) => void): void {
    const { runtime, settings, budget, deadlines, userWork } = this.#context
    const { fleet, entity } = this.storage.names
    const pending: PendingFunction = {
      kind: settings.isDefinition ? 'a method of the entity' : 'an update or `receive` of the entity',
      name: `${fleet}/${entity}`,
      deadline: this.#pending?.deadline ?? runtime.monotonicNow() + settings.timeoutMs,
      leave: this.#pending?.leave ?? budget.occupy(),
      // Calls of other entities share the timer.
      giveUp: () => this.#current?.tracked.caller.runInAsyncScope(this.#giveUp, this, pending),
    }
    const after =
      <Value>(handle: (value: Value) => void) =>
      (value: Value): void => {
        handle(value)
        userWork?.end(pending)
        deadlines.delete(pending)
        if (this.#pending !== pending) return
        this.#vacate()
        this.#advance()
      }
    this.#pending = pending
    if (this.#current !== undefined)
      this.#holdRunning(bytesInUse(this.#current.update, this.#current.update.stateBytes))
    if (this.#current !== undefined) this.#current.update.overdueAt = pending.deadline
    userWork?.begin(pending)
    deadlines.add(pending)
    promise.then(after(fulfilled), after(rejected))
  }

  #holdRunning(bytes: number): void {
    this.#context.memory.holdRunning(bytes - this.#runningBytes)
    this.#runningBytes = bytes
  }

  /** Makes room for the next call. */
  #vacate(): void {
    this.#pending?.leave()
    this.#holdRunning(0)
    if (this.#lender !== undefined) this.#lender.hasLentPlace = false
    this.#current = this.#pending = this.#lender = undefined
  }

  /** The function works on a copy of the state, so it can harm no later one. */
  #giveUp({ deadline }: PendingFunction): void {
    const { runtime, settings } = this.#context
    const { names } = this.storage
    const overdue = this.#current?.update
    const isMessage = overdue?.caller.delivery !== undefined
    const error = overdueError(names, settings, isMessage)
    if (!isMessage || settings.retry === undefined) this.#trackFailure(error, deadline - settings.timeoutMs)
    this.#cancelCycle(this, new Set())
    if (overdue !== undefined) overdue.fault = { error }
    overdue?.fail(error)
    // Otherwise the last of a queue of such functions would wait for the time of all the others.
    const last = this.#waiting.findLastIndex(({ update }) => update.calledAt < (this.#gaveUpAt ?? update.calledAt))
    const message = `${aTurnOf(this.#context.settings, names)} had no effect, because two calls queued before it ran for more than ${settings.timeoutMs} ms each; retry it`
    for (const { update } of this.#waiting.splice(0, last + 1)) update.fail(abortedError(names, message))
    this.#gaveUpAt = runtime.monotonicNow()
    this.#stopWaiting()
    this.#vacate()
    this.#advance()
  }

  #stopWaiting(): void {
    if (this.#pending === undefined) return
    this.#context.userWork?.giveUp(this.#pending)
    this.#context.deadlines.delete(this.#pending)
    // The function may never return, and the budget outlives this queue.
    this.#holdRunning(0)
  }

  /** Empties the queue. Returns all calls whose function has not returned. */
  #takeUnreturned(): readonly Call[] {
    const waiting = this.#waiting.splice(0)
    this.#restIfEmpty()
    return this.#current === undefined ? waiting : [this.#current, ...waiting]
  }

  #failUnreturned(error: unknown): void {
    for (const { update } of this.#takeUnreturned()) update.fail(error)
  }

  #tooManyError(): Error {
    const message = `${aTurnOf(this.#context.settings, this.storage.names)} was refused: ${maxWaiting} ${this.#context.settings.isDefinition ? 'calls' : 'updates'} of that entity wait already; retry it when they have settled`
    return finalRefusal(overloadError(message))
  }

  #trackFailure(error: unknown, beganAt?: number): void {
    if (!isCallersDoing(error)) this.#context.failures.failed(this.#subject, error, beganAt)
  }
}

function isInner({ outer, update }: Call): boolean {
  return outer !== undefined || update.caller.call?.isInner === true
}

function inputBytesOf({ caller }: Update): number {
  return caller.call?.inputBytes ?? 0
}

/** A message counts in its slot instead. */
function bytesInUse(update: Update, stateBytes: number): number {
  return update.caller.delivery === undefined ? stateBytes + inputBytesOf(update) : 0
}

/** A caller that repeats at once then does not block the event loop. */
async function rejectedAfterYield(error: Error): Promise<never> {
  await nextTurn()
  throw error
}
