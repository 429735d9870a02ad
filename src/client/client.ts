/**
 * `CoordinationClient`, which applications use. It checks arguments, hands each call to the folder that does the work, and winds everything up
 * when it is closed.
 */
// For the declarations of users whose `lib` does not name it.
/// <reference lib="esnext.disposable" preserve="true" />

import { withCallerLines } from '../base/caller-lines.js'
import { type CoordinationError, coordinationError, retriableError } from '../base/errors.js'
import { linkedSignal, withSignal } from '../base/linked-signal.js'
import { checkWork } from '../base/option-checks.js'
import { waitAtMost } from '../base/runtime.js'
import { batchesOf } from '../consumer/batches.js'
import type { ReadBatch } from '../consumer/messages.js'
import { type ReadOptions, readPlanOf, type TableOptions } from '../consumer/options.js'
import { plainOwner } from '../consumer/owner.js'
import { tableOf } from '../consumer/table.js'
import type { PastTerm } from '../election/history.js'
import { renewsWithMargin } from '../election/policy.js'
import type { LeadershipStatus } from '../election/status.js'
import { parseRole } from '../format/names.js'
import { FencingToken } from '../format/token.js'
import { aloneIn } from '../jobs/journal.js'
import { type OncePerOptions, runOncePer } from '../jobs/once.js'
import { type DueRun, type PastRun, runsOf } from '../jobs/runs.js'
import { type ScheduleOptions, scheduledWork } from '../jobs/schedule.js'
import type { ClusterConnection } from '../kafka/requests/connection.js'
import { timerAt } from '../kafka/requests/deadline.js'
import {
  type AcquireOptions,
  type AskOptions,
  type DeposeOptions,
  type DescribeOptions,
  type LeadOptions,
  leaseOptionsOf,
  listOfRoles,
  type Question,
} from '../options/call-options.js'
import { type ClientOptions, settingsOf } from '../options/settings.js'
import { Campaigns } from '../roles/campaign/campaigns.js'
import { Leads } from '../roles/campaign/leads.js'
import { checkTokenOf, describeAll, describeRole } from '../roles/observe/describe.js'
import { historyOf } from '../roles/observe/history.js'
import { Watch } from '../roles/observe/watch.js'
import { deposeHolder } from '../roles/operate/depose.js'
import {
  type PreparedTopic,
  type PrepareTopicOptions,
  prepareCoordinationTopic,
} from '../roles/operate/prepare-topic.js'
import { type Leadership, termOf } from '../roles/term/leadership.js'
import { connect } from '../services/connect.js'
import type { ClientHealth } from '../services/health.js'
import { type ClientServices, openServices } from '../services/services.js'
import { diagnosticsTo } from '../telemetry/diagnostics.js'
import { type StatusWithNote, withNote } from '../topics/notes-view.js'
import { progressText } from '../topics/read/first-reads.js'
import type { VerifyFinding } from '../verify/finding.js'
import { verifyCluster } from '../verify/verify.js'
import { checkOptionsOf } from './option-tables.js'
import { type Closer, type FleetStats, lendInternals } from './shared-parts.js'

const defaultCloseTimeoutMs = 10_000
/** A seal without its tombstone would keep the next member waiting longer than no resignation at all. */
const minResignationMs = 250

/**
 * Elects leaders on a Kafka cluster, and reports who leads. A role is the name of what one member (process) leads at a
 * time, and a term is one member's uninterrupted time as its leader.
 *
 * One client per process serves all its roles. It connects at the first call, and then keeps the process alive until
 * `close`.
 */
export class CoordinationClient implements AsyncDisposable {
  readonly #services: ClientServices
  readonly #campaigns: Campaigns
  readonly #leads: Leads
  readonly #closers = new Set<Closer>()
  readonly #closing = new AbortController()
  #closed: Promise<void> | undefined

