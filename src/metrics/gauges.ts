/**
 * The gauges of state. Each scrape reads them from the clients' memory, so a series ends with its role, fleet or
 * client.
 */
import { Gauge, type Registry } from 'prom-client'
import type { FleetStats, MessageStats } from '../client/internals.js'
import type { RoleHealth } from '../index.js'
import type { AnyRegistry } from './instruments.js'

type RoleStats = Omit<RoleHealth, 'toJSON'> & { readonly isOverdue: boolean; readonly isPaused: boolean }

export interface GaugeSource {
  roles(): readonly (readonly [label: string, RoleStats])[]
  fleets(): readonly (readonly [label: string, FleetStats])[]
}

interface GaugeDefinition<Item> {
  readonly help: string
  /** Joins the items that share a label, and the workers of prom-client's `AggregatorRegistry`. */
  readonly aggregator: keyof typeof joins
  readonly read: (item: Item) => number | undefined
}

const joins = { sum: (a: number, b: number): number => a + b, min: Math.min, max: Math.max }

const ofRoles: Readonly<Record<string, GaugeDefinition<RoleStats>>> = {
  mandate_held: {
    help: '1 while this process leads the role, 0 while it does not.',
    aggregator: 'sum',
    read: ({ remainingMs = 0 }) => Number(remainingMs > 0),
  },
  mandate_healthy: {
    help: '1 while health() finds no problem with the role.',
    aggregator: 'min',
    read: ({ isHealthy }) => Number(isHealthy),
  },
  mandate_term: {
    help: 'The term that this process leads.',
    aggregator: 'max',
    read: ({ term }) => (term === undefined ? undefined : Number(term)),
  },
  mandate_lease_remaining_seconds: {
    help: 'Time for which this process may still act as the leader.',
    aggregator: 'min',
    read: ({ remainingMs }) => (remainingMs === undefined ? undefined : remainingMs / 1_000),
  },
  mandate_run_overdue: {
    help: '1 while a run of the job has outlasted a minute and one due time, or ten due times.',
    aggregator: 'max',
    read: ({ isOverdue }) => Number(isOverdue),
  },
  mandate_job_paused: {
    help: '1 while this process leads the job and has confirmed its pause.',
    aggregator: 'max',
    read: ({ isPaused }) => Number(isPaused),
  },
}

const ofFleets: Readonly<Record<string, GaugeDefinition<FleetStats>>> = {
  mandate_fleet_healthy: {
    help: '1 while health() of the fleet finds no problem.',
    aggregator: 'min',
    read: ({ isHealthy }) => Number(isHealthy),
  },
  mandate_fleet_entities: {
    help: 'Entities and shards that this process owns. A partition counts as one shard, and its entities do not count.',
    aggregator: 'sum',
    read: ({ entities }) => entities,
  },
  mandate_fleet_partitions: {
    help: 'Partitions of the state topic that this process owns, in a fleet that is owned by partition.',
    aggregator: 'sum',
    read: ({ partitions }) => partitions,
  },
  mandate_fleet_orphaned_entities: {
    help: 'Entities and shards of the whole fleet that belong to a member whose lease has expired.',
    aggregator: 'max',
    read: ({ orphans }) => orphans,
  },
  mandate_fleet_oldest_unserved_seconds: {
    help: 'The longest time for which an entity has waited for this process, or for the eviction of its owner.',
    aggregator: 'max',
    read: ({ unservedMs }) => unservedMs / 1_000,
  },
  mandate_fleet_load: {
    help: 'The use of the scarcest resource of this process, from 0 to 1.',
    aggregator: 'max',
    read: ({ load }) => load,
  },
  mandate_fleet_saturated: {
    help: '1 while this process has too much load.',
    aggregator: 'sum',
    read: ({ isSaturated = false }) => Number(isSaturated),
  },
  mandate_fleet_stranded: {
    help: '1 while this process is saturated and no other member can take any of its entities.',
    aggregator: 'sum',
    read: ({ isStranded = false }) => Number(isStranded),
  },
  mandate_fleet_indexed_keys: {
    help: 'Keys of the state topic that this process has in its index.',
    aggregator: 'sum',
    read: ({ indexedKeys }) => indexedKeys,
  },
  mandate_fleet_cached_bytes: {
    help: 'Bytes that this process uses to keep stored values in memory.',
    aggregator: 'sum',
    read: ({ cachedBytes }) => cachedBytes,
  },
  mandate_fleet_pending_messages: {
    help: 'Messages and timers that are pending in the partitions of this process.',
    aggregator: 'sum',
    read: ({ messages }) => messages?.pending,
  },
  mandate_fleet_oldest_due_message_seconds: {
    help: 'The longest time for which a pending message in the partitions of this process has been due.',
    aggregator: 'max',
    read: ({ messages }) => messages && messages.overdueMs / 1_000,
  },
  mandate_fleet_stuck_entities: {
    help: 'Entities of this process whose next message keeps failing.',
    aggregator: 'sum',
    read: ({ messages }) => messages?.stuck,
  },
  mandate_fleet_paused_entities: {
    help: 'Entities of this process whose next message is postponed or waits by the retry policy.',
    aggregator: 'sum',
    read: ({ messages }) => messages?.paused,
  },
  mandate_fleet_suspect_entities: {
    help: 'Entities of this process whose next message is suspected of having ended a process.',
    aggregator: 'sum',
    read: ({ messages }) => messages?.suspects,
  },
  mandate_fleet_stopped_messages: {
    help: 'Messages in the partitions of this process that a stale replica has brought back.',
    aggregator: 'sum',
    read: ({ messages }) => messages?.stopped,
  },
}

