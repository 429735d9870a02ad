/**
 * How a process of the model reads the log: markers, records, fold and the first sight of its own registration, by the functions of `src`
 * and in the order in which `topics/coordination-log.ts` and `roles/campaign/campaign-steps.ts` call them.
 *
 * It must not judge what it read.
 */

import type { Lookup } from '../../../src/election/lookup.js'
import { readRecord } from '../../../src/election/record.js'
import { applyLookup, applyRecord, forgetBelow, needsLookup, registrationOf } from '../../../src/election/role-state.js'
import { compareIncarnations } from '../../../src/format/headers.js'
import type { OpenTransactions } from '../../../src/topics/read/markers.js'
import { oldestOpenOffset, settleBatch } from '../../../src/topics/read/markers.js'
import type { Coordinator, Log, Process } from './world.js'
import { msAt } from './world.js'

export interface Reading {
  readonly process: Process
  /** A record settled behind one of a higher offset. */
  readonly settledLate: boolean
}

// Most worlds share their processes with the worlds before them, and each would read the same again.
const readings = new WeakMap<Process, Map<Log, Reading & { readonly tick: number }>>()

/** The process after it has read everything that is there now. */
export function readToEnd(process: Process, log: Log, tick: number): Reading {
  if (process.read === log.batches.length) return { process, settledLate: false }
  const ofProcess = readings.get(process) ?? new Map<Log, Reading & { readonly tick: number }>()
  readings.set(process, ofProcess)
  const known = ofProcess.get(log)
  if (known?.tick === tick) return known
  const reading = { ...readNow(process, log, tick), tick }
  ofProcess.set(log, reading)
  return reading
}

function readNow(process: Process, log: Log, tick: number): Reading {
  const open = copyOf(process.open)
  let { state } = process
  let settledLate = false
  let highest = -1n
  for (const batch of log.batches.slice(process.read)) {
    for (const record of settleBatch(open, batch, msAt(tick))) {
      if (record.offset < highest) settledLate = true
      else highest = record.offset
      state = applyRecord(state, readRecord(record)).state
    }
    highest =
      batch.lastOffset > highest && batch.control === undefined && !batch.transactional ? batch.lastOffset : highest
  }
  state = forgetBelow(state, oldestOpenOffset(open) ?? log.end)
  const receipts = [...process.receipts, ...log.batches.slice(process.read).map(() => tick)]
  const present = registrationOf(state, process.memberId)
  const isOwn =
    present?.incarnation !== undefined && compareIncarnations(present.incarnation, process.incarnation) === 0
  const ownRegistration = process.ownRegistration ?? (isOwn ? present : undefined)
  return {
    process: { ...process, read: log.batches.length, open, state, receipts, ownRegistration },
    settledLate,
  }
}

/** What a DescribeTransactions of the role returns now. */
export function describeRoles({ state, producerId, producerEpoch }: Coordinator, tick: number): Lookup {
  const found = state !== 'unknown'
  return { found, state: found ? state : '', producerId, producerEpoch, sentAt: msAt(tick), respondedAt: msAt(tick) }
}

/** The process after a look at the role, where its state asks for one. */
export function lookedAtCandidates(process: Process, coordinator: Coordinator, tick: number): Process {
  if (!needsLookup(process.state)) return process
  return { ...process, state: applyLookup(process.state, describeRoles(coordinator, tick)).state }
}

function copyOf(open: OpenTransactions): OpenTransactions {
  return new Map([...open].map(([producerId, batches]) => [producerId, [...batches]]))
}
