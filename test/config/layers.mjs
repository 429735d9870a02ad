/**
 * The layers of `src/`, as settings of dependency-cruiser. Each row names a folder and what its files may import besides
 * each other. Everything else is refused: other imports, folders that have no row, and cycles.
 *
 * `a/` is the files directly in a folder, and `a/**` includes its subfolders. A row of a file replaces that of its folder.
 */
const errors = 'base/{config-errors,errors,thrown}.ts'
const pure = `${errors} format/**`
const seam = 'kafka/requests/{api-table,connection,record-types}.ts'
const recordBuffer = 'kafka/wire/bytes/record-buffer.ts'
const waits = 'kafka/requests/{deadline,retry}.ts'
const basics = 'base/ telemetry/ format/** election/ kafka/requests/'
const belowClient = `${basics} topics/{read,table}/`
const withServices = `${belowClient} options/ topics/ services/`
const inRoles = `${withServices} roles/`
const allOfClient = `${withServices} {producer,consumer,roles,jobs,verify,client}/**`
const clientDoors = 'index.ts client/internals.ts'
const sendsRequests = `${belowClient} ${clientDoors}`
const sendsNoRequest = `base/ telemetry/ format/** ${waits} ${clientDoors}`
const inDurable = 'base/ client/internals.ts format/ format/fleet/ fleet/durable/options.ts'
const inEntities = 'base/ client/internals.ts format/fleet/ entities/{call-rules,types}.ts'
const inCalls = `${inEntities} telemetry/ entities/{behaviour,permits}.ts entities/wire/ fleet/internals.ts fleet/durable/options.ts`
const inCli = `base/ telemetry/ format/ format/fleet/{erasure,message-report,method-body,names,command,state}.ts election/ ${clientDoors} cli/** entities/index.ts fleet/index.ts fleet/backup/{backup-file,export,import}.ts fleet/observe/{backlog,durable-fleets,stored-messages,stored-state}.ts fleet/operate/{command,discard,discard-due,forget,undated-members}.ts fleet/durable/turns/{differences,encoding}.ts fleet/placement/newest-shape.ts testing/index.ts version.ts`
const nodeOfCli =
  'node:{buffer,child_process,console,events,fs,fs/promises,http,module,net,os,path,readline,stream,stream/consumers,tls,tty,url,zlib}'

