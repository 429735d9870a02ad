/** One guarded write, with its attempt and its answer in the journal. */
import { type GuardedRecord, isCoordinationError, type RecordPosition } from '../../../../src/index.js'
import { type Payload, shardCount, topics, writingRoles } from '../workload.js'
import { note, task } from './setup.js'

export type Send = (record: GuardedRecord) => Promise<readonly RecordPosition[]>

let count = 0

/** Resolves with whether the write was acknowledged. All records of a stream go to one partition, so that they have an order. */
export async function write(
  stream: string,
  send: Send,
  inputs: readonly { readonly offset: string }[] = [],
): Promise<boolean> {
  const id = `${task.process}:${count++}`
  const payload: Payload = { id, inputs: inputs.map(({ offset }) => Number(offset)) }
  const message = { key: stream, value: JSON.stringify(payload) }
  const role = writingRoles.indexOf(stream)
  note({ event: 'tried', id, stream })
  try {
    const [position] = await send(
      role < 0
        ? { topic: topics.results, messages: [message] }
        : { topic: topics.events, messages: [{ ...message, partition: role % shardCount }] },
    )
    note({ event: 'acknowledged', id, offset: Number(position?.offset) })
    return true
  } catch (error) {
    if (isCoordinationError(error)) note({ event: 'rejected', id, code: error.code })
    else note({ event: 'crashed', message: `${id} was rejected without a code: ${error}` })
    return false
  }
}
