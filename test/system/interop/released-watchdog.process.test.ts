/** A deploy replaces the package while `mandate run` runs, so its orders reach the watchdog of another release. */
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { startDevBroker } from '../../../src/testing/index.js'
import { isAlive } from '../../cli/mandate.js'
import { nextOf, startWrapped, storyOf, untilGone, untilSeen } from '../../cli/wrapped.js'
import { projectPath, projectRoot } from '../../support/project-root.js'
import { lastRelease, olderPackage } from './older-build.js'

const builds = {
  'this build': async () => ({ root: projectRoot, watchdog: 'dist/chunks/watchdog-main.js' }),
  'the last release': async () => ({
    root: await olderPackage(lastRelease),
    watchdog: 'dist/cli/run/watchdog-main.js',
  }),
}

test.each([
  ['the last release', 'this build'],
  ['this build', 'the last release'],
] as const)(
  'after kill -9 of a run of %s, the shell stops the command in place of the watchdog of %s',
  { timeout: 200_000 },
  async (ofRun, ofWatchdog) => {
    const [before, after] = [await builds[ofRun](), await builds[ofWatchdog]()]
    const installed = mkdtempSync(projectPath('build', 'installed-'))
    onTestFinished(() => rmSync(installed, { recursive: true }))
    for (const path of ['package.json', 'dist'])
      cpSync(join(before.root, path), join(installed, path), { recursive: true })
    const broker = await startDevBroker()
    onTestFinished(() => broker.close())

    const script = '$WORKER first & setsid $WORKER daemon & $WORKER a cleanup=600; true'
    const options = { main: join(installed, 'dist/cli/main.js'), flags: ['--grace-ms', '4000'] }
    const run = startWrapped(broker.bootstrap, 'deployed', script, options)
    const [daemon, worker] = [(await nextOf(run, 'daemon', 'started')).pid, (await nextOf(run, 'a', 'started')).pid]
    await untilSeen(run)
    const deployed = `process.on('exit', (code) => console.error('watchdog exits with', code))
await import('${pathToFileURL(join(after.root, after.watchdog))}')`
    writeFileSync(join(installed, before.watchdog), deployed)
    process.kill(run.pid, 'SIGKILL')

    await untilGone(worker)
    expect([storyOf(run, 'a'), isAlive(daemon)]).toEqual([['started', 'term'], true])
    expect(run.stderr).toContain('watchdog exits with 1\n')
    expect(run.stderr).toMatch(new RegExp(`its mandate run has died: pid [\\d ]+ ${worker}\\n`))
    expect(run.stderr).toContain(`beside the next leader's command: pid ${daemon}\n`)
  },
)
