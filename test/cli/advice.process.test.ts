/** What the subcommands advise and report, and `--max-attempts`, on a dev broker. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { type DevBroker, startDevBroker } from '../../src/testing/index.js'
import { eventually } from '../support/eventually.js'
import { endRunningAfterEach, mandate, type Running, startMandate } from './mandate.js'

/** A call or an option of the library. */
const libraryWords =
  /\w\(\)|\b(?:\w+Ms|maxAttempts|memberId|timeZone|createTopic|prepareTopic|execSync)\b(?!":)|event loop/
let broker: DevBroker
let client: CoordinationClient
let brokers: readonly string[]

endRunningAfterEach()
beforeEach(async () => {
  broker = await startDevBroker()
  client = new CoordinationClient({ kafka: broker.cluster, memberId: 'other' })
  brokers = ['-b', broker.bootstrap.join()]
})
afterEach(async () => {
  await client.close()
  await broker.close()
})

function startRun(flags: readonly string[], script = 'echo begun; exec sleep 600'): Running {
  return startMandate(['run', 'role', ...brokers, '--wait-ms', '120000', ...flags, '--', 'sh', '-c', script])
}

test('after depose, run names --restart', async () => {
  const run = startRun(['--lease-ms', '6000'])
  await run.line(Boolean)
  await client.depose('role')
  const { code, stderr } = await run.finished
  expect([code, stderr]).toEqual([5, expect.stringMatching(/was lost: .*[^.]\. To wait .*, pass --restart\n/)])
  expect(stderr).not.toMatch(libraryWords)
})

test('after depose, run --restart says that it waits', async () => {
  const run = startRun(['--lease-ms', '6000', '--restart'])
  await run.line(Boolean)
  await client.depose('role')
  await run.line(Boolean)
  run.process.kill('SIGTERM')
  const { stderr } = await run.finished
  expect(stderr).toContain('Waiting for the role again')
  expect(stderr).not.toMatch(libraryWords)
})

test('a second process with the same id is told of --member-id, and not of --restart', async () => {
  const run = startRun(['--member-id', 'other'])
  await run.line(Boolean)
  await client.acquire('role')
  const { stderr } = await run.finished
  expect(stderr).toContain('its own --member-id')
  expect(stderr).not.toContain('--restart')
})

test('--max-attempts ends the retries of a run whose command kills mandate, and the schedule continues', async () => {
  const flags = ['--cron', '* * * * * *', '--max-attempts', '3', '--member-id', 'a']
  const ends = []
  for (let start = 0; start < 4; start++) {
    ends.push(await startRun(flags, 'echo $MANDATE_ATTEMPT; kill -9 $PPID').finished)
  }
  expect(ends.map(({ stdout }) => stdout)).toEqual(['1\n', '2\n', '3\n', '1\n'])
  expect(ends[2]?.stderr).toContain('limit the attempts with --max-attempts')
  expect(ends[3]?.stderr).toContain('attempt 3 was interrupted, and --max-attempts is 3')
  for (const { stderr } of ends) expect(stderr).not.toMatch(libraryWords)
  expect(await client.runs('role')).toContainEqual(expect.objectContaining({ outcome: 'failed', attempt: 3 }))
})

test.each([
  [['run', 'role', '--lease-ms', '5'], '--lease-ms is 5'],
  [['run', 'role', '--cron', '@daily', '--time-zone', 'Atlantis'], '--time-zone is "Atlantis"'],
  [['init', '--delete-retention-ms', '5'], '--delete-retention-ms is 5'],
  [['init', '--replication-factor', '0'], '--replication-factor is 0'],
  [['doctor'], 'create it with `mandate init` or the first `mandate run`'],
])('%j says "%s"', async (words, said) => {
  const { stdout, stderr } = await mandate([...words, ...brokers, ...(words[0] === 'run' ? ['--', 'true'] : [])])
  expect(stdout + stderr).toContain(said)
  expect(stdout + stderr).not.toMatch(libraryWords)
})

test('forget of a held role says what stayed, and exits with 4 only if there is a notes topic', async () => {
  const leadership = await client.acquire('role')
  startRun(['--member-id', 'standby'])
  await eventually(async () => (await client.describe('role')).roster.some(({ memberId }) => memberId === 'standby'))
  expect(await mandate(['forget', 'role', ...brokers])).toMatchObject({
    code: 0,
    stderr: [
      'mandate: There is no notes topic, so "role" has no note (checkpoint) or run history\n',
      'mandate: Did not remove the lease of member other or the queue with member standby, so the role "role" stays listed. ',
      'To remove the role, stop its members, and run this command again when the lease has expired\n',
    ].join(''),
  })
  await leadership.note('41')
  const { code, stderr } = await mandate(['forget', 'role', ...brokers])
  expect([code, stderr]).toEqual([4, expect.stringMatching(/^mandate: Did not remove the note .*other holds it/)])
})
