/**
 * Leader election with fencing: lead a role, write and read as its leader, run scheduled jobs, and ask who leads.
 *
 * Start with {@link CoordinationClient}. Its `lead` and `acquire` give a {@link Leadership}, whose writes the broker
 * refuses once another member leads. The `encode` and `decode` functions are for tools that read the coordination topic
 * themselves.
 *
 * @module mandate
 */

export type { CoordinationErrorOf, ErrorCode, ErrorDetails, FencedReason, TermDetails } from './base/errors.js'
export { CoordinationError, isCoordinationError } from './base/errors.js'
export type { HttpError } from './base/http-errors.js'
export { httpErrorOf } from './base/http-errors.js'
export type { Runtime, Timer } from './base/runtime.js'
export { CoordinationClient } from './client/client.js'
export type { CombinedBatch, CombinedReadOptions, SourcedMessage } from './consumer/combined.js'
export type { ConsumedMessage, GroupBatch, ReadBatch, ReadMessage } from './consumer/messages.js'
export type { GroupReadOptions, ReadOptions, StartOffset, TableOptions } from './consumer/options.js'
export type { Authority } from './election/authority.js'
export type { PastTerm, TermEnding } from './election/history.js'
export type { LeasePolicy } from './election/policy.js'
export type { LeadershipState, LeadershipStatus, WaitingMember } from './election/status.js'
export type { JsonOf, WithJson } from './format/json.js'
export type { CoordinationKey } from './format/key.js'
export { decodeKey, encodeKey } from './format/key.js'
export type { Lease } from './format/lease.js'
export { decodeLease, encodeLease } from './format/lease.js'
export type { MemberId, Role } from './format/names.js'
export { parseMemberId, parseRole } from './format/names.js'
export type { RunFailure } from './format/notes/failure.js'
export type { MissReason, RunOutcome } from './format/notes/rows.js'
export { rolePartition } from './format/partition.js'
export type { Registration } from './format/registration.js'
export { decodeRegistration, encodeRegistration } from './format/registration.js'
export { FencingToken } from './format/token.js'
export { isTombstone } from './format/tombstone.js'
export type { OncePerOptions } from './jobs/once.js'
export type { OrderOptions, PauseResult, TriggerOptions, TriggerResult, UnconfirmedOrder } from './jobs/operate.js'
export type { DueRun, PastRun } from './jobs/runs.js'
export type { ScheduleOptions } from './jobs/schedule.js'
export type { Compression, Decoder, Decoders } from './kafka/requests/record-types.js'
export type {
  AcquireOptions,
  AskOptions,
  DeposeOptions,
  DescribeOptions,
  LeadOptions,
  LeaseOptions,
  RolesOptions,
} from './options/call-options.js'
export type { ClientOptions, KafkaOptions, SaslOptions } from './options/settings.js'
export type { Codec, CodecRecord, Sendable } from './producer/codec.js'
export type { TransactionScope } from './producer/guarded-transaction.js'
export type {
  GuardedMessage,
  GuardedOffsets,
  GuardedRecord,
  HeaderValue,
  RecordPosition,
  SendOptions,
} from './producer/records.js'
export type { PaddingProgress, PreparedTopic, PrepareTopicOptions } from './roles/operate/prepare-topic.js'
export type {
  Admission,
  ConsumedHeaders,
  ConsumedValue as ConsumedHeaderValue,
  HeadersByName,
  SavedTerms,
} from './roles/stale-term-guard.js'
export { StaleTermGuard } from './roles/stale-term-guard.js'
export type { Leadership } from './roles/term/leadership.js'
export type { ResignOutcome } from './roles/term/term.js'
export type { ClientHealth, RoleActivity, RoleHealth } from './services/health.js'
export { gracefulShutdown } from './shutdown/graceful-shutdown.js'
export type { ShutdownOptions, ShutdownResult } from './shutdown/options.js'
export type {
  AcquireSplit,
  DiagnosticMessages,
  DiagnosticName,
  Logger,
  PartitionFields,
  RecordFields,
  TermFields,
} from './telemetry/diagnostics.js'
export { diagnosticChannelName } from './telemetry/diagnostics.js'
export type { TextLogger } from './telemetry/text-logger.js'
export type { TraceFields, TraceMessage, TraceName, TraceSubject } from './telemetry/tracing.js'
export { tracingChannelName } from './telemetry/tracing.js'
export type { RoleNote, StatusWithNote } from './topics/notes-view.js'
export type { ReadProgress } from './topics/read/first-reads.js'
export type { VerifyCode, VerifyFinding, VerifySeverity, VerifySize } from './verify/finding.js'
