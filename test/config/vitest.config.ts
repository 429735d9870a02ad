/** The projects of vitest. They run one after another, and `README.md` in this folder says what each is for. */
import { availableParallelism } from 'node:os'
import { fileURLToPath } from 'node:url'
import { defineConfig, type TestProjectInlineConfiguration, type ViteUserConfig } from 'vitest/config'
import { newestKafkaVersion, oldestKafkaVersion } from '../../tools/brokers/versions.js'
import { entries } from '../support/entries.js'
import { setLocaleForJava } from '../support/java-locale.js'
import { timeoutFactor } from '../support/timeouts.js'
import { alone, computing, gate, onNewestKafka, onOldestKafka } from './lists.js'
import { LongestFirst } from './longest-first.js'
import { fleetFolders, testsByPromise, unpromised } from './promises.js'

setLocaleForJava()

const slowFiles = 'test/**/*.{process,live}.test.ts'
const measures = 'test/**/*.long.test.ts'
const notInMemory = [slowFiles, measures, '**/node_modules/**']
const promised = Object.values(testsByPromise).flat()
const promisedSlow = promised.filter((path) => /\.(process|live)\./.test(path))
const setupFiles = ['test/config/property-seed.ts', 'test/config/cpu-time.ts']

const inProcess = {
  setupFiles: [...setupFiles, 'test/config/fresh-credentials.ts'],
  // Loading the sources anew for each file would take half of the time.
  isolate: false,
  maxWorkers: availableParallelism(),
  testTimeout: timeoutFactor * 20_000,
  hookTimeout: 20_000,
}
const slow = {
  setupFiles,
  globalSetup: ['test/config/bundle-programs.ts', 'test/config/scratch-folder.ts', 'test/config/shared-brokers.ts'],
  // Only a test that hangs takes so long: a slow machine must not be taken for a fault.
  testTimeout: timeoutFactor * 600_000,
  hookTimeout: 600_000,
}
const onePerCore = { ...slow, maxWorkers: availableParallelism() }
/** More workers than a small machine has cores, because these tests mostly wait for leases to expire. */
const waiting = { ...slow, maxWorkers: 4 }
const oneAtATime = { ...slow, maxWorkers: 1 }

const projects: readonly TestProjectInlineConfiguration['test'][] = [
  {
    name: 'quick',
    ...inProcess,
    include: [`test/!(${fleetFolders.join('|')})/**/*.test.ts`, 'examples/**/*.test.{mjs,ts}', ...promised],
    exclude: [...notInMemory, ...unpromised],
  },
  { name: 'promises', ...waiting, include: promisedSlow },
  {
    name: 'gate-memory',
    ...inProcess,
    include: [...fleetFolders.map((folder) => `test/${folder}/**/*.test.ts`), ...unpromised],
    exclude: [...notInMemory, ...promised],
  },
  { name: 'gate-waiting', ...waiting, include: [...gate], exclude: [...computing] },
  { name: 'gate-computing', ...onePerCore, include: gate.filter((path) => computing.includes(path)) },
  { name: 'waiting', ...waiting, include: [slowFiles], exclude: [...promised, ...gate, ...computing, ...alone] },
  { name: 'oldest', ...waiting, include: [...onOldestKafka], env: { MANDATE_KAFKA_VERSION: oldestKafkaVersion } },
  { name: 'newest', ...waiting, include: [...onNewestKafka], env: { MANDATE_KAFKA_VERSION: newestKafkaVersion } },
  { name: 'computing', ...onePerCore, include: [...computing], exclude: [...gate] },
  { name: 'alone', ...oneAtATime, include: [...alone] },
  { name: 'measures', ...oneAtATime, include: [measures] },
]

const config: ViteUserConfig = defineConfig({
  // Examples name the package as its users do.
  resolve: { alias: entries.map(({ name, source }) => ({ find: new RegExp(`^${name}$`), replacement: source })) },
  test: {
    root: fileURLToPath(new URL('../..', import.meta.url)),
    pool: 'forks',
    sequence: { sequencer: LongestFirst },
    coverage: { provider: 'v8', include: ['src/**/*.ts'], reporter: ['json-summary', 'html'], reportOnFailure: true },
    projects: projects.map((test, index) => ({
      extends: true,
      test: { ...test, sequence: { groupOrder: index + 1 } },
    })),
  },
})

export default config
