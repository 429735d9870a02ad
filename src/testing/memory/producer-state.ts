/**
 * What a partition remembers of each producer (epoch, sequence numbers, open transaction), and whether it accepts the
 * producer's next batch.
 *
 * Whether the partition is part of the producer's transaction is for the coordinator to decide.
 */

import { entryOf } from '../../base/maps.js'
import type { ProducedBatch } from '../../kafka/requests/record-types.js'
import { code } from './codes.js'

interface WrittenSequences {
  readonly first: number
  readonly last: number
  readonly baseOffset: bigint
}

export interface ProducerState {
  readonly producerId: bigint
  epoch: number
  lastSequence: number
  /** First offset of its open transaction; -1 when none is open. */
  transactionStart: bigint
  lastTimestamp: bigint
  /** The last few batches, by which a repeated one is recognised; oldest first. */
  recent: readonly WrittenSequences[]
}

const rememberedBatches = 5
const sequences = 2 ** 31
export const noSequence = -1

export type BatchVerdict = { readonly errorCode: number } | { readonly duplicateOf: bigint } | 'append'

/**
 * Whether the partition accepts a batch. `lowestVerified` is the lowest sequence number that the coordinator was asked
 * about since the producer's last append: that batch has to be appended before any later one.
 */
export function judgeBatch(
  state: ProducerState | undefined,
  batch: ProducedBatch,
  lowestVerified: number | undefined,
): BatchVerdict {
  if (batch.producerId < 0n) return 'append'
  const hasSequence = batch.baseSequence !== noSequence
  if (hasSequence && batch.producerEpoch === state?.epoch) {
    const last = lastSequenceOf(batch)
    const written = state.recent.find((one) => one.first === batch.baseSequence && one.last === last)
    if (written !== undefined) return { duplicateOf: written.baseOffset }
  }
  if (state !== undefined && batch.producerEpoch < state.epoch) return { errorCode: code.invalidProducerEpoch }
  if (hasSequence && !isInOrder(state, batch, lowestVerified)) return { errorCode: code.outOfOrderSequenceNumber }
  const isOpen = state !== undefined && state.transactionStart >= 0n
  return !batch.transactional && isOpen ? { errorCode: code.invalidTransactionState } : 'append'
}

function isInOrder(
  state: ProducerState | undefined,
  batch: ProducedBatch,
  lowestVerified: number | undefined,
): boolean {
  if (lowestVerified !== undefined && batch.baseSequence > lowestVerified) return false
  if (state === undefined) return true
  if (batch.producerEpoch > state.epoch || state.lastSequence === noSequence) return batch.baseSequence === 0
  return batch.baseSequence === (state.lastSequence + 1) % sequences
}

export function trackBatch(
  states: Map<bigint, ProducerState>,
  batch: Pick<ProducedBatch, 'producerId' | 'producerEpoch' | 'baseSequence' | 'transactional'>,
  position: { readonly baseOffset: bigint; readonly count: number; readonly timestamp: bigint },
): void {
  if (batch.producerId < 0n) return
  const state = stateAt(states, batch)
  if (batch.baseSequence !== noSequence) {
    const last = (batch.baseSequence + position.count - 1) % sequences
    state.lastSequence = last
    const written = { first: batch.baseSequence, last, baseOffset: position.baseOffset }
    state.recent = [...state.recent, written].slice(-rememberedBatches)
  }
  state.lastTimestamp = position.timestamp
  if (batch.transactional && state.transactionStart < 0n) state.transactionStart = position.baseOffset
}

/** Tracks a marker that was appended; returns the first offset of the transaction that it ends, if one was open. */
export function trackMarker(
  states: Map<bigint, ProducerState>,
  marker: { readonly producerId: bigint; readonly producerEpoch: number; readonly timestamp: bigint },
): bigint | undefined {
  const state = stateAt(states, marker)
  const start = state.transactionStart
  state.transactionStart = -1n
  state.lastTimestamp = marker.timestamp
  return start < 0n ? undefined : start
}

export function lastSequenceOf(batch: ProducedBatch): number {
  return (batch.baseSequence + batch.records.length - 1) % sequences
}

/** The state of a producer, whose sequences begin anew with a higher epoch. */
function stateAt(
  states: Map<bigint, ProducerState>,
  { producerId, producerEpoch }: Pick<ProducedBatch, 'producerId' | 'producerEpoch'>,
): ProducerState {
  const state = entryOf(states, producerId, () => ({
    producerId,
    epoch: -1,
    lastSequence: noSequence,
    transactionStart: -1n,
    lastTimestamp: -1n,
    recent: [],
  }))
  if (producerEpoch > state.epoch) {
    state.epoch = producerEpoch
    state.recent = []
    state.lastSequence = noSequence
  }
  return state
}
