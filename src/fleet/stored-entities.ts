/** The iterator of `Fleet.stored`: the entities of a state topic with their decoded state. */
import { leavable } from '../base/leavable.js'
import { linkedSignal, withSignal } from '../base/linked-signal.js'
import type { ClientInternals } from '../client/internals.js'
import { shapeIn, stateHeader } from '../format/fleet/state.js'
import type { ReadMessage } from '../index.js'
import type { DurableSettings } from './durable/options.js'
import { decodeState, type EntityNames, encodedOf, undecodable } from './durable/turns/encoding.js'
import { LoopBudget, shortSliceMs } from './durable/turns/loop-budget.js'
import { currentState } from './durable/turns/shapes.js'
import { storedRecords } from './observe/stored-state.js'
import type { FleetSettings } from './options.js'

/** Options of `stored`. */
export interface StoredOptions {
  /** Only entities whose names begin with this text. The whole topic is still read. */
  readonly prefix?: string | undefined
  /** Ends the listing, which rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

/** An entity that has state in Kafka. */
export interface StoredEntity<Stored = unknown> {
  /** The name by which `Fleet.open` opens the entity. */
  readonly name: string
  /** A committed state of the entity, after `durable.migrations`. It is a copy, so a change to it is not stored. */
  readonly state: Stored
}

/** Reading begins at the first `next`. */
export function storedEntities(
  client: ClientInternals,
  { fleet, durable }: Pick<FleetSettings<unknown>, 'fleet' | 'durable'>,
  { prefix, signal: callers }: StoredOptions,
): AsyncIterableIterator<StoredEntity> {
  const left = new AbortController()
  const { runtime, settings } = client.services
  const budget = new LoopBudget(runtime, settings.policy.leaseMs, shortSliceMs)
  async function* entities(): AsyncGenerator<StoredEntity> {
    const { signal, unlink } = linkedSignal([callers, client.closing, left.signal])
    try {
      for await (const records of storedRecords(client, fleet, { prefix, signal })) {
        for (const { entity, message } of records) {
          while (!budget.admits(true)) await budget.yieldToEventLoop()
          signal.throwIfAborted()
          const state = stateOf(durable, { fleet, entity }, message)
          yield { name: entity, state: state instanceof Promise ? await withSignal(state, signal) : state }
        }
      }
    } catch (error) {
      if (!left.signal.aborted) throw error
    } finally {
      unlink()
    }
  }
  return leavable(entities(), () => left.abort())
}

/** A process without the option `durable` gets JSON in the shape in which it is stored. */
function stateOf(
  durable: DurableSettings | undefined,
  names: EntityNames,
  { value, headers }: ReadMessage & { readonly value: Buffer },
): object | Promise<object> {
  if (durable === undefined) return decodeState({ codec: undefined }, names, encodedOf({ codec: undefined }, value))
  const header = headers[stateHeader]
  let shape = 0
  try {
    shape = shapeIn(Array.isArray(header) ? header.at(-1) : header)
  } catch (error) {
    // Without migrations no shape is in doubt.
    if (durable.migrations.length > 0) throw undecodable(names, error, 'state version')
  }
  return currentState(durable, names, { encoded: encodedOf(durable, value), shape })
}
