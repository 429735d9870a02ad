/** What `npm test` runs: the tests of what README promises. */

/** The tests in memory of these folders wait for the gate, unless a promise below names them. Fleets are optional. */
export const fleetFolders: readonly string[] = ['entities', 'fleet']

/** README promises nothing about the subjects of these tests, so they wait for the gate. */
export const unpromised: readonly string[] = [
  'test/{cli/console,leases,project/docs,schema-registry}/**/*.test.ts',
  'test/system/{age,chaos,passing-faults,stale-replicas}/**/*.test.ts',
  'test/consumer/{buffer-memory,default-batches}.test.ts',
  'test/kafka/wire/work-sockets.test.ts',
]

/**
 * Each key quotes README. `npm test` runs these files, and every test in memory that is not named above. So only
 * slow files and tests of fleets need a place here.
 */
export const testsByPromise: Readonly<Record<string, readonly string[]>> = {
  'Former leaders are fenced': ['test/roles/main-uses.live.test.ts'],
  'A write is atomic': ['test/producer/send.live.test.ts'],
  'the next process leads at once': ['test/roles/term/handover.live.test.ts'],
  'a leader that throws or exits can hand over at once': ['test/shutdown/exit-notice.process.test.ts'],
  'Ask who leads': ['test/roles/main-uses.live.test.ts', 'test/cli/history.process.test.ts'],
  'Run any program on one machine at a time': ['test/cli/command.process.test.ts', 'test/cli/run.process.test.ts'],
  'runs on a cron schedule, on only one replica': ['test/jobs/jobs.live.test.ts'],
  'spread a topic over your processes': [
    'test/fleet/fleet.test.ts',
    'test/fleet/member/leave.test.ts',
    'test/fleet/member/member.test.ts',
    'test/fleet/placement/placement.test.ts',
    'test/fleet/placement/planner.test.ts',
    'test/fleet/shards/lead.test.ts',
  ],
  "commit each record's output exactly once": ['test/fleet/shards/exactly-once.live.test.ts'],
  // Each guarantee of entities in docs/reference/guarantees.md that guards money needs a quick test here.
  'keep state and timers for each of many accounts or devices': [
    'test/entities/async-methods.test.ts',
    'test/entities/calls.test.ts',
    'test/entities/escape-rules.test.ts',
    'test/entities/feed.test.ts',
    'test/entities/journal.test.ts',
    'test/entities/messages.test.ts',
    'test/entities/retries.test.ts',
    'test/entities/retry-policy.test.ts',
    'test/entities/retry-rules.test.ts',
    'test/fleet/durable/ids.test.ts',
    'test/fleet/durable/outage-rules.test.ts',
    'test/fleet/durable/storage.test.ts',
    'test/fleet/durable/updates.test.ts',
    'test/fleet/messages/call-dates.test.ts',
    'test/fleet/messages/named-timers.test.ts',
    'test/fleet/messages/receive.test.ts',
    'test/fleet/partitions/owning.test.ts',
    'test/fleet/serving/second-owner.test.ts',
  ],
  'your stored data opens': [
    'test/entities/stored-state.test.ts',
    'test/fleet/backup/round-trip.test.ts',
    'test/fleet/backup/start-rules.test.ts',
  ],
}
