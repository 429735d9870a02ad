/**
 * The entry point through which fleets, lease stores and other entries use a client, and their only import from here.
 *
 * The package does not export this file, so users see none of it.
 */

export { batchesOf } from '../consumer/batches.js'
export { Commits } from '../consumer/commits.js'
export { readPlanOf } from '../consumer/options.js'
export { type ReadOwner, warnOnce } from '../consumer/owner.js'
export { Stalls } from '../consumer/stalls.js'
export { tableOf } from '../consumer/table.js'
export { parseCron, previewOf } from '../jobs/cron.js'
export { type EncodedStamp, encodeStamp, noStamp } from '../kafka/wire/bytes/record-buffer.js'
export { encodedValue } from '../producer/codec.js'
export { checkNotOwn, ownTopics } from '../producer/own-topics.js'
export { type PreparedSend, prepareSend } from '../producer/records.js'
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
} from '../producer/send-call.js'
export { tracedSend } from '../producer/traced-send.js'
export type { Settle } from '../producer/user-call.js'
export { type LeadTools, leadForEver } from '../roles/campaign/lead.js'
export { describeRole, statusOf } from '../roles/observe/describe.js'
export { Watch } from '../roles/observe/watch.js'
export { mintUntilAnswered, untilVacant, vacateDeposed } from '../roles/operate/depose.js'
export { termOf } from '../roles/term/leadership.js'
export { Term } from '../roles/term/term.js'
export { vacate } from '../roles/vacate.js'
export type { Backlog } from '../services/backlog.js'
export type { Services } from '../services/services.js'
export type { CoordinationLog } from '../topics/coordination-log.js'
export { placedPartitions, statePartitions, stateRunbook } from '../topics/state-partitions.js'
export { fleetTopicSpec, stateTopicSpec } from '../topics/topic-specs.js'
export { bytesText } from '../verify/growth-findings.js'
export { type ProofReport, type ProveOptions, prove, scratchNames } from '../verify/prove.js'
export { type ClientInternals, type FleetStats, internalsOf } from './shared-parts.js'
