/**
 * The coordinator's state of one transactional id, and its next state after each request. Pure functions: the
 * coordinator writes and waits.
 *
 * They follow Kafka's TransactionMetadata and TransactionCoordinator, with the expected id and epoch of InitProducerId
 * (KIP-360) and the epoch that rises at the end of each transaction (KIP-890).
 */
import { code } from './codes.js'

/** The state of a transactional id, by Kafka's name. @hidden */
export type TransactionState =
  | 'Empty'
  | 'Ongoing'
  | 'PrepareCommit'
  | 'PrepareAbort'
  | 'CompleteCommit'
  | 'CompleteAbort'

/** A partition that was added to the open transaction. @hidden */
export interface EnlistedPartition {
  /** The name of the partition's topic. */
  readonly topic: string
  /** The number of the partition within its topic. */
  readonly partition: number
}

/** The coordinator persists this state of a transactional id in the topic `__transaction_state`. @hidden */
export interface TransactionalState {
  /** The producer id that is currently assigned to the transactional id. */
  readonly producerId: bigint
  /**
   * The producer id that the transactional id had before this one. An id gets a new producer id when its epochs run
   * out.
   */
  readonly previousProducerId: bigint
  /** The current epoch of the producer id. It is -1 until the first epoch bump is persisted. */
  readonly producerEpoch: number
  /**
   * The epoch before the last epoch bump. A client that retries that bump names this epoch, and gets the current one
   * again. It is -1 if the last bump named no producer id and epoch, so that a retry bumps the epoch again.
   */
  readonly lastProducerEpoch: number
  /** The producer id after this transaction, if its end uses up the last epoch. */
  readonly nextProducerId: bigint | undefined
  /** The state of the id's current or last transaction. */
  readonly state: TransactionState
  /** After this time the coordinator aborts an open transaction of the id, in ms. */
  readonly timeoutMs: number
  /** When the transaction began, in ms since 1970. It is -1 after an epoch bump. */
  readonly startedAtMs: number
  /** When this state last changed, in ms since 1970. */
  readonly updatedAtMs: number
  /** The partitions that were added to the transaction. */
  readonly partitions: ReadonlyMap<string, EnlistedPartition>
}

/** A producer id with its epoch, as a transaction coordinator hands them out. */
export interface ProducerIdAndEpoch {
  /** The id that the transaction coordinator has assigned to the producer. */
  readonly producerId: bigint
  /** The epoch of that producer id. Each epoch bump raises it. */
  readonly producerEpoch: number
}

export type CoordinatorDecision =
  | { readonly kind: 'refuse'; readonly errorCode: number }
  /** The coordinator responds without writing a new state. */
  | { readonly kind: 'response'; readonly idAndEpoch: ProducerIdAndEpoch }
  /** The new state, to be written before the response. */
  | { readonly kind: 'write'; readonly next: TransactionalState }
  /** An epoch bump during an open transaction. The transaction is aborted one epoch up, and the bump gets error 51. */
  | { readonly kind: 'fence'; readonly next: TransactionalState }

/** The last epoch that is handed out; the next bump takes a new producer id. */
export const lastEpoch = 32_766
const noEpoch = -1
/** From this version of EndTxn on a transaction's end raises the epoch. */
const bumpingEndTxn = 5

const nothingEnlisted: ReadonlyMap<string, EnlistedPartition> = new Map()

export function freshState(producerId: bigint, timeoutMs: number, nowMs: number): TransactionalState {
  return {
    producerId,
    previousProducerId: -1n,
    producerEpoch: noEpoch,
    lastProducerEpoch: noEpoch,
    nextProducerId: undefined,
    state: 'Empty',
    timeoutMs,
    startedAtMs: -1,
    updatedAtMs: nowMs,
    partitions: nothingEnlisted,
  }
}

export function isPrepared({ state }: TransactionalState): boolean {
  return state === 'PrepareCommit' || state === 'PrepareAbort'
}

/** Whether a transaction of the id is open, or decided and not complete. */
export function isUnfinished(state: TransactionalState): boolean {
  return state.state === 'Ongoing' || isPrepared(state)
}

export function partitionKey({ topic, partition }: EnlistedPartition): string {
  return `${topic} ${partition}`
}

/**
 * InitProducerId. `expected` is the producer id and epoch that the client believes to be current, if it sent one;
 * `allocate` gives a new producer id.
 */
