/**
 * The sizes of the tests. The name of a file says what it needs, and so which project runs it.
 *
 * `npm run test:quick` runs `quick`, `npm test` also `promises`, `npm run test:all` everything but `measures`.
 * `oldest` runs the promises again, on the oldest Kafka. CI runs `deferred` and `alone` only with `--all`.
 */
import { availableParallelism } from 'node:os'
import { defineConfig, type ViteUserConfig } from 'vitest/config'
import { entries } from '../support/entries.js'
import { byTurn } from '../support/turn.js'
import { oldestKafkaVersion } from '../tools/brokers/versions.js'
import { LongestFirst } from './longest-first.js'

const root = new URL('../..', import.meta.url).pathname

/** Users rest on these first: fencing, take-over, hand-over, unknown outcomes, fleets, shards, and the last release's surface. */
const promises = [
  'test/roles/term/{crash,deposed,handover}.live.test.ts',
  'test/system/terms/{deposed-java,unknown-outcomes}.live.test.ts',
  'test/fleet/takeover.live.test.ts',
  'test/fleet/shards/exactly-once.live.test.ts',
  'test/project/surface/surface.process.test.ts',
]
/** These test our tools or Kafka, and not the product. */
const ofTools = [
  'test/project/lint/*.process.test.ts',
  'test/support/frame-proxy.live.test.ts',
  'test/system/model/mutations.process.test.ts',
  'test/system/stale-replicas/limits.live.test.ts',
  'test/tools/{bench,brokers}/**/*.{live,process}.test.ts',
]
/** The files of a group take turns, because they try the same promise in different ways. */
const takingTurns = [
  ['test/system/other-servers/redpanda.live.test.ts', 'test/system/other-servers/msk-serverless.live.test.ts'],
  ['test/system/terms/epochs.live.test.ts', 'test/system/terms/rotation.live.test.ts'],
  ['test/fleet/coordinator-crash.live.test.ts', 'test/system/stale-replicas/runbook.live.test.ts'],
  ['test/project/examples/express.process.test.ts', 'test/project/examples/nest.process.test.ts'],
  ['test/project/examples/subscriptions.process.test.ts', 'test/project/examples/saga.process.test.ts'],
  ['test/project/examples/tenants.live.test.ts', 'test/project/examples/billing.live.test.ts'],
  ['test/project/examples/outbox.live.test.ts', 'test/project/examples/outbox-obstacles.live.test.ts'],
]
/** Each waits long for real brokers. Quick tests cover the same rules in virtual time. */
const waiting = [
  'test/topics/absent-broker.live.test.ts',
  'test/system/stale-replicas/missed-aborts.live.test.ts',
  'test/fleet/backup/quotas.live.test.ts',
  'test/fleet/partitions/read-quota.live.test.ts',
  'test/system/interop/released-shapes.live.test.ts',
  'test/fleet/durable/erasure.live.test.ts',
  'test/system/interop/released-down.live.test.ts',
  'test/system/interop/released-import.live.test.ts',
  'test/system/interop/released-attempts.live.test.ts',
]
/** These need a large install of `test/config/installs`. */
const withInstalls = ['test/project/docs/next.process.test.ts', 'test/system/runtimes/*.process.test.ts']
/** These compute for too long to be quick. */
const computing = ['test/entities/sustained-calls.test.ts']
const deferred = [
  ...computing,
  ...withInstalls,
  ...ofTools,
  ...waiting,
  ...takingTurns.flatMap((group) => group.filter((file) => !byTurn(group).includes(file))),
]
/** These make a load that needs the cores. Beside other files they run out of time, or health is rightly bad. */
const alone = ['test/project/examples/webhooks.live.test.ts', 'test/tools/bench/bench.live.test.ts']
/** The promises and the late writes, in two halves that take turns. */
const onOldest = [
  promises.filter((files) => files.startsWith('test/system/terms/')),
  [...promises.filter((files) => /^test\/(roles|fleet)\//.test(files)), 'test/system/terms/late-writes.live.test.ts'],
]
const withProcesses = 'test/**/*.process.test.ts'
const withKafka = 'test/**/*.live.test.ts'
const measures = 'test/**/*.long.test.ts'

const bundling = 'test/config/bundle-programs.ts'

/** Only what hangs takes so long: brokers and processes of a slow machine must not be taken for a fault. */
const patient = { testTimeout: 600_000, hookTimeout: 600_000 }

/** More workers than a small machine has cores: most of these tests wait for leases to run out. */
const onKafka = {
  ...patient,
  globalSetup: [bundling, 'test/config/scratch-folder.ts', 'test/tools/brokers/global-setup.ts'],
  maxWorkers: 4,
}

/** These projects share their workers, so that files that compute use the cores while other files wait. */
const pooled = { ...onKafka, maxWorkers: 7, sequence: { groupOrder: 3 } }

const oneAtATime = { ...onKafka, maxWorkers: 1, sequence: { groupOrder: 4 } }

const config: ViteUserConfig = defineConfig({
  // Examples name the package as its users do.
  resolve: { alias: entries.map(({ name, source }) => ({ find: new RegExp(`^${name}$`), replacement: source })) },
  test: {
    root,
    pool: 'forks',
    maxWorkers: availableParallelism(),
    sequence: { sequencer: LongestFirst },
    coverage: { provider: 'v8', include: ['src/**/*.ts'], reporter: ['json-summary', 'html'], reportOnFailure: true },
    projects: [
      {
        extends: true,
        test: {
          name: 'quick',
          include: ['test/**/*.test.ts', 'examples/**/*.test.mjs'],
          exclude: [withProcesses, withKafka, measures, ...computing, '**/node_modules/**'],
          setupFiles: ['test/config/property-seed.ts'],
          // Loading the sources anew for each file would take half of the time.
          isolate: false,
          testTimeout: 20_000,
          hookTimeout: 20_000,
          sequence: { groupOrder: 1 },
        },
      },
      { extends: true, test: { name: 'promises', include: promises, ...onKafka, sequence: { groupOrder: 2 } } },
      {
        extends: true,
        test: {
          name: 'processes',
          include: [withProcesses],
          setupFiles: ['test/config/property-seed.ts'],
          exclude: [...promises, ...deferred],
          ...pooled,
          globalSetup: [bundling, 'test/config/scratch-folder.ts'],
        },
      },
      {
        extends: true,
        test: { name: 'kafka', include: [withKafka], exclude: [...promises, ...deferred, ...alone], ...pooled },
      },
      {
        extends: true,
        test: {
          name: 'oldest',
          include: byTurn(onOldest).flat(),
          env: { MANDATE_KAFKA_VERSION: oldestKafkaVersion },
          ...pooled,
        },
      },
      { extends: true, test: { name: 'deferred', include: deferred, exclude: alone, ...pooled } },
      { extends: true, test: { name: 'alone', include: alone, ...oneAtATime } },
      { extends: true, test: { name: 'measures', include: [measures], ...oneAtATime } },
    ],
  },
})

export default config
