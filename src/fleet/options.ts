/** The options of a fleet, their defaults and their validation. */

import { badValueError } from '../base/config-errors.js'
import { optionChecker } from '../base/option-checks.js'
import {
  aBoolean,
  aClient,
  aFunction,
  msFromZero,
  numberFrom,
  oneOf,
  required,
  rule,
  unchecked,
  type ValueRule,
} from '../base/option-rules.js'
import { internalsOf } from '../client/internals.js'
import { type FleetName, memberRole, parseFleetName } from '../format/fleet/names.js'
import { stateTopic } from '../format/fleet/state.js'
import type { CoordinationClient } from '../index.js'
import type { Capacity } from './balance/meter.js'
import { type DurableOptions, type DurableSettings, durableSettingsOf } from './durable/options.js'
import type { LastTerm } from './log/last-term.js'
import type { MemberFacts } from './member/membership.js'
import type { Placement } from './placement/placement.js'
import { originOf } from './routing/trail.js'
import type { OwnedEntity, Ownership, WithUpdate } from './serving/handle.js'
import type { EntityHooks } from './serving/served-entity.js'

/** Options of a `Fleet`. */
export interface FleetOptions<State, Stored = never, Body = unknown> {
  /**
   * The client that connects the fleet to Kafka. Its `leaseMs` is how long this process's entities wait for a new owner
   * after a crash. `client.close()` calls `leave`.
   */
  readonly client: CoordinationClient
  /** The name of the fleet. Processes that give the same name share their entities. It must not contain a slash. */
  readonly name: string
  /** This process's URL, such as `http://10.0.0.7:3000`. Without it, no request can be forwarded to this member. */
  readonly address?: string | undefined
  /**
   * Gives each entity state that is kept in Kafka, and each handle the method `update`.
   *
   * Write it before `start` and `finish`, or TypeScript does not know the type of that state.
   */
  readonly durable?: DurableOptions<Stored, Body> | undefined
  /**
   * Called when this process becomes the owner of an entity. The value that it returns is the entity's `state`. The
   * argument `last` says how the previous term ended. It is undefined for a new entity, and for one that was released
   * without a note.
   *
   * With `placement: 'partition'`, `start` is called at the first `open` after the entity has moved or gone idle, and
   * gets no `last`.
   *
   * Write `start` before `finish`, or TypeScript does not know the type of the state.
   */
  readonly start?:
    | ((entity: WithUpdate<Ownership, Stored>, last: LastTerm | undefined) => State | Promise<State>)
    | undefined
  /**
   * Called before an entity moves or goes idle, to save what is only in memory. It may call `send`, and may return a
   * note of at most 512 bytes for the next owner. If it throws, it is called again after a back-off, and nobody serves
   * the entity until it has succeeded.
   *
   * With `placement: 'partition'`, the note is dropped. A partition that moves also waits for `finish` only a few
   * seconds, and may then end its entities without it. So use `update` to store whatever must last.
   */
  readonly finish?:
    | ((entity: WithUpdate<OwnedEntity<State>, Stored>) => string | void | Promise<string | undefined> | Promise<void>)
    | undefined
  /**
   * How long an entity stays on this member after its last use has ended, in ms. Default 30000; `Infinity` keeps it.
   *
   * In a fleet that is owned by partition, as a definition's is, an idle entity is only removed from memory, and its
   * owner stays the same. Unless that fleet has lifecycle hooks, this may happen sooner when over 10000 entities are
   * idle.
   */
  readonly idleMs?: number | undefined
  /**
   * How long open handles can still write after a drain of this member has aborted their `signal`, in ms. Default
   * 30000; `Infinity` waits until they are closed. It does not apply to `leave`, to shards, or with
   * `placement: 'partition'`.
   */
  readonly drainGraceMs?: number | undefined
  /**
   * How long the fleet remembers that an entity did not end cleanly, in ms, if the entity has no owner and no note.
   * After that, the entity's next `start` gets no `last`. Use the same value in all processes. Default 7 days;
   * `Infinity` never forgets.
   */
  readonly forgetAfterMs?: number | undefined
  /**
   * This member's share of the entities, relative to other members, from 0.001 to 1000000. Weight 2 takes twice as many
   * as 1. Default 1.
   */
  readonly weight?: number | undefined
  /**
   * Whether the other members take this one's shards and entities at once when its process throws or exits. It needs
   * the client's option `exitNotice` too. Default false, because a deadly input can then end two processes within a
   * second, and work that outlives its process can overlap its successor.
   */
  readonly exitNotice?: boolean | undefined
  /** Where this member runs, such as a zone, in at most 512 bytes. Shown to operators. Default none. */
  readonly location?: string | undefined
  /**
   * Your program's version, in at most 512 bytes. During a deploy, entities prefer members of the version that joined
   * last, so that they need not move twice. The number of `migrations` outranks it. Default none.
   */
  readonly version?: string | undefined
  /**
   * How the owner of an entity is chosen. Use the same value in all processes. Default `partition` if
   * `durable.receive` is set, and otherwise `load`.
   *
   * `partition` needs `durable`, and suits many entities that are mostly idle. Once a durable fleet's state topic is in
   * use, the fleet cannot switch to or from `partition`: `join` then rejects with `TOPIC`.
   */
  readonly placement?: Placement | undefined
  /**
   * Returns how busy this process is by a measure of your own, such as memory use, from 0 to 1. It is called every 5 s.
   * While the result stays above 0.85, the member counts as overloaded, and entities go to other members if possible.
   */
  readonly load?: (() => number) | undefined
  /**
   * Returns how much load an entity causes now, in any unit, such as the bytes that it holds or its recent time in
   * worker threads. A busy member attributes its load to its entities in proportion to these numbers. By default, the
   * member measures the time of each entity's callbacks.
   */
  readonly cost?: ((state: State, name: string) => number) | undefined
  /**
   * The traffic at which this member counts as fully loaded, in bytes per second. `send`, `shard.read` and the requests
   * given to `forward` all count. Default: no limit.
   */
  readonly maxBytesPerSecond?: number | undefined
  /** How many handles may be open on this member. At this limit, `open` rejects with `NOT_OWNER`. Default: no limit. */
  readonly maxHandles?: number | undefined
}

