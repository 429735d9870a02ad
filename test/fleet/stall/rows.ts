/** The ways into a member, and the load on each. Programs import this too, so it must not import vitest. */

/** What other processes ask of the entities, in loops that begin together. */
export interface Requests {
  readonly kind: 'call' | 'read' | 'forward'
  readonly loops: number
  /** How many requests a loop makes at most. After its first, it also ends with the stall. */
  readonly tries: number
  readonly inputBytes: number
  /** Undefined for callers that wait. */
  readonly timeoutMs?: number
}

/** One run of a method for each entity, which nobody waits for. */
export interface Deliveries {
  readonly kind: 'timer' | 'message' | 'feed'
  readonly bodyBytes: number
}

export interface Stall {
  /** With `writes`, Kafka still serves reads, as when a follower of a partition is frozen. */
  readonly of: 'everything' | 'writes'
  readonly ms: number
}

export interface Row {
  readonly name: string
  readonly entities: number
  readonly stateBytes: number
  readonly requests: Requests
  readonly deliveries?: Deliveries
  readonly stall?: Stall
}

const large = 100_000
/** A member lets no more calls wait for one partition, also while Kafka works. */
const maxLoops = 24_000
const everything: Stall = { of: 'everything', ms: 10_000 }
const writes: Stall = { of: 'writes', ms: 10_000 }
const beyondLease: Stall = { of: 'everything', ms: 40_000 }

/** `scale` multiplies the numbers of entities and callers. */
export function rowsAt(scale: number): readonly Row[] {
  const times = (count: number): number => Math.ceil(count * scale)
  const waiting = (kind: Requests['kind'], loops: number, inputBytes = 0): Requests => ({
    kind,
    loops: Math.min(times(loops), maxLoops),
    tries: 1,
    inputBytes,
  })
  const leaving = (requests: Requests, tries: number, timeoutMs: number): Requests => ({
    ...requests,
    tries,
    timeoutMs,
  })
  const largeStates = (count: number) => ({ entities: times(count), stateBytes: large })
  const smallStates = (count: number) => ({ entities: times(count), stateBytes: 0 })
  const one = { entities: 1, stateBytes: 0 }
  const beside = { wait: waiting('call', 100), giveUp: leaving(waiting('call', 100), 10, 1_000) }
  const timers = { ...largeStates(4_000), deliveries: { kind: 'timer', bodyBytes: 0 } } as const
  const bodies = (kind: Deliveries['kind']) => ({ ...smallStates(4_000), deliveries: { kind, bodyBytes: large } })
  const inputs = (kind: Requests['kind']): Requests => waiting(kind, 2_000, large)
  return [
    { name: 'timers, callers wait', ...timers, requests: beside.wait, stall: everything },
    { name: 'timers, callers give up', ...timers, requests: beside.giveUp, stall: writes },
    { name: 'timers, beyond the lease', ...timers, requests: beside.wait, stall: beyondLease },
    { name: 'messages, callers wait', ...bodies('message'), requests: beside.wait, stall: writes },
    { name: 'messages, callers give up', ...bodies('message'), requests: beside.giveUp, stall: everything },
    { name: 'feeds, callers wait', ...bodies('feed'), requests: beside.wait, stall: writes },
    { name: 'feeds, callers give up', ...bodies('feed'), requests: beside.giveUp, stall: everything },
    { name: 'calls, callers wait', ...smallStates(2_000), requests: inputs('call'), stall: everything },
    {
      name: 'calls, callers give up',
      ...smallStates(6_000),
      requests: leaving(inputs('call'), 3, 3_000),
      stall: writes,
    },
    {
      name: 'calls, beyond the lease',
      ...smallStates(2_000),
      requests: leaving(inputs('call'), 4, 10_000),
      stall: beyondLease,
    },
    { name: 'loads, no stall', ...largeStates(3_000), requests: waiting('call', 3_000) },
    { name: 'reads, callers wait', ...largeStates(3_000), requests: waiting('read', 3_000), stall: everything },
    {
      name: 'reads, callers give up',
      ...one,
      requests: leaving(waiting('read', 2_000), 180, 100),
      stall: { ...everything, ms: 18_000 },
    },
    { name: 'forwarded requests, callers wait', ...smallStates(2_000), requests: inputs('forward'), stall: everything },
    {
      name: 'forwarded requests, callers give up',
      ...smallStates(6_000),
      requests: leaving(inputs('forward'), 3, 3_000),
      stall: everything,
    },
  ]
}
