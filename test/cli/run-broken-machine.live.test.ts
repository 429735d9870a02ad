/** A job of `mandate run --cron` that keeps failing in one process moves to the standby, on real Kafka. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { eventually } from '../support/eventually.js'
import { freshName } from '../support/kafka-suites.js'
import { lastRelease, olderPackage } from '../system/interop/older-build.js'
import { describeOnClusters } from './clusters.js'
import { bareEnvironment, program } from './mandate.js'
import { useRuns } from './runs.js'

const leaseMs = 6_000
/** Records each start in a file outside its folder. It dies if its folder has the file `broken`. */
const script = `#!/bin/sh
echo "$MANDATE_MEMBER $MANDATE_DUE" >> ../starts
test ! -e broken
`
const breakages = {
  'its working folder is deleted': (folder: string) => rmSync(folder, { recursive: true }),
  'its command starts and dies': (folder: string) => writeFileSync(join(folder, 'broken'), ''),
}
const standbys = {
  'this build': async () => program,
  [`release ${lastRelease.version}`]: async () => `${await olderPackage(lastRelease)}/dist/cli/main.js`,
}
const cases = Object.entries(breakages).flatMap(([fault, breakDown]) =>
  Object.entries(standbys).map(([build, programOf]) => [build, fault, programOf, breakDown] as const),
)

describeOnClusters('a job on a broken machine', (cluster) => {
  const { client } = useRuns(cluster)

  test.each(cases)('moves to a standby of %s when %s', async (_build, _fault, programOf, breakDown) => {
    const standbyProgram = await programOf()
    const role = freshName('broken')
    const root = mkdtempSync(join(tmpdir(), 'mandate-machines-'))
    onTestFinished(() => rmSync(root, { recursive: true }))
    writeFileSync(join(root, 'starts'), '')
    const starts = () =>
      readFileSync(join(root, 'starts'), 'utf8')
        .split('\n')
        .filter((line) => line !== '')
        .map((line) => ({ memberId: line.split(' ')[0], dueAt: Date.parse(line.split(' ')[1] ?? '') }))
    const queue = async () => (await client().describe(role)).roster.map(({ memberId }) => `${memberId}`)
    const runs = async () => (await client().runs(role)).filter(({ beganAt }) => beganAt !== undefined).toReversed()

    function start(memberId: string, main: string) {
      const cwd = join(root, memberId)
      mkdirSync(cwd)
      writeFileSync(join(cwd, 'job'), script, { mode: 0o755 })
      const flags = ['--brokers', cluster().bootstrap.join(','), '--member-id', memberId, '--lease-ms', `${leaseMs}`]
      const words = [main, 'run', role, ...flags, '--cron', '*/2 * * * * *', '--', './job']
      const child = spawn(process.execPath, words, { cwd, env: bareEnvironment(), stdio: ['ignore', 'ignore', 'pipe'] })
      onTestFinished(() => void child.kill('SIGKILL'))
      const member = { child, cwd, stderr: '', ended: once(child, 'close') }
      child.stderr.setEncoding('utf8').on('data', (text: string) => {
        member.stderr += text
      })
      return member
    }

    const broken = start('broken', program)
    await eventually(async () => (await runs()).some(({ outcome }) => outcome === 'done'))
    const sound = start('sound', standbyProgram)
    await eventually(async () => (await queue()).includes('sound'))
    breakDown(broken.cwd)

    const isSound = ({ memberId, outcome }: { memberId?: string; outcome: string }) =>
      memberId === 'sound' && outcome === 'done'
    await eventually(async () => (await runs()).filter(isSound).length >= 3)
    await eventually(async () => (await queue()).includes('broken'))
    expect(broken.child.exitCode, broken.stderr).toBeNull()
    expect(broken.stderr.match(/hands the job to a standby/g)).toHaveLength(1)
    for (const member of [broken, sound]) {
      member.child.kill('SIGTERM')
      await member.ended
    }

    const recorded = await runs()
    const story = recorded.map(({ memberId, outcome }) => `${memberId} ${outcome}`).join(', ')
    // The shutdown may cut the last run off.
    expect(story).toMatch(/^(broken done, )+(broken failed, ){2,}sound done(, sound done)+(, sound \w+)?$/)
    const failures = recorded.filter(({ outcome }) => outcome === 'failed')
    const failingMs = (run = failures.at(-1)) => Number(run?.endedAt) - Number(failures[0]?.beganAt)
    // A run's times are estimates of the broker's clock.
    const estimateMs = 500
    expect(failingMs(), story).toBeGreaterThan(leaseMs - estimateMs)
    expect(failingMs(failures.at(-2)), story).toBeLessThan(leaseMs + estimateMs)
    const dueTimes = starts().map(({ dueAt }) => dueAt)
    expect(dueTimes).toEqual([...new Set(dueTimes)].sort())
    for (const { memberId, dueAt } of recorded.filter(isSound)) expect(starts()).toContainEqual({ memberId, dueAt })
    expect(recorded.map(({ attempt }) => attempt)).toEqual(recorded.map(() => 1))
  })
})