const layers = {
  'base/': 'node:{async_hooks,fs,net,os,perf_hooks}',
  'base/{similar-name,thrown}.ts': '',
  'base/is-promise.ts': 'node:util',
  'base/errors.ts': 'base/thrown.ts',
  'base/config-errors.ts': 'base/{errors,similar-name}.ts',
  'base/runtime.ts': 'base/ node:{crypto,os,perf_hooks,timers}',
  'version.ts': 'base/errors.ts',
  'telemetry/': 'base/ node:{diagnostics_channel,util}',
  'format/': 'base/errors.ts',
  'format/partition.ts': `format/ ${errors} npm:murmurhash`,
  'format/position.ts': 'format/ format/fleet/tagged-fields.ts',
  'format/fleet/': `format/ ${errors}`,
  'format/fleet/{call,call-batch,state}.ts': 'format/ format/fleet/ base/errors.ts node:{buffer,crypto}',
  'format/notes/': 'format/ format/fleet/tagged-fields.ts base/errors.ts',
  'election/': pure,
  'kafka/requests/': 'base/',
  'kafka/wire/bytes/': `${seam} base/{buffer-pool,errors}.ts npm:crc-32 node:{util,zlib}`,
  'kafka/wire/protocol/': `${seam} kafka/wire/bytes/ version.ts`,
  'kafka/wire/': `${seam} kafka/requests/{error-table,retry,versions}.ts base/ kafka/wire/** npm:kafkajs node:{net,tls}`,
  'options/': basics,
  'options/settings.ts': `${basics} options/ node:{tls,v8}`,
  'topics/read/': 'base/ kafka/requests/',
  'topics/table/': 'base/ telemetry/ format/ kafka/requests/ topics/read/',
  'topics/': `${belowClient} options/settings.ts`,
  'services/': withServices,
  'services/connect.ts': `${withServices} kafka/wire/** version.ts`,
  'producer/': `${withServices} ${recordBuffer}`,
  'consumer/fetch/': 'base/ kafka/requests/',
  'consumer/': `${withServices} consumer/fetch/ producer/{records,call,tracked-offsets}.ts node:buffer`,
  'roles/': withServices,
  'roles/observe/': inRoles,
  'roles/term/': `${inRoles} {consumer,producer}/ ${recordBuffer}`,
  'roles/campaign/': `${inRoles} roles/term/{leadership,term,won-term}.ts`,
  'roles/operate/': `${inRoles} roles/observe/describe.ts`,
  'jobs/': `${inRoles} roles/observe/describe.ts roles/term/{leadership,term,term-notes}.ts npm:croner`,
  'verify/': `${withServices} consumer/fetch/committed.ts`,
  'client/': `${allOfClient} ${recordBuffer}`,
  'shutdown/': 'base/ client/{client,internals}.ts node:{diagnostics_channel,http,net,os}',
  'index.ts': `${allOfClient} shutdown/`,
  'fleet/log/': sendsRequests,
  'fleet/placement/': `${pure} base/maps.ts fleet/log/fleet-view.ts`,
  'fleet/observe/': `${sendsRequests} fleet/log/`,
  'fleet/observe/stored-state.ts': `${sendsRequests} fleet/durable/store/key-hash-table.ts`,
  'fleet/cleanup/': `${sendsRequests} fleet/log/ fleet/placement/rendezvous.ts`,
  'fleet/member/': `${sendsRequests} fleet/{log,cleanup}/`,
  'fleet/durable/store/': `${inDurable} kafka/requests/ topics/{read,table}/`,
  'fleet/durable/turns/': `${inDurable} index.ts fleet/durable/migrations.ts kafka/requests/record-types.ts`,
  'fleet/durable/': `${sendsRequests} fleet/durable/** fleet/member/{membership,traced-steps,vacant-writes}.ts`,
  'fleet/durable/turns/returned-state.ts': 'node:util',
  'fleet/serving/': `${sendsNoRequest} fleet/{log,placement}/ fleet/durable/** fleet/member/{membership,traced-steps}.ts`,
  'fleet/shards/': `${sendsNoRequest} fleet/{log,placement,member,serving}/`,
  'fleet/shards/shards.ts': `${sendsNoRequest} fleet/{log,member,serving,shards}/ node:util`,
  'fleet/feeds/': `${sendsRequests} fleet/{log,placement,member,shards}/ fleet/durable/turns/loop-budget.ts fleet/messages/attempt-rules.ts`,
  'fleet/messages/': `${sendsNoRequest} topics/table/rows.ts fleet/durable/** fleet/serving/{expiry-list,handle}.ts fleet/member/membership.ts`,
  'fleet/partitions/': `${sendsNoRequest} fleet/{log,placement,serving,messages,shards}/ fleet/durable/** fleet/member/membership.ts`,
  'fleet/balance/': `${sendsNoRequest} fleet/{log,placement,member,serving,observe}/`,
  'fleet/operate/': `${sendsRequests} fleet/{log,placement,member,cleanup,serving}/ fleet/observe/{describe,peers,status,stored-messages,stored-state}.ts`,
  'fleet/backup/': `${sendsRequests} fleet/durable/id-dates.ts fleet/durable/store/{key-hash-table,newest-offsets}.ts fleet/feeds/{options,start-rules}.ts fleet/log/log-source.ts fleet/observe/{describe,stored-state}.ts node:{buffer,crypto,zlib}`,
  'fleet/routing/': `${sendsRequests} fleet/{log,placement,observe}/ node:{http,https,net,stream}`,
  'fleet/': `${sendsRequests} fleet/** node:{http,stream}`,
  'entities/wire/': `${inEntities} fleet/routing/{connections,router}.ts node:{async_hooks,events,http,net,os}`,
  'entities/owner/': `${inCalls} fleet/participation.ts fleet/durable/turns/ fleet/messages/attempt-rules.ts fleet/serving/handle.ts`,
  'entities/caller/': `${inCalls} ${waits} entities/options.ts entities/owner/ fleet/routing/ fleet/durable/turns/encoding.ts node:async_hooks`,
  'entities/': `${inEntities} index.ts entities/** fleet/{index,internals,option-tables,options}.ts fleet/durable/options.ts fleet/messages/message-record.ts node:http`,
  'leases/table/': sendsRequests,
  'leases/': `${sendsNoRequest} leases/table/`,
  'metrics/': `${sendsNoRequest} npm:prom-client`,
  'opentelemetry/': `${sendsNoRequest} version.ts npm:@opentelemetry/api node:diagnostics_channel`,
  'schema-registry/{avro,json,protobuf}/': 'base/ format/bytes.ts schema-registry/{engines,options,schemas,zigzag}.ts',
  'schema-registry/': `base/ telemetry/ ${waits} ${clientDoors} schema-registry/** npm:@kafkajs/confluent-schema-registry node:{http,https,querystring}`,
  'testing/memory/': `${seam} base/ format/ format/fleet/{key-kind,message,names}.ts`,
  'testing/dev-broker/codecs/': `${seam} base/maps.ts kafka/wire/bytes/fields.ts testing/{memory,dev-broker}/`,
  'testing/dev-broker/': `${seam} base/ kafka/wire/bytes/ testing/{memory,dev-broker/codecs}/ node:{net,zlib}`,
  'testing/': `${allOfClient} entities/** fleet/durable/** fleet/messages/ fleet/internals.ts fleet/serving/handle.ts fleet/shards/shard-set.ts testing/** ${recordBuffer} npm:croner`,
  'cli/console/page/': '',
  'cli/{console,output,run,settings,vectors,subcommands}/': `${inCli} ${nodeOfCli}`,
  'cli/run/stop-rules.ts': 'base/maps.ts',
  'cli/vectors/library/': `${sendsRequests} fleet/** testing/index.ts node:assert`,
  'cli/': `${inCli} ${nodeOfCli} npm:{commander,pino}`,
}

