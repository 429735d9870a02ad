/** The iterator of `Fleet.stored`: the entities of a state topic with their decoded state. */
import { leavable } from '../base/leavable.js'
import { linkedSignal, withSignal } from '../base/linked-signal.js'
import type { ClientInternals } from '../client/internals.js'
import { decodeState, encodedOf } from './durable/encoding.js'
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
  /** A committed state of the entity. It is a copy, so a change to it is not stored. */
  readonly state: Stored
}

/** Reading begins at the first `next`. */
export function storedEntities(
  client: ClientInternals,
  { fleet, durable }: Pick<FleetSettings<unknown>, 'fleet' | 'durable'>,
  { prefix, signal: callers }: StoredOptions,
): AsyncIterableIterator<StoredEntity> {
  const decoding = { codec: durable?.codec }
  const left = new AbortController()
  async function* entities(): AsyncGenerator<StoredEntity> {
    const { signal, unlink } = linkedSignal([callers, client.closing, left.signal])
    try {
      for await (const records of storedRecords(client, fleet, { prefix, signal })) {
        for (const { entity, message } of records) {
          signal.throwIfAborted()
          const state = decodeState(decoding, { fleet, entity }, encodedOf(decoding, message.value))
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
