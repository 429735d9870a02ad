/**
 * The layers of `src/`, as settings of dependency-cruiser. Each row names a folder and what its files may import besides
 * each other. Everything else is refused: other imports, folders that have no row, and cycles.
 *
 * `a/` is the files directly in a folder, and `a/**` includes its subfolders. A row of a file replaces that of its folder.
 */
const pure = 'base/errors.ts format/**'
const seam = 'cluster/connection.ts'
const recordBuffer = 'kafka/bytes/record-buffer.ts'
const waits = 'cluster/deadline.ts cluster/retry.ts'
const belowClient = 'base/ telemetry/ format/** election/ cluster/** table/'
const inClient = `${belowClient} client/{settings,options,timeouts,term-errors,stuck-transaction,vacate}.ts client/logs/ client/context/`
const clientDoors = 'index.ts client/internals.ts'
const sendsRequests = `${belowClient} ${clientDoors}`
const sendsNoRequest = `base/ telemetry/ format/** ${waits} ${clientDoors}`
const inCli = `base/ telemetry/ format/ election/ ${clientDoors} cli/** fleet/index.ts fleet/observe/stored-state.ts testing/index.ts version.ts`
const nodeOfCli = 'node:{buffer,child_process,fs,http,module,net,os,path,readline,tls,tty}'

const layers = {
  'base/': 'node:{async_hooks,fs,os,perf_hooks}',
  'base/errors.ts': '',
  'base/runtime.ts': 'base/ node:{crypto,os,perf_hooks,timers}',
  'version.ts': 'base/errors.ts',
  'telemetry/': 'base/ node:{diagnostics_channel,util}',
  'format/': 'base/errors.ts',
  'format/partition.ts': 'format/ base/errors.ts npm:murmurhash',
  'format/position.ts': 'format/ format/fleet/tagged-fields.ts',
  'format/fleet/': 'format/ base/errors.ts',
  'format/fleet/state.ts': 'format/ format/fleet/ base/errors.ts node:crypto',
  'format/notes/': 'format/ format/fleet/tagged-fields.ts base/errors.ts',
  'election/': pure,
  'cluster/': 'base/',
  'cluster/read/': 'base/ cluster/',
  'table/': 'base/ telemetry/ format/ cluster/**',
  'kafka/bytes/': `${seam} base/{buffer-pool,errors}.ts npm:crc-32 node:{util,zlib}`,
  'kafka/protocol/': `${seam} kafka/bytes/ version.ts`,
  'kafka/': `${seam} cluster/{error-table,versions}.ts base/ kafka/** npm:kafkajs node:{net,tls}`,
  'client/': inClient,
  'client/settings.ts': `${inClient} node:{tls,v8}`,
  'client/logs/': `${belowClient} client/settings.ts`,
  'client/context/': inClient,
  'client/context/connect.ts': `${inClient} kafka/** version.ts`,
  'client/{observe,verify}/': inClient,
  'client/write/': `${inClient} ${recordBuffer}`,
  'client/read/': `${inClient} client/write/{records,send-call,tracked-offsets}.ts`,
  'client/term/': `${inClient} client/{read,write}/ ${recordBuffer}`,
  'client/campaign/': `${inClient} client/term/{leadership,term,won-term}.ts`,
  'client/operate/': `${inClient} client/observe/describe.ts`,
  'client/jobs/': `${inClient} client/observe/describe.ts client/term/{leadership,term,term-notes}.ts npm:croner`,
  'client/{client,internals,lent}.ts': `${belowClient} client/** ${recordBuffer}`,
  'index.ts': `${belowClient} client/**`,
  'fleet/log/': sendsRequests,
  'fleet/placement/': `${pure} fleet/log/fleet-view.ts`,
  'fleet/observe/': `${sendsRequests} fleet/log/`,
  'fleet/member/': `${sendsRequests} fleet/log/ fleet/placement/rendezvous.ts`,
  'fleet/durable/': `${sendsRequests} fleet/member/{membership,traced-steps,vacant-writes}.ts`,
  'fleet/durable/returned-state.ts': 'node:util',
  'fleet/entities/': `${sendsNoRequest} fleet/{log,placement,durable}/ fleet/member/{membership,traced-steps}.ts`,
  'fleet/shards/': `${sendsNoRequest} fleet/{log,placement,member,entities}/`,
  'fleet/balance/': `${sendsNoRequest} fleet/{log,placement,member,entities,observe}/`,
  'fleet/operate/': `${sendsRequests} fleet/{log,member,entities}/`,
  'fleet/routing/': `${sendsRequests} fleet/{log,placement,observe}/ node:{http,https,net}`,
  'fleet/': `${sendsRequests} fleet/** node:{http,stream}`,
  'leases/table/': sendsRequests,
  'leases/': `${sendsNoRequest} leases/table/`,
  'metrics/': `${sendsNoRequest} npm:prom-client`,
  'opentelemetry/': `${sendsNoRequest} version.ts npm:@opentelemetry/api node:diagnostics_channel`,
  'schema-registry/': `${sendsNoRequest} npm:@kafkajs/confluent-schema-registry node:{http,https,querystring}`,
  'testing/memory/': `${seam} base/ format/`,
  'testing/dev-broker/codecs/': `${seam} kafka/bytes/fields.ts testing/{memory,dev-broker}/`,
  'testing/dev-broker/': `${seam} base/ kafka/bytes/ testing/{memory,dev-broker/codecs}/ node:{net,zlib}`,
  'testing/': `${belowClient} client/** fleet/durable/ fleet/entities/handle.ts testing/** ${recordBuffer}`,
  'cli/console/page/': '',
  'cli/{console,output,run,settings,vectors,subcommands}/': `${inCli} ${nodeOfCli}`,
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