export const aWeight: ValueRule = rule(
  'a number from 0.001 to 1000000',
  (value) => typeof value === 'number' && value >= 0.001 && value <= 1_000_000,
)
const aLabel = rule(
  'a string of 1 to 512 bytes',
  (value) => typeof value === 'string' && value !== '' && Buffer.byteLength(value) <= 512,
)

const checkOptions = optionChecker<FleetOptions<unknown>>('Fleet', {
  client: aClient,
  name: required(unchecked),
  address: unchecked,
  durable: unchecked,
  start: aFunction,
  finish: aFunction,
  idleMs: msFromZero,
  drainGraceMs: msFromZero,
  forgetAfterMs: msFromZero,
  weight: aWeight,
  exitNotice: aBoolean,
  location: aLabel,
  version: aLabel,
  placement: oneOf('load', 'count', 'here', 'partition'),
  load: aFunction,
  cost: aFunction,
  maxBytesPerSecond: numberFrom(1),
  maxHandles: numberFrom(1),
})

export interface FleetSettings<State> {
  readonly fleet: FleetName
  readonly hooks: EntityHooks<State>
  readonly durable: DurableSettings | undefined
  readonly idleMs: number
  readonly drainGraceMs: number
  readonly forgetAfterMs: number | undefined
  readonly exitNotice: boolean
  readonly placement: Placement
  readonly hasStart: boolean
  readonly hasFinish: boolean
  readonly capacity: Capacity
  readonly cost: FleetOptions<State>['cost']
  readonly facts: MemberFacts
}

