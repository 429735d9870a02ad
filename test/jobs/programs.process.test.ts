/** Runs in the console, the flags of jobs, and the verifier of the vectors. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { startConsole } from '../../src/cli/console/server.js'
import { readableRuns } from '../../src/cli/readable-runs.js'
import { CoordinationClient } from '../../src/index.js'
import { MemoryCluster, startDevBroker } from '../../src/testing/index.js'
import { findProgram } from '../../tools/brokers/requirements.js'
import { Chromium, describeWithChromium } from '../cli/console/chromium.js'
import { mandate } from '../cli/mandate.js'
import { describeUnless } from '../support/describe-unless.js'
import { projectPath } from '../support/project-root.js'

describeWithChromium('the console', () => {
  test('shows the runs of a role, and the next due time while there is one', async () => {
    await using client = new CoordinationClient({ kafka: new MemoryCluster(), memberId: '<img src=x>' })
    const [job, stop] = [new AbortController(), new AbortController()]
    onTestFinished(() => stop.abort())
    void client.schedule('a+b', '* * * * * *', async () => undefined, { signal: job.signal })
    const runsOf = (role: string) => readableRuns(client, role, 60_000)
    const { url } = await startConsole({ client, runsOf, host: '127.0.0.1', port: 0, signal: stop.signal })
    const chromium = await Chromium.start()
    onTestFinished(() => chromium.close())
    const page = await chromium.open(`${url}?role=a%2Bb`)
    await page.until('/Next due.*done.*<img src=x>/s.test(document.body.innerText)', 120_000)
    job.abort()
    await page.until('/No leader has a schedule.*done/s.test(document.body.innerText)', 120_000)
    expect(page.complaints).toEqual([])
  })
})

test.each([
  [['--cron', '0 25 * * *'], '"0 25 * * *"'],
  [['--cron', '@daily', '--once-per', '1h'], 'cannot be combined with --once-per'],
  [['--once-per', '60'], 'such as 90m'],
  [['--missed', 'skip'], 'need --cron'],
  [['--clock-set-back', 'run'], 'needs --cron or --once-per'],
  [['--cron', 'CRON_TZ=Asia/Tokyo 0 3 * * *'], '--time-zone'],
  [['--cron', '0 12 * * ? *'], "you probably mean '0 12 * * *'"],
  [['--cron', '0 0 12 ? * 2'], "'0 0 12 * * MON'"],
  [['--cron', '@daily', '--time-zone', 'BST'], "'Europe/London'"],
])('run %j is refused before a broker is needed', async (flags, message) => {
  expect(await mandate(['run', 'job', ...flags, '--', 'true'])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(message),
  })
})

test('run --cron prints the next three due times', async () => {
  await using broker = await startDevBroker()
  const flags = ['--brokers', broker.bootstrap.join(), '--cron', '0/2 * * * * *', '--time-zone', 'Asia/Dhaka']
  const { stderr } = await mandate(['run', 'job', ...flags, '--', 'sh', '-c', 'kill $PPID'])
  expect(stderr).toMatch(/"job" is next due at (\S+\+06:00(, |\n)){3}/)
})

test.each([
  ['--cron', '* * * * * *'],
  ['--once-per', '1h'],
])('a command under %s that traps SIGTERM and exits with 0 is repeated', async (...flags) => {
  await using broker = await startDevBroker()
  const worker = 'trap "exit 0" TERM; echo "$MANDATE_ATTEMPT"; kill $PPID; while :; do sleep 0.1; done'
  const run = () => mandate(['run', 'job', '--brokers', broker.bootstrap.join(), ...flags, '--', 'sh', '-c', worker])
  expect([(await run()).stdout, (await run()).stdout]).toEqual(['1\n', '2\n'])
})

test('a command that cannot be started leaves its period to the next start', async () => {
  await using broker = await startDevBroker()
  const folder = mkdtempSync(join(tmpdir(), 'mandate-once-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'broken'), '#!/no/such/interpreter\n', { mode: 0o755 })
  const once = (...command: string[]) =>
    mandate(['run', 'job', '--brokers', broker.bootstrap.join(), '--once-per', '1h', '--', ...command])
  expect(await once(join(folder, 'broken'))).toMatchObject({ code: 127 })
  expect(await once('echo', 'ran')).toMatchObject({ code: 0, stdout: 'ran\n' })
  expect(await once('echo', 'ran')).toMatchObject({ code: 12, stdout: '' })
})

describeUnless(
  findProgram('python3') === undefined ? 'python3 is not installed' : undefined,
  'the verifier in Python',
  () => {
    test('agrees with the vectors', () => {
      const verifier = projectPath('golden-vectors', 'verify', 'notes_vectors.py')
      expect(execFileSync('python3', [verifier], { encoding: 'utf8' })).toBe('36 of 36 agree\n')
    })
  },
)