export function decideBump(
  current: TransactionalState,
  expected: ProducerIdAndEpoch | undefined,
  context: {
    readonly timeoutMs: number
    readonly nowMs: number
    readonly transactionVersion: number
    readonly allocate: () => bigint
  },
): CoordinatorDecision {
  const { producerEpoch, lastProducerEpoch } = current
  const isExhausted = producerEpoch >= lastEpoch
  if (expected !== undefined && producerEpoch !== noEpoch && expected.producerId !== current.producerId) {
    const isRetryOfRotation =
      expected.producerId === current.previousProducerId && expected.producerEpoch >= lastEpoch && producerEpoch === 0
    if (!isRetryOfRotation) return refused(code.producerFenced)
  }
  if (isPrepared(current)) return refused(code.concurrentTransactions)
  if (current.state === 'Ongoing') {
    return { kind: 'fence', next: fencedState(current, context.transactionVersion, context.nowMs) }
  }
  const bumped = (
    idAndEpoch: ProducerIdAndEpoch,
    lastProducerEpochNow: number,
    previousProducerId: bigint = current.previousProducerId,
  ): CoordinatorDecision => ({
    kind: 'write',
    next: {
      ...current,
      ...idAndEpoch,
      previousProducerId,
      lastProducerEpoch: lastProducerEpochNow,
      state: 'Empty',
      timeoutMs: context.timeoutMs,
      startedAtMs: -1,
      updatedAtMs: context.nowMs,
      partitions: nothingEnlisted,
    },
  })
  if (isExhausted && (expected === undefined || expected.producerEpoch === producerEpoch)) {
    const rotated = { producerId: context.allocate(), producerEpoch: 0 }
    return bumped(rotated, expected?.producerEpoch ?? noEpoch, current.producerId)
  }
  const { producerId } = current
  if (producerEpoch === noEpoch) return bumped({ producerId, producerEpoch: 0 }, noEpoch)
  if (expected === undefined) return bumped({ producerId, producerEpoch: producerEpoch + 1 }, noEpoch)
  if (expected.producerEpoch === producerEpoch) {
    return bumped({ producerId, producerEpoch: producerEpoch + 1 }, producerEpoch)
  }
  // The client repeats the request that returned the current epoch.
  if (expected.producerEpoch === lastProducerEpoch) return bumped({ producerId, producerEpoch }, lastProducerEpoch)
  return refused(code.producerFenced)
}

/** AddPartitionsToTxn and AddOffsetsToTxn. */
export function decideEnlist(
  current: TransactionalState,
  idAndEpoch: ProducerIdAndEpoch,
  added: readonly EnlistedPartition[],
  nowMs: number,
): CoordinatorDecision {
  if (idAndEpoch.producerId !== current.producerId) return refused(code.invalidProducerIdMapping)
  if (idAndEpoch.producerEpoch !== current.producerEpoch) return refused(code.producerFenced)
  if (isPrepared(current)) return refused(code.concurrentTransactions)
  const isOngoing = current.state === 'Ongoing'
  if (isOngoing && added.every((one) => current.partitions.has(partitionKey(one)))) {
    return { kind: 'response', idAndEpoch }
  }
  const partitions = new Map(isOngoing ? current.partitions : [])
  for (const one of added) partitions.set(partitionKey(one), one)
  return {
    kind: 'write',
    next: {
      ...current,
      state: 'Ongoing',
      startedAtMs: isOngoing ? current.startedAtMs : nowMs,
      updatedAtMs: nowMs,
      partitions,
    },
  }
}

interface EndRequest {
  readonly committed: boolean
  readonly version: number
  readonly transactionVersion: number
  readonly nowMs: number
  readonly allocate: () => bigint
}

/** EndTxn of a client, by the version of its request. */
export function decideEnd(
  current: TransactionalState,
  idAndEpoch: ProducerIdAndEpoch,
  end: EndRequest,
): CoordinatorDecision {
  const decision = decideEndOnVersion2(current, idAndEpoch, end)
  // EndTxn 5 needs a state that records of transaction version 0 cannot hold.
  const isWritable = end.version < bumpingEndTxn || end.transactionVersion > 0 || decision.kind !== 'write'
  return isWritable ? decision : refused(code.unsupportedVersion)
}