const wildcards: ReadonlySet<string> = new Set(['0.0.0.0', '[::]', '*'])

export function fleetSettingsOf<State, Stored, Body>(options: FleetOptions<State, Stored, Body>): FleetSettings<State> {
  checkOptions(options)
  const { client, name, address, start, finish, idleMs = 30_000, weight = 1, location, version } = options
  const { load, cost, maxBytesPerSecond = Number.POSITIVE_INFINITY, maxHandles = Number.POSITIVE_INFINITY } = options
  const { placement = options.durable?.receive === undefined ? 'load' : 'partition' } = options
  const fleet = parseFleetName(name)
  const { exitNotice = false } = options
  const { memberId, topic, exitNotice: sendsNotices } = internalsOf(client).services.settings
  if (exitNotice && !sendsNotices)
    throw badValueError('exitNotice', true, "left out, unless you give the fleet's client exitNotice: true too")
  memberRole(fleet, memberId)
  const durable =
    options.durable === undefined ? undefined : durableSettingsOf(options.durable, placement === 'partition')
  if (durable !== undefined) stateTopic(topic, fleet)
  if (durable?.receive !== undefined && placement !== 'partition') {
    throw badValueError('placement', placement, "'partition', because durable.receive is set")
  }
  if (address !== undefined) checkAddress(address)
  const shapes = { shape: durable?.storedShape, readableShape: durable?.migrations.length }
  const flags = { protocolLevel: 0, isJoined: true, isDraining: false, isSaturated: false, shardSets: new Map() }
  return {
    fleet,
    hooks: { start: start ?? (() => undefined as State), finish: finish ?? (() => undefined) } as EntityHooks<State>,
    durable,
    idleMs,
    drainGraceMs: options.drainGraceMs ?? 30_000,
    forgetAfterMs: options.forgetAfterMs,
    exitNotice,
    placement,
    hasStart: start !== undefined,
    hasFinish: finish !== undefined,
    capacity: { load: load ?? (() => 0), maxBytesPerSecond, maxHandles },
    cost,
    facts: {
      ...flags,
      address,
      location,
      weight,
      programVersion: version,
      ...shapes,
      ...(durable?.isByPartition && { commands: durable.codec === undefined ? 'all' : 'retry' }),
    },
  }
}

function remedyFor(address: string): string {
  const [, scheme, host = ''] = /^(?:([a-z][a-z\d+.-]*):\/\/)?(?:.*@)?([^/]*)/i.exec(address) ?? []
  if (scheme !== undefined && !/^https?$/i.test(scheme)) {
    const right = /^(ws|grpc)s$/i.test(scheme) ? 'https' : 'http'
    return `; write ${right}:// for ${scheme}://, because members call each other over HTTP`
  }
  if (host.includes('%') && host.includes('::'))
    return '; a URL cannot hold the zone of an IPv6 address, so take one without %'
  if (!host.startsWith('[') && /:.*:/.test(host))
    return '; put an IPv6 address in brackets, as in http://[fd00::7]:3000'
  return scheme === undefined ? '; begin it with http:// or https://' : ''
}

/** @throws `CONFIG` */
export function checkAddress(address: unknown): void {
  const wanted = 'the address at which other processes reach this one, such as http://10.0.0.7:3000'
  const origin = typeof address === 'string' ? originOf(address) : undefined
  if (origin === undefined) throw badValueError('address', address, wanted + remedyFor(String(address)))
  const { hostname, href, username, password } = new URL(String(address))
  if (wildcards.has(hostname)) throw badValueError('address', address, `${wanted}; a wildcard is not reachable`)
  if (hostname === 'undefined') throw badValueError('address', address, `${wanted}; the host's variable is not set`)
  if (username + password !== '') throw badValueError('address', origin, `${wanted}, without a user or password`)
  if (href !== `${origin}/`) throw badValueError('address', address, `${wanted}, without a path or query`)
}