export function registerGauges(registry: AnyRegistry, sources: ReadonlyMap<unknown, GaugeSource>): void {
  const roles = oncePerScrape(() => [...sources.values()].flatMap((source) => source.roles()))
  const fleets = oncePerScrape(() => [...sources.values()].flatMap((source) => source.fleets()))
  for (const gauge of Object.entries(ofRoles)) register(registry, gauge, 'role', roles)
  for (const gauge of Object.entries(ofFleets)) register(registry, gauge, 'fleet', fleets)
  registerNames(registry, fleets, {
    name: 'mandate_fleet_stuck_entity',
    help: '1 for each of the first ten entities of this process whose next message keeps failing.',
    read: ({ stuckEntities }) => stuckEntities.map((entity) => [entity, 1]),
  })
  registerNames(registry, fleets, {
    name: 'mandate_fleet_paused_backlog',
    help: 'The due messages of the ten fullest paused entities, from half of the bound at which feeds stop.',
    read: ({ crowding }) => crowding.map(({ entity, due }) => [entity, due]),
  })
}

/** prom-client tells nobody when a scrape begins. But it asks all gauges before it awaits any. */
function oncePerScrape<Item>(collect: () => readonly Item[]): () => readonly Item[] {
  let items: readonly Item[] | undefined
  return () => {
    if (items !== undefined) return items
    // Not `queueMicrotask`, which fake timers may hold back.
    void Promise.resolve().then(() => {
      items = undefined
    })
    items = collect()
    return items
  }
}

interface NamingGauge {
  readonly name: string
  readonly help: string
  read(stats: MessageStats): readonly (readonly [entity: string, value: number])[]
}

/** Only these metrics have names of entities. A member gives at most ten, so the series stay few. */
function registerNames(
  registry: AnyRegistry,
  fleets: GaugeSource['fleets'],
  { read, ...definition }: NamingGauge,
): void {
  new Gauge({
    ...definition,
    aggregator: 'max',
    labelNames: ['fleet', 'entity'],
    registers: [registry as Registry],
    collect() {
      this.reset()
      for (const [fleet, { messages }] of fleets()) {
        for (const [entity, value] of messages ? read(messages) : []) this.set({ fleet, entity }, value)
      }
    },
  })
}

function register<Item>(
  registry: AnyRegistry,
  [name, { read, ...definition }]: readonly [string, GaugeDefinition<Item>],
  labelName: string,
  items: () => readonly (readonly [string, Item])[],
): void {
  new Gauge({
    name,
    ...definition,
    labelNames: [labelName],
    registers: [registry as Registry],
    collect() {
      const values = new Map<string, number>()
      for (const [label, item] of items()) {
        const [before, value] = [values.get(label), read(item)]
        if (value === undefined) continue
        values.set(label, before === undefined ? value : joins[definition.aggregator](before, value))
      }
      this.reset()
      for (const [label, value] of values) this.set({ [labelName]: label }, value)
    },
  })
}