function decideEndOnVersion2(
  current: TransactionalState,
  idAndEpoch: ProducerIdAndEpoch,
  end: EndRequest,
): CoordinatorDecision {
  const bumps = end.version >= bumpingEndTxn
  const own = { producerId: current.producerId, producerEpoch: current.producerEpoch }
  const isRetryOfRotation =
    bumps &&
    idAndEpoch.producerId === current.previousProducerId &&
    idAndEpoch.producerEpoch === lastEpoch &&
    current.producerEpoch === 0
  if (idAndEpoch.producerId !== current.producerId && !isRetryOfRotation) return refused(code.invalidProducerIdMapping)
  const isRetry = isRetryOfRotation || (bumps && current.producerEpoch === idAndEpoch.producerEpoch + 1)
  const isEqual = idAndEpoch.producerEpoch === current.producerEpoch
  const isValid = bumps ? validBumpingEpoch(current, isEqual, isRetry) : isEqual
  if (!isValid) return refused(code.producerFenced)
  const wanted = end.committed ? 'PrepareCommit' : 'PrepareAbort'
  const prepare = (): CoordinatorDecision => ({ kind: 'write', next: preparedState(current, wanted, bumps, end) })
  const invalid = refused(code.invalidTransactionState)
  const unchanged: CoordinatorDecision = { kind: 'response', idAndEpoch: own }
  switch (current.state) {
    case 'Ongoing':
      return prepare()
    case 'PrepareCommit':
    case 'PrepareAbort':
      return current.state === wanted ? refused(code.concurrentTransactions) : invalid
    case 'CompleteCommit':
      if (end.committed) return !bumps || isRetry ? unchanged : invalid
      return bumps && !isRetry ? prepare() : invalid
    case 'CompleteAbort':
      if (end.committed) return invalid
      return bumps && !isRetry ? prepare() : unchanged
    case 'Empty':
      return bumps && !end.committed ? prepare() : invalid
  }
}

/**
 * The state of a transaction that timed out or was interrupted by an epoch bump: it is aborted under the next epoch,
 * which fences its producer.
 */
export function fencedState(
  current: TransactionalState,
  transactionVersion: number,
  nowMs: number,
): TransactionalState {
  return {
    ...current,
    state: 'PrepareAbort',
    producerEpoch: current.producerEpoch + 1,
    lastProducerEpoch: transactionVersion >= 2 ? current.producerEpoch : noEpoch,
    updatedAtMs: nowMs,
  }
}

/** The state after all markers of a prepared transaction are written. */
export function completedState(current: TransactionalState, nowMs: number): TransactionalState {
  const rotated =
    current.nextProducerId === undefined
      ? {}
      : { producerId: current.nextProducerId, previousProducerId: current.producerId, producerEpoch: 0 }
  return {
    ...current,
    ...rotated,
    nextProducerId: undefined,
    state: current.state === 'PrepareCommit' ? 'CompleteCommit' : 'CompleteAbort',
    updatedAtMs: nowMs,
    partitions: nothingEnlisted,
  }
}

/** The producer id and epoch for the client's next transaction after a prepared one. */
export function idAndEpochAfter(prepared: TransactionalState): ProducerIdAndEpoch {
  if (prepared.nextProducerId !== undefined) return { producerId: prepared.nextProducerId, producerEpoch: 0 }
  return { producerId: prepared.producerId, producerEpoch: prepared.producerEpoch }
}

function validBumpingEpoch(current: TransactionalState, isEqual: boolean, isRetry: boolean): boolean {
  switch (current.state) {
    case 'PrepareCommit':
    case 'PrepareAbort':
      return isRetry
    case 'CompleteCommit':
    case 'CompleteAbort':
      return isRetry || isEqual
    case 'Empty':
    case 'Ongoing':
      return isEqual
  }
}

function preparedState(
  current: TransactionalState,
  state: 'PrepareCommit' | 'PrepareAbort',
  bumps: boolean,
  { nowMs, allocate }: { readonly nowMs: number; readonly allocate: () => bigint },
): TransactionalState {
  const isOngoing = current.state === 'Ongoing'
  return {
    ...current,
    state,
    ...(bumps ? { producerEpoch: current.producerEpoch + 1, lastProducerEpoch: current.producerEpoch } : {}),
    nextProducerId: bumps && current.producerEpoch >= lastEpoch ? allocate() : undefined,
    startedAtMs: isOngoing ? current.startedAtMs : nowMs,
    updatedAtMs: nowMs,
  }
}

function refused(errorCode: number): CoordinatorDecision {
  return { kind: 'refuse', errorCode }
}
