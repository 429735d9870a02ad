/** The entity of the world `retries`, in its three releases. Its state lists the runs that it has applied. */
import { retriableError } from '../../../../../src/base/errors.js'
import { sleep } from '../../../../../src/base/runtime.js'
import {
  defineEntity,
  type EntityDefinition,
  type FailedMethod,
  type MethodTurn,
} from '../../../../../src/entities/index.js'
import { UpdateTurn } from '../../../../../src/fleet/durable/turns/turn.js'
import type { Handle } from '../../../../../src/fleet/serving/handle.js'
import { boundJudge } from '../bound.js'
import { methodTimeoutMs } from '../calls/definition.js'
import { effectsTopic, fleetName } from '../names.js'
import type { FleetWorld } from '../world.js'
import { type Gate, nameOf, type Parcel, type Run, runsFor } from './history.js'
import type { DispatcherLife } from './life.js'

/** The old shape has only `runs`, and the new one has the other two. */
export interface State {
  runs?: number[]
  log?: number[]
  note?: number | null
  /** Only an operator raises it. */
  repairs?: number | undefined
}

export type Customer = EntityDefinition<
  State,
  {
    post(state: State, parcels: readonly Parcel[], turn: MethodTurn): void | Promise<void>
    deliver(state: State, parcel: Parcel, turn: MethodTurn): void | Promise<void>
    visit(state: State): void
    turnGate(state: State, gate: Gate, turn: MethodTurn): void | Promise<void>
  },
  Record<never, never>
>

const up = ({ runs = [], repairs }: State): State => ({ log: runs, note: null, repairs })
const down = ({ log = [], repairs }: State): State => ({ runs: log, repairs })

/** A turn does not show its term, and the log cannot tell twins apart. */
const termOf = (turn: MethodTurn): bigint => (UpdateTurn.updateOf(turn).caller as Handle<unknown>).term

export function defineCustomer(world: FleetWorld, life: DispatcherLife): Customer {
  const { clock, history, setting, counts } = world
  const { process, release } = life
  const { pausesMs = [], givesUp, hasNotes } = setting
  const judged = boundJudge(world, process)
  const happens = (chance: number): boolean => !world.isWhole && process.random() < chance

  function logIn(state: State): number[] {
    const log = release === 'old' ? state.runs : state.log
    if (log === undefined) history.violations.push(`${life.name} (${release}) got the state ${JSON.stringify(state)}`)
    return log ?? []
  }

  /** Makes all changes first, so that `end` has something to undo when it throws. */
  function perform(
    state: State,
    turn: MethodTurn,
    { callMs, ...what }: Pick<Run, 'kind' | 'parcels' | 'gate'> & { readonly callMs: number | undefined },
    end?: (run: Run) => void,
  ): void | Promise<void> {
    const [number, log, sawNote] = [history.runs.length, logIn(state), state.note ?? null]
    if (hasNotes === true && release !== 'old' && happens(0.3)) state.note = sawNote === null ? number : null
    const run: Run = {
      ...{ ...what, number, life, entity: turn.name, term: termOf(turn), isAsync: callMs !== undefined },
      ...{ saw: [...log], sawNote, note: state.note ?? null, at: clock.wallNow() },
    }
    history.runs.push(run)
    world.tell(`${life.name} begins ${nameOf(run)} in term ${run.term}`)
    log.push(number)
    turn.send({ topic: effectsTopic, messages: [{ value: String(number) }] })
    const finish = (): void => {
      run.endedAt = clock.wallNow()
      end?.(run)
    }
    return judged(turn, () => (callMs === undefined ? finish() : sleep(process, callMs).then(finish)))
  }

  /** The text ties a stored pause to its run. */
  function fail(run: Run): never {
    run.hasThrown = true
    counts.note(`${run.kind}: threw`)
    world.tell(`${nameOf(run)} throws`)
    throw new Error(nameOf(run))
  }

  function post(state: State, parcels: readonly Parcel[], turn: MethodTurn): void | Promise<void> {
    for (const parcel of parcels) {
      const { by, entity, number } = parcel
      if (by === 'timer') turn.setTimer(`parcel ${number}`, newest.timer.deliver(parcel), { afterMs: 100 })
      else turn.send(newest.message(entity)[by](parcel))
    }
    return perform(state, turn, { kind: 'post', parcels, callMs: happens(0.5) ? 100 : undefined })
  }

  const isPaused = (state: State): boolean =>
    logIn(state)
      .map((number) => history.runs[number]?.gate)
      .findLast(Boolean) === 'pause'

  /** Only a real change wakes the entity, so that no later call hides a lost wake-up. */
  function turnGate(state: State, gate: Gate, turn: MethodTurn): void | Promise<void> {
    if (isPaused(state) === (gate === 'pause')) return
    if (gate === 'resume') turn.retryNow()
    return perform(state, turn, { kind: 'post', parcels: [], gate, callMs: undefined })
  }

  function postpone(run: Run, turn: MethodTurn, afterMs: number | undefined): void {
    run.postponedMs = afterMs ?? Number.POSITIVE_INFINITY
    counts.note('attempt: postponed')
    world.tell(`${nameOf(run)} postpones by ${afterMs}`)
    turn.postpone({ afterMs })
  }

  function deliver(state: State, parcel: Parcel, turn: MethodTurn): void | Promise<void> {
    const { endpoint } = parcel
    const callMs = endpoint === 'hanging' && happens(0.7) ? 1.2 * methodTimeoutMs : parcel.callMs
    // After the faults, only the policies that have begun run to their end.
    const staysDead = givesUp === true && runsFor(parcel, history.runs).some(({ hasThrown }) => hasThrown)
    return perform(state, turn, { kind: 'attempt', parcels: [parcel], callMs }, (run) => {
      if (isPaused(state)) return postpone(run, turn, happens(0.5) ? undefined : 3_600_000)
      if (endpoint === 'throttled' && happens(0.6)) return postpone(run, turn, 400)
      if (endpoint === 'dead' ? staysDead || !world.isWhole : endpoint === 'flaky' && happens(0.5)) fail(run)
      if (endpoint !== 'in an outage' || !happens(0.7)) return
      counts.note('attempt: passed an outage on')
      throw retriableError('Kafka is away')
    })
  }

  function giveUp(state: State, { method, input, attempts }: FailedMethod, turn: MethodTurn): void | Promise<void> {
    const parcel = input as Parcel
    if (attempts !== pausesMs.length + 1 || method !== (parcel.by === 'greet' ? 'greet' : 'deliver')) {
      history.violations.push(`parcel ${parcel.number} is given up as '${method}' after ${attempts} attempts`)
    }
    return perform(state, turn, { kind: 'giveUp', parcels: [parcel], callMs: parcel.callMs }, (run) => {
      if (happens(0.4)) fail(run)
    })
  }

  const methods = { post, deliver, turnGate, visit: (state: State): void => void logIn(state) }
  const shared = {
    name: fleetName,
    initial: (): State => (release === 'old' ? { runs: [] } : up({})),
    cacheBytes: setting.cacheBytes,
    timeoutMs: methodTimeoutMs,
    concurrency: setting.concurrency,
    retry: { pausesMs, giveUp: givesUp === true ? giveUp : undefined },
  }
  const newest = defineEntity({
    ...shared,
    migrations: [release === 'reversible' ? { up, down } : up],
    methods: { ...methods, greet: deliver },
  })
  return release === 'old' ? defineEntity({ ...shared, methods }) : newest
}
