/** The storage of a durable `fakeEntity`. It writes through a fake leadership, and loads what that has committed. */
import { wallNow } from '../base/runtime.js'
import type { EntityNames } from '../fleet/durable/encoding.js'
import { noIds } from '../fleet/durable/remembered-ids.js'
import { type StatePlace, stateSend } from '../fleet/durable/state-records.js'
import type { EntityStorage, LoadedEntity, StateRecord } from '../fleet/durable/storage.js'
import type { EntityName, FleetName } from '../format/fleet/names.js'
import { shapeIn, stateHeader } from '../format/fleet/state.js'
import { decodeTimers, timersKey } from '../format/fleet/timers.js'
import { stampHeaders } from '../format/stamp.js'
import { type EncodedStamp, encodeStamp } from '../kafka/wire/bytes/record-buffer.js'
import { copiesOf } from '../producer/byte-copy.js'
import { Call, plainCaller } from '../producer/call.js'
import { prepareRecords, type Sendable } from '../producer/codec.js'
import { type PreparedSend, prepareSend } from '../producer/records.js'
import { termOf } from '../roles/term/leadership.js'
import type { FakeLeadership } from './fake-leadership.js'
import { makeStateTopics } from './fake-state-topics.js'

export const fakeStateTopic = '__state'

export class FakeStorage implements EntityStorage {
  readonly names: EntityNames
  readonly #leadership: FakeLeadership
  readonly #place: StatePlace
  readonly #stamp: EncodedStamp

  constructor(fleet: FleetName, entity: EntityName, leadership: FakeLeadership) {
    const { role, number: term, token } = termOf(leadership)
    this.names = { fleet, entity }
    this.#leadership = leadership
    this.#place = { topic: fakeStateTopic, partition: 0, entity, key: Buffer.from(entity) }
    this.#stamp = encodeStamp(stampHeaders({ role, term, token }))
  }

  /** A fake has one term, so it loads again only after `turn.forget`, or if its state cannot be decoded. */
  async load(): Promise<LoadedEntity> {
    const { committed } = this.#leadership
    const newest = (wanted: string) =>
      committed.findLast(({ topic, key }) => topic === fakeStateTopic && String(key) === wanted)
    const [record, timers] = [newest(this.#place.entity), newest(timersKey(this.#place.entity))?.value]
    const shape = shapeIn([record?.headers[stateHeader]].flat().at(-1))
    return {
      state: record?.value ? { value: record.value, shape, ids: noIds } : undefined,
      timers: timers ? decodeTimers(timers) : undefined,
    }
  }

  timersNow(): number {
    return termOf(this.#leadership).services.runtime.wallNow()
  }

  clocks(): undefined {
    return undefined
  }

  prepare(records: Sendable): readonly PreparedSend[] {
    const { runtime } = termOf(this.#leadership).services
    makeStateTopics(this.#leadership, records)
    return copiesOf(prepareRecords(records, this.#stamp, (record, stamp) => prepareSend(record, stamp, runtime)))
  }

  commit(state: readonly StateRecord[], sends: readonly PreparedSend[]): Promise<unknown> {
    const term = termOf(this.#leadership)
    const all = [stateSend(this.#place, state, wallNow(term.services.runtime)), ...sends]
    const call = new Call(plainCaller, all, this.#stamp)
    term.producer.add(call)
    return call.promise
  }
}
