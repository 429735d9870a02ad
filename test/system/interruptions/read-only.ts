/** The public operations that write nothing to Kafka, and so need no row in `table.ts`. */

const of = (owner: string, ...names: readonly string[]): readonly string[] => names.map((name) => `${owner}${name}`)

export const readOnly: readonly string[] = [
  ...of('CoordinationClient.', 'runs', 'describe', 'roles', 'history', 'watch', 'read', 'table', 'checkToken'),
  ...of('CoordinationClient.', 'health', 'isLeading', 'verify'),
  ...of('Leadership.', 'remainingMs', 'progress', 'table', 'lastNote'),
  ...of('LeaseStore.', 'owners', 'members', 'health'),
  ...of('Fleet.', 'messages', 'backlog', 'health', 'describe', 'history', 'entities', 'stored', 'members', 'plan'),
  ...of('Fleet.', 'watch', 'leftovers'),
  'Ownership.remainingMs',
  'Shard.table',
  'EntityTurn.timer',
  'EntityDefinition.connect',
  // These two only carry requests over HTTP. What the owner then writes has the rows of `Fleet.forward` and `Entities.get`.
  'Fleet.fetch',
  'ServedEntities.handler',
  ...of('FencingToken.', 'supersedes', 'equals', 'toString'),
  ...of('StaleTermGuard.', 'admit', 'admitTerm'),
  ...of('mandate ', 'describe', 'roles', 'history', 'watch', 'read', 'check-token', 'console', 'dev-broker'),
  ...of('mandate ', 'fleet', 'vectors', 'vectors check', 'vectors verify'),
  ...of('mandate fleet ', 'show', 'list', 'messages', 'export', 'watch', 'plan', 'leftovers'),
]

/** Of those, the ones that need no row in `reading-rows.ts`, by reason. */
export const untried: readonly string[] = [
  // They send no request to Kafka.
  ...of('CoordinationClient.', 'health', 'isLeading'),
  'Leadership.progress',
  ...['Leadership.remainingMs', 'LeaseStore.health', 'Fleet.health', 'Ownership.remainingMs', 'EntityTurn.timer'],
  ...of('FencingToken.', 'supersedes', 'equals', 'toString'),
  ...of('StaleTermGuard.', 'admit', 'admitTerm'),
  ...of('mandate ', 'dev-broker', 'fleet', 'vectors', 'vectors check', 'vectors verify'),
  // They need a real socket or run until a signal. They reach Kafka through methods that have a row.
  ...['EntityDefinition.connect', 'Fleet.fetch', 'ServedEntities.handler'],
  ...of('mandate ', 'watch', 'console', 'fleet watch'),
]

/** Users implement the methods of these types, as they do those of options. */
export const typesOfUsers: readonly string[] = [
  'Codec',
  'Decoders',
  'Logger',
  'RetryPolicy',
  'ReversibleMigration',
  'Runtime',
  'StateCodec',
  'TextLogger',
  'Timer',
  'TraceMessage',
]
