/** The storage of a durable `fakeEntity`. It writes through a fake leadership, and loads what that has committed. */
import { wallNow } from '../base/runtime.js'
import { noIds } from '../fleet/durable/turns/remembered-ids.js'
import { stateSend } from '../fleet/durable/turns/state-records.js'
import type { EntityStorage, LoadedEntity, StateRecord } from '../fleet/durable/turns/storage.js'
import type { EntityName, FleetName } from '../format/fleet/names.js'
import { shapeIn, stateHeader } from '../format/fleet/state.js'
import { decodeTimers, timersKey } from '../format/fleet/timers.js'
import { stampHeaders } from '../format/stamp.js'
import { encodeStamp } from '../kafka/wire/bytes/record-buffer.js'
import { copiesOf } from '../producer/byte-copy.js'
import { Call, plainCaller } from '../producer/call.js'
import { prepareRecords, type Sendable } from '../producer/codec.js'
import { type PreparedSend, prepareSend } from '../producer/records.js'
import { warnOfSeconds } from '../producer/seconds.js'
import { termOf } from '../roles/term/leadership.js'
import type { FakeLeadership } from './fake-leadership.js'
import { makeStateTopics } from './fake-state-topics.js'

export const fakeStateTopic = '__state'

export function fakeStorage(fleet: FleetName, entity: EntityName, leadership: FakeLeadership): EntityStorage {
  const term = termOf(leadership)
  const { runtime, diagnostics } = term.services
  const place = { topic: fakeStateTopic, partition: 0, entity, key: Buffer.from(entity) }
  const stamp = encodeStamp(stampHeaders({ role: term.role, term: term.number, token: term.token }))
  return {
    names: { fleet, entity },

    /** A fake has one term, so it loads again only after `turn.forget`, or if its state cannot be decoded. */
    async load(): Promise<LoadedEntity> {
      const { committed } = leadership
      const newest = (wanted: string) =>
        committed.findLast(({ topic, key }) => topic === fakeStateTopic && String(key) === wanted)
      const [record, timers] = [newest(entity), newest(timersKey(entity))?.value]
      const shape = shapeIn([record?.headers[stateHeader]].flat().at(-1))
      return {
        state: record?.value ? { value: record.value, shape, ids: noIds } : undefined,
        timers: timers ? decodeTimers(timers) : undefined,
      }
    },

    timersNow: () => runtime.wallNow(),

    clocks: () => undefined,

    prepare(records: Sendable): readonly PreparedSend[] {
      makeStateTopics(leadership, records)
      const sends = prepareRecords(records, stamp, (record, stamp) => prepareSend(record, stamp, runtime))
      for (const { topic, timestampInSeconds } of sends)
        if (timestampInSeconds !== undefined)
          warnOfSeconds(diagnostics, term.token, { fleet, topic }, timestampInSeconds)
      return copiesOf(sends)
    },

    commit(state: readonly StateRecord[], sends: readonly PreparedSend[]): Promise<unknown> {
      const all = [stateSend(place, state, wallNow(runtime)), ...sends]
      const call = new Call(plainCaller, all, stamp)
      term.producer.add(call)
      return call.promise
    },
  }
}