  /**
   * Creates the client without contacting Kafka.
   *
   * @throws `CONFIG` for a bad option; `UNSUPPORTED` if `kafka` or Node.js lacks a needed feature.
   */
  constructor(options: ClientOptions) {
    const settings = settingsOf(options)
    const diagnostics = diagnosticsTo(settings.logger)
    const connection: ClusterConnection = connect(options.kafka, settings, diagnostics)
    this.#services = openServices(settings, connection, diagnostics)
    this.#campaigns = new Campaigns(this.#services, this.#closing.signal)
    this.#leads = new Leads(this.#services, this.#campaigns, this.#closing.signal)
    const fleets = new Set<{ readonly stats: () => FleetStats; readonly leave: Closer }>()
    let isShuttingDown = false
    lendInternals(this, {
      services: this.#services,
      closing: this.#closing.signal,
      ask: (options, what, question) => this.#ask(options, what, question),
      acquire: (role, signal) => this.#campaigns.acquire(role, { signal }),
      onClose: (closer) => addUntilUndone(this.#closers, closer),
      registerFleet: (stats, leave) => addUntilUndone(fleets, { stats, leave }),
      fleets: () => [...fleets].map(({ stats }) => stats()),
      leaveFleets: async (timeoutMs) => {
        isShuttingDown = true
        await Promise.all([...fleets].map(({ leave }) => leave(timeoutMs)))
      },
      isShuttingDown: () => isShuttingDown,
      closeWithin: (timeoutMs) => {
        this.#closed ??= this.#closeWithin(timeoutMs)
        // An earlier `close` with a bad option rejects, and its caller has got that error.
        return this.#closed.catch(() => undefined)
      },
    })
    if (!renewsWithMargin(settings.policy)) {
      const { renewIntervalMs, leaseMs } = settings.policy
      diagnostics.warn(
        {},
        `renewIntervalMs ${renewIntervalMs} is above a third of leaseMs ${leaseMs}: one lost renewal can cost the term`,
      )
    }
  }

  /** The name of this member in the queue of each role. */
  get memberId(): string {
    return this.#services.settings.memberId
  }

  /**
   * Joins the election for the role, and resolves when this member leads it. Without a signal it waits for ever. When
   * the signal aborts, the member leaves the queue, if the broker answers. A client has at most one campaign for each
   * role.
   *
   * @throws the signal's reason; at once the errors that waiting cannot fix: `SUPERSEDED`, `CONFIG`, `UNAUTHORIZED`,
   * `UNSUPPORTED`, `TOPIC` and `CLOSED`.
   */
  async acquire(role: string, options: AcquireOptions = {}): Promise<Leadership> {
    this.#throwIfClosed()
    const parsed = parseRole(role)
    checkOptionsOf.acquire(options, this.#services.diagnostics)
    try {
      return await this.#campaigns.acquire(parsed, options)
    } catch (error) {
      throw withCallerLines(error, options.signal?.reason)
    }
  }

  /**
   * Like `acquire`, but does not wait for another member. Resolves with undefined, and leaves the queue again, if
   * another member leads or is ahead in the queue.
   *
   * @throws as `acquire`; `WEDGED`; `TRANSPORT` if the cluster does not answer.
   */
  async tryAcquire(role: string, options: AcquireOptions = {}): Promise<Leadership | undefined> {
    this.#throwIfClosed()
    const parsed = parseRole(role)
    checkOptionsOf.tryAcquire(options, this.#services.diagnostics)
    try {
      return await this.#campaigns.tryAcquire(parsed, options)
    } catch (error) {
      throw withCallerLines(error, options.signal?.reason)
    }
  }

  /**
   * Runs `work` whenever this member leads the role. After a lost term, `lead` waits for `work` to settle and joins the
   * election again, so two calls of `work` never overlap.
   *
   * When `work` returns, the member resigns and `lead` resolves with the value. When `work` throws during the term, the
   * member resigns and `onError` decides. When the signal aborts, `leadership.signal` aborts with its reason, `work`
   * gets one lease (at least 10 s) to settle, and `lead` resolves.
   *
   * @throws what `work` threw, unless `onError` is `retry`; the errors that waiting cannot fix, as `acquire`.
   */
  async lead<T>(
    role: string,
    work: (leadership: Leadership) => Promise<T>,
    options: LeadOptions = {},
  ): Promise<T | undefined> {
    this.#throwIfClosed()
    checkWork(work)
    checkOptionsOf.lead(options, this.#services.diagnostics)
    return await this.#leads.run(parseRole(role), work, options)
  }

  /**
   * Leads the role and runs `work` at each due time, one run at a time. `cron` has five fields, such as `0 3 * * *`, or six with the seconds
   * first. A run whose end is recorded is never repeated, whatever the members' clocks say. A `work` that throws fails its own run only; if
   * `leadership.signal` had aborted, the run counts as cut off. Resolves when the signal aborts or the client is closed.
   *
   * @throws as `acquire`; `REFUSED` where the broker refuses the records of runs.
   */
  async schedule(
    role: string,
    cron: string,
    work: (leadership: Leadership, run: DueRun) => Promise<void>,
    options: ScheduleOptions = {},
  ): Promise<void> {
    this.#throwIfClosed()
    checkOptionsOf.schedule(options, this.#services.diagnostics)
    const scheduled = await scheduledWork(this.#services, parseRole(role), cron, work, options)
    const alone = (leadership: Leadership): Promise<never> => aloneIn(termOf(leadership), () => scheduled(leadership))
    await this.#leads.run(parseRole(role), alone, { ...leaseOptionsOf(options), signal: options.signal })
  }

  /**
   * Runs `work` unless a run of the leadership's role began within the last `periodMs`, and records it as a run. It is for
   * jobs that an outside scheduler starts on several machines. Resolves with whether `work` was called.
   *
   * @throws what `work` threw, after the run was recorded as failed; as `Leadership.note`.
   */
  async runOncePer(
    leadership: Leadership,
    periodMs: number,
    work: (leadership: Leadership, run: DueRun) => Promise<void>,
    options: OncePerOptions = {},
  ): Promise<boolean> {
    this.#throwIfClosed()
    checkOptionsOf.runOncePer(options, this.#services.diagnostics)
    return await aloneIn(termOf(leadership), () => runOncePer(this.#services, leadership, periodMs, work, options))
  }

  /**
   * Removes the note and the runs of a role. Only a leader may write them, so this leads the role for a moment. Resolves
   * with `nothing` if the role had neither, with `not-free` if another member leads or goes first, and with
   * `no-topic` if there is no notes topic.
   *
   * @throws as `tryAcquire` and `Leadership.note`.
   */
  async forget(
    role: string,
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): Promise<'removed' | 'nothing' | 'not-free' | 'no-topic'> {
    const parsed = parseRole(role)
    checkOptionsOf.forget(options, this.#services.diagnostics)
    const hasTopic = await this.#ask(options, `forget('${role}')`, (deadline) =>
      this.#services.notes.readIfPresent([], deadline),
    )
    if (!hasTopic) return 'no-topic'
    const leadership = await this.#campaigns.tryAcquire(parsed, options)
    if (leadership === undefined) return 'not-free'
    try {
      return (await termOf(leadership).notes.forget()) ? 'removed' : 'nothing'
    } finally {
      await leadership.resign()
    }
  }

  /**
   * Lists the last 32 runs of a role's job, newest first. While a leader has a schedule for the role, the list begins
   * with the run that is due next.
   *
   * @throws as `describe`.
   */
  async runs(role: string, options: AskOptions = {}): Promise<readonly PastRun[]> {
    const parsed = parseRole(role)
    checkOptionsOf.runs(options, this.#services.diagnostics)
    return await this.#ask(options, `runs('${role}')`, (deadline) => runsOf(this.#services, parsed, deadline))
  }

  /**
   * Reports who leads the role now. It reads the coordination topic and asks the transaction coordinator.
   *
   * @throws the signal's reason; `TOPIC`, `UNAUTHORIZED`, `UNSUPPORTED`, `CLOSED`; `TRANSPORT` if the cluster does not
   * answer.
   */
  async describe(role: string, options: DescribeOptions = {}): Promise<StatusWithNote> {
    const parsed = parseRole(role)
    checkOptionsOf.describe(options, this.#services.diagnostics)
    const { notes, ...ask } = options
    return await this.#ask(ask, `describe('${role}')`, async (deadline) => {
      const status = await describeRole(this.#services, parsed, deadline)
      if (notes !== true) return status
      await this.#services.notes.readIfPresent([parsed], deadline)
      return withNote(status, this.#services.notes.rowsOf(parsed).note)
    })
  }

  /**
   * Lists the status of every role that has a lease, live or expired, or a waiting member.
   *
   * @throws as `describe`.
   */
  async roles(options: AskOptions = {}): Promise<readonly LeadershipStatus[]> {
    checkOptionsOf.roles(options, this.#services.diagnostics)
    return await this.#ask(options, 'roles()', (deadline) => describeAll(this.#services, deadline))
  }

  /**
   * Lists up to 1000 of the role's latest terms, oldest first. It is not an audit log: compaction removes records, and
   * terms under a producer id that the coordinator has forgotten are left out. Each call reads the role's whole
   * partition.
   *
   * @throws as `describe`.
   */
  async history(role: string, options: AskOptions = {}): Promise<readonly PastTerm[]> {
    const parsed = parseRole(role)
    checkOptionsOf.history(options, this.#services.diagnostics)
    return await this.#ask(options, `history('${role}')`, (deadline) => historyOf(this.#services, parsed, deadline))
  }

  /**
   * Watches a role, some roles, or all of them: gives the state of each first, then every change of holder, state or term. A slow reader gets
   * the newest state of a role and misses those in between. Terms of a role never go back. While the cluster is away, the watch waits.
   * `authority` is `unknown` as soon as the lease has changed since the coordinator was asked; `describe` asks it again. Nothing is opened
   * before the first iteration; breaking out of the loop frees everything. With `notes` a status has the role's note, and a new note is a change.
   *
   * @throws `CONFIG`, `CLOSED` at once; the iteration rejects with the signal's reason, `TOPIC`, `UNAUTHORIZED`, `UNSUPPORTED`, `CLOSED`.
   */
  watch(
    roles?: string | readonly string[],
    options: { readonly signal?: AbortSignal | undefined; readonly notes?: boolean | undefined } = {},
  ): AsyncIterableIterator<StatusWithNote> {
    this.#throwIfClosed()
    checkOptionsOf.watch(options, this.#services.diagnostics)
    const watched = roles === undefined ? undefined : new Set(listOfRoles(roles).map(parseRole))
    return new Watch(this.#services, watched, [options.signal, this.#closing.signal], options.notes)
  }

  /**
   * Reads the committed messages of topics, in batches. It needs no role and no consumer group. Breaking out of the loop
   * frees everything.
   *
   * @throws `CONFIG`, `CLOSED` at once. The iteration rejects with the signal's reason; `REFUSED` for a missing topic;
   * `UNAUTHORIZED`; `UNSUPPORTED` for a missing codec; `FORMAT` for a damaged batch; `TRANSPORT` if no broker answers at first.
   */
  read(topics: string | readonly string[], options: ReadOptions = {}): AsyncIterableIterator<ReadBatch> {
    this.#throwIfClosed()
    return batchesOf(plainOwner(this.#services, {}, this.#closing.signal), readPlanOf('client.read', topics, options))
  }

  /**
   * The newest committed value of each key of a topic, without deleted keys. It reads the whole topic, so that should be
   * compacted. It waits for transactions that are open at the call.
   *
   * @throws as `read`; `FORMAT` for a key that is not UTF-8.
   */
  async table(topic: string, options: TableOptions = {}): Promise<Map<string, Buffer>> {
    this.#throwIfClosed()
    return await tableOf(
      plainOwner(this.#services, {}, this.#closing.signal),
      readPlanOf('client.table', topic, options),
    )
  }

  /**
   * Ends the term of whoever holds the role, for operators. When this resolves, the broker refuses the holder's token, and the next member in the
   * queue leads. A process that runs `lead` queues again behind all others. Returns the state that was ended; a vacant role is left as it is.
   * Once the token is refused, the rest is done even if the call's time or signal ends it.
   *
   * @throws as `describe`; `WEDGED` where the broker cannot finish the role's last transaction.
   */
  async depose(role: string, options: DeposeOptions = {}): Promise<LeadershipStatus> {
    const parsed = parseRole(role)
    checkOptionsOf.depose(options, this.#services.diagnostics)
    const { token, ...ask } = options
    const only = token === undefined ? undefined : tokenOf(token)
    return await this.#ask(ask, `depose('${role}')`, (deadline) => deposeHolder(this.#services, parsed, deadline, only))
  }

  /**
   * Whether `token` is the newest of the role: `superseded` once a successor or a resignation has made a newer one, `unknown` where neither the
   * topic nor the coordinator can tell. The answer may be out of date when it arrives: call `Leadership.renew` before an action.
   *
   * @throws as `describe`.
   */
  async checkToken(
    role: string,
    token: FencingToken | string,
    options: AskOptions = {},
  ): Promise<'current' | 'superseded' | 'unknown'> {
    const parsedRole = parseRole(role)
    const parsed = tokenOf(token)
    checkOptionsOf.checkToken(options, this.#services.diagnostics)
    return await this.#ask(options, `checkToken('${role}')`, (deadline) =>
      checkTokenOf(this.#services, parsedRole, parsed, deadline),
    )
  }

  /**
   * Reports the health of this client in each of its roles. It sends no request, so a probe may call it often. The
   * client is unhealthy if it is closed, or if in any role:
   *
   * - it has stopped campaigning although nobody asked for that;
   * - it stands by, and has failed for longer than a lease;
   * - it leads, and no renewal was confirmed for half a lease;
   * - its writes or its `work` have failed for a lease;
   * - it leads, and its `read` is held up.
   */
  health(): ClientHealth {
    return this.#services.health.health(!this.#closing.signal.aborted, this.#services.firstReads.slow)
  }

  /**
   * Creates the coordination topic if it is missing and `createTopic` allows it, and checks its settings, as the first
   * call of every client does.
   *
   * With `aboveTerm`, every later term is greater than that one. Use it after the topic was deleted and created again;
   * otherwise terms would begin below those that a database or another fence has seen. It writes up to ten million
   * padding records to each partition, so give it time.
   *
   * @throws as `describe`; `CONFIG` if `aboveTerm` would take more records.
   */
  async prepareTopic(options: PrepareTopicOptions = {}): Promise<PreparedTopic> {
    checkOptionsOf.prepareTopic(options, this.#services.diagnostics)
    const {
      fleet = false,
      notes: withNotes = false,
      durable = [],
      statePartitions,
      placement,
      aboveTerm,
      onProgress,
      ...ask
    } = options
    const withFleet = fleet || durable.length > 0
    const layout = { partitions: statePartitions, isByPartition: placement === undefined ? undefined : true }
    const padding = aboveTerm === undefined ? undefined : { aboveTerm, onProgress }
    return await this.#ask(ask, 'prepareTopic()', (deadline) =>
      prepareCoordinationTopic(this.#services, { withFleet, withNotes, durable, layout, padding }, deadline),
    )
  }

  /**
   * Checks the cluster's settings and permissions and the records of the coordination topic, and returns what is not as wanted, worst first. It
   * changes nothing. What could not be asked is a finding `not-checked`. Each of the library's topics that may be read has a finding
   * `topic-size`, with what a starting process would read of it.
   *
   * @throws the signal's reason; `CLOSED`; `UNAUTHORIZED` where the credentials are refused; `TRANSPORT` where nothing answers.
   */
  async verify(options: AskOptions = {}): Promise<readonly VerifyFinding[]> {
    checkOptionsOf.verify(options, this.#services.diagnostics)
    return await this.#ask(options, 'verify()', (deadline) => verifyCluster(this.#services, deadline), true)
  }

  /**
   * Ends everything: `acquire` rejects with `CLOSED`, works under `lead` are aborted and awaited, leaderships resign,
   * sockets close. A role that is not given up within `timeoutMs` (default 10000) is free once its lease has expired.
   * A resignation that has begun gets 250 ms in any case. A second call returns the promise of the first.
   *
   * @throws `CONFIG` for a bad option, after everything was closed as by default.
   */
  close(options: { timeoutMs?: number | undefined } = {}): Promise<void> {
    this.#closed ??= this.#checkAndClose(options)
    return this.#closed
  }

  /** Closes the client. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  #throwIfClosed(): void {
    if (this.#closing.signal.aborted) throw closedError()
  }

  /**
   * Answers a question in time. Requests in flight keep their own deadlines, because others share their sockets.
   * Unless the caller gives a time or `isFixed` is set, the deadline moves while a first read makes progress.
   */
  async #ask<T>(options: AskOptions, what: string, question: Question<T>, isFixed = false): Promise<T> {
    this.#throwIfClosed()
    const { runtime, settings, firstReads } = this.#services
    const timeoutMs = options.timeoutMs ?? 3 * settings.requestTimeoutMs
    const late = new AbortController()
    const { signal, unlink } = linkedSignal([options.signal, this.#closing.signal, late.signal])
    const startedAt = runtime.monotonicNow()
    const rest = { answersUntil: Number.POSITIVE_INFINITY, signal }
    const moves = options.timeoutMs === undefined && !isFixed
    const deadline = moves ? firstReads.deadline(timeoutMs, rest) : { expiresAt: startedAt + timeoutMs, ...rest }
    const timer = timerAt(runtime, deadline, () => {
      const { failures, coordinators } = this.#services
      const cause = failures.since(startedAt) ?? coordinators.refusalSince(startedAt)
      const why = cause?.message ?? firstReads.slow.map(progressText).join(', ')
      const message = `${what} was not answered within ${timeoutMs} ms${why === '' ? '' : `: ${why}`}`
      late.abort(retriableError(message, cause))
    })
    try {
      return await withSignal(question(deadline), signal)
    } catch (error) {
      throw withCallerLines(error, options.signal?.reason)
    } finally {
      timer.cancel()
      unlink()
    }
  }

  /** A program that ends must not keep its roles because of a slip in the options. */
  async #checkAndClose(options: { timeoutMs?: number | undefined }): Promise<void> {
    let timeoutMs = options?.timeoutMs
    try {
      checkOptionsOf.close(options, this.#services.diagnostics)
    } catch (error) {
      timeoutMs = undefined
      throw error
    } finally {
      await Promise.all([...this.#closers].map((close) => close(timeoutMs)))
      await this.#close(timeoutMs ?? defaultCloseTimeoutMs)
    }
  }

  async #closeWithin(timeoutMs: number): Promise<void> {
    const { runtime } = this.#services
    const endsAt = runtime.monotonicNow() + timeoutMs
    await Promise.all([...this.#closers].map((close) => close(timeoutMs / 2)))
    await this.#close(Math.max(0, endsAt - runtime.monotonicNow()))
  }

  async #close(timeoutMs: number): Promise<void> {
    const { runtime } = this.#services
    const error = closedError()
    this.#closing.abort(error)
    const works = this.#leads.awaited()
    const windUp = async (): Promise<void> => {
      // A work that is slow to stop must not keep the other roles.
      await Promise.all([works.settled, this.#campaigns.resignAllBut(works.roles)])
      await this.#campaigns.resignAll()
    }
    await waitAtMost(runtime, timeoutMs, windUp())
    if (timeoutMs < minResignationMs) {
      await waitAtMost(runtime, minResignationMs - timeoutMs, this.#campaigns.finishResignations())
    }
    this.#campaigns.abandonAll(error)
    works.abandon()
    this.#services.close()
  }
}

function addUntilUndone<T>(set: Set<T>, item: T): () => void {
  set.add(item)
  return () => void set.delete(item)
}

function closedError(): CoordinationError {
  return coordinationError('CLOSED', 'The client is closed; make a new one', {})
}

function tokenOf(token: FencingToken | string): FencingToken {
  return token instanceof FencingToken ? token : FencingToken.parse(token)
}
