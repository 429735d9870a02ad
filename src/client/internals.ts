/**
 * The entry point through which fleets, lease stores and other entries use a client, and their only import from here.
 *
 * The package does not export this file, so users see none of it.
 */

export { type EncodedStamp, encodeStamp, noStamp } from '../kafka/bytes/record-buffer.js'
export { type LeadTools, leadForEver } from './campaign/lead.js'
export type { Backlog } from './context/backlog.js'
export type { Services } from './context/services.js'
export { parseCron, previewOf } from './jobs/cron.js'
export { type ClientInternals, type FleetStats, internalsOf } from './lent.js'
export type { CoordinationLog } from './logs/coordination-log.js'
export { placedPartitions, statePartitions, stateRunbook } from './logs/state-partitions.js'
export { fleetTopicSpec, stateTopicSpec } from './logs/topic-specs.js'
export { describeRole, statusOf } from './observe/describe.js'
export { Watch } from './observe/watch.js'
export { mintUntilAnswered, untilVacant, vacateDeposed } from './operate/depose.js'
export { batchesOf } from './read/batches.js'
export { Commits } from './read/commits.js'
export { readPlanOf } from './read/options.js'
export { type ReadOwner, warnOnce } from './read/owner.js'
export { Stalls } from './read/stalls.js'
export { tableOf } from './read/table.js'
export { termOf } from './term/leadership.js'
export { Term } from './term/term.js'
export { vacate } from './vacate.js'
export { bytesText } from './verify/growth-findings.js'
export { type ProofReport, type ProveOptions, prove, scratchNames } from './verify/prove.js'
export { encodedValue } from './write/codec.js'
export { checkNotOwn, ownTopics } from './write/own-topics.js'
export { type PreparedSend, prepareSend } from './write/records.js'
export {
  type Caller,
  callOfKept,
  checkNoNote,
  kept,
  memoryOf,
  messageCount,
  noOptions,
  type PreparedCall,
  prepareCall,
} from './write/send-call.js'
export { tracedSend } from './write/traced-send.js'
export type { Settle } from './write/user-call.js'
