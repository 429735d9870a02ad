/** The public types of `mandate/entities`. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { DurableOptions, Fleet, FleetOptions, MessageOptions, ReceiveTurn } from '../fleet/index.js'
import type { CoordinationClient, GuardedRecord } from '../index.js'

/** The body of a timer that runs a method, as `Account.timer.charge()` returns it. */
export interface TimerBody {
  /** The method and its input. */
  readonly $mandate: {
    /** The name of the method. */
    readonly method: string
    /** The input of the method. */
    readonly input?: unknown
  }
}

/** The third argument of a method. All that it does is committed with the state, or not at all. */
export interface MethodTurn<Body = never> extends ReceiveTurn<TimerBody | Body> {
  /** The brokers' time, in ms since 1970. Timers use the same clock. */
  readonly now: number
  /**
   * Resets the state to `initial`, and cancels the named timers. The ids of calls stay, with their results. The entity is
   * deleted after `idMs`, unless it is used again.
   */
  forget(): void
}

/** The third argument of a read: the entity's name, and the messages that it has yet to receive. */
export interface EntityInbox {
  /** The name of the entity. */
  readonly name: string
  /** How many messages are due, including one that is running. All due named timers count as one. */
  readonly due: number
  /** How many attempts of the first message have failed. */
  readonly attempts: number
  /** The message of the error with which the last attempt failed. */
  readonly error?: string | undefined
  /** When the first message is tried again, in ms since 1970. Absent unless it pauses. */
  readonly retryAt?: number | undefined
}

/** Functions that change the state in place. Each runs by a call, a message or a timer. */
export type Methods<State, Body = never> = Record<
  string,
  (state: State, input: never, turn: MethodTurn<Body>) => unknown
>

/** Synchronous functions of the last committed state. They do not wait for a running method. */
export type Reads<State> = Record<string, (state: Readonly<State>, input: never, inbox: EntityInbox) => unknown>

/** Keeps the compiler from inferring a type here. `NoInfer` would need TypeScript 5.4. */
export type Given<T> = [T][T extends unknown ? 0 : never]

/** The argument of `defineEntity`. */
export interface EntityOptions<State, M, R, Body = never> extends Omit<DurableOptions<State>, 'receive'> {
  /** The name of the fleet, which is part of its topic's name. */
  readonly name: string
  /** The functions that change an entity. */
  readonly methods: M & Methods<Given<State>, Given<Body>>
  /** The functions that only look at an entity. */
  readonly reads?: (R & Reads<Given<State>>) | undefined
  /** Handles the messages and timers that name no method, such as those of `Fleet.message`. */
  readonly receive?: ((state: Given<State>, body: Body, turn: MethodTurn<Given<Body>>) => unknown) | undefined
}

/** The last argument of a call. */
export interface CallOptions {
  /**
   * An idempotency key of 1 to 255 characters. A later call of the entity with this id gets the result of the first. With
   * another method or input, it rejects with `CONFIG`. Default: none, and the call still takes effect once.
   */
  readonly id?: string | undefined
  /** Ends the wait for the call, which may still take effect. */
  readonly signal?: AbortSignal | undefined
}

/** The input of a method or a read, as a list of arguments. */
export type InputOf<F> = F extends (state: never) => unknown
  ? [input?: undefined]
  : F extends (state: never, input: infer Input, turn: never) => unknown
    ? [Input] extends [never]
      ? [input?: undefined]
      : [input: Input]
    : never

/** The methods and reads of one entity, as its callers see them. */
export type Stub<M> = {
  readonly [Name in keyof M]: (
    ...given: [...InputOf<M[Name]>, options?: CallOptions]
  ) => M[Name] extends (...given: never[]) => infer Result ? Promise<Awaited<Result>> : never
}

/** For each method, a function that creates a message or the body of a timer. */
export type Makers<M, Made> = { readonly [Name in keyof M]: (...input: InputOf<M[Name]>) => Made }

/** The options of `connect`. */
export interface ConnectOptions {
  /** The client that connects to Kafka. */
  readonly client: CoordinationClient
  /**
   * The secret that members and callers share, of at least 16 characters. Of a list, the first signs calls, and a member
   * accepts all. Only members with an `address` need one.
   */
  readonly secret?: string | readonly string[] | undefined
}

/** The options of `serve`. */
export interface ServeOptions
  extends ConnectOptions,
    Pick<FleetOptions<undefined>, 'idleMs' | 'weight' | 'location' | 'version'> {
  /**
   * The URL at which other processes reach this one, such as `http://10.0.0.7:7070`. `serve` listens on its port. It needs
   * `secret`. Default: a free port on loopback, which only processes of this host can call.
   */
  readonly address?: string | undefined
  /** If false, `serve` opens no port, and you mount `handler` in the server at `address`. Default true. */
  readonly listen?: boolean | undefined
  /** Cancels the wait for Kafka, so that `serve` rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

/** The entities of one definition, for a process that calls them. */
export interface Entities<State, M, R> {
  /** Returns the methods and reads of the entity. It sends nothing. @throws `CONFIG` for a bad name */
  get(name: string): Stub<M> & Stub<R>
  /** Does what `turn.forget()` does, as a call. */
  forget(name: string, options?: CallOptions): Promise<void>
  /** The fleet that holds the entities, for health, listings and operations. */
  readonly fleet: Fleet<undefined, State>
}

/** The entities of one definition, for a process that owns a share of them. */
export interface ServedEntities<State, M, R> extends Entities<State, M, R> {
  /**
   * Responds to the calls of other processes, for all definitions of the client. Mount it if you have set `listen: false`.
   * For any other request it calls `next`, and returns false.
   */
  readonly handler: (request: IncomingMessage, response: ServerResponse, next?: () => void) => boolean
}

/** The result of `defineEntity`. */
export interface EntityDefinition<State, M, R> {
  /** The name of the fleet. */
  readonly name: string
  /**
   * Makes this process own a share of the entities, until the client closes.
   *
   * @throws the errors of `Fleet.join`; `CONFIG` for a bad option, or if the port cannot be opened.
   */
  serve(options: ServeOptions): Promise<ServedEntities<State, M, R>>
  /** Lets this process call the entities without owning any. It contacts Kafka at the first call. */
  connect(options: ConnectOptions): Entities<State, M, R>
  /** Creates a message that runs a method. Give it to the `send` of a turn, a leader, a job or a shard. */
  message(name: string, options?: MessageOptions): Makers<M, GuardedRecord>
  /** Creates the body of a timer that runs a method. Give it to `turn.setTimer`. */
  readonly timer: Makers<M, TimerBody>
}

/** The `Entities` of a definition, as in `EntitiesOf<typeof Account>`. */
export type EntitiesOf<Definition> = Definition extends { connect(options: ConnectOptions): infer Found }
  ? Found
  : never