function expand(word) {
  const [, before, choices, after] = /^(.*)\{(.*)\}(.*)$/.exec(word) ?? []
  return choices === undefined ? [word] : choices.split(',').map((choice) => before + choice + after)
}

function patternOf(word) {
  const text = word.replaceAll('.', '[.]')
  if (word.startsWith('node:')) return `^(node:)?${text.slice(5)}$`
  if (word.startsWith('npm:')) return `(^|/)node_modules/${text.slice(4)}/`
  if (word.endsWith('/**')) return `^src/${text.slice(0, -2)}`
  return `^src/${text}${word.endsWith('/') ? '[^/]+' : ''}$`
}

const rows = Object.entries(layers).flatMap(([names, allowed]) => expand(names).map((name) => ({ name, allowed })))
const filesWithRows = rows.filter(({ name }) => !name.endsWith('/')).map(({ name }) => patternOf(name))

export default {
  allowedSeverity: 'error',
  allowed: rows.map(({ name, allowed }) => ({
    from: { path: patternOf(name), ...(name.endsWith('/') && { pathNot: filesWithRows }) },
    to: { path: [name, ...allowed.split(' ').filter(Boolean).flatMap(expand)].map(patternOf) },
  })),
  forbidden: [
    { name: 'cycle', severity: 'error', from: {}, to: { circular: true } },
    {
      name: 'folder-without-a-row',
      severity: 'error',
      // A rule about modules needs a number of dependents. A file with more is refused because nobody may import it.
      module: { path: '^src/', pathNot: rows.map(({ name }) => patternOf(name)), numberOfDependentsLessThan: 100 },
      from: {},
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    // Imports of types count too.
    tsPreCompilationDeps: true,
    enhancedResolveOptions: { exportsFields: ['exports'], conditionNames: ['import', 'require', 'node', 'default'] },
  },
}
