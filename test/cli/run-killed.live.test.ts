/** `mandate run` on Kafka: its command and its role after `kill -9`. */
import { spawn } from 'node:child_process'
import { expect, test } from 'vitest'
import type { ChildEvent } from '../support/child.js'
import { percentile, tell } from '../support/form.js'
import { freshName } from '../support/kafka-suites.js'
import { monotonicNow } from '../support/live-member.js'
import { describeOnClusters } from './clusters.js'
import { bareEnvironment, isAlive, program, startRun, worker } from './mandate.js'
import { useRuns } from './runs.js'

describeOnClusters('mandate run that is killed', (cluster) => {
  const { run, untilWaiting } = useRuns(cluster)

  test('has its command stopped, and the next one leads when the lease has expired', async () => {
    const role = freshName('kill-9')
    const leaseMs = 8_000
    const child = run(role, ['--lease-ms', String(leaseMs)])
    const { pid } = await child.next('started')
    const next = run(role, ['--lease-ms', String(leaseMs)])
    await untilWaiting(role)
    process.kill(child.pid, 'SIGKILL')
    const at = monotonicNow()
    const started: ChildEvent = await next.next('started')
    expect(Number(started.at) - at).toBeLessThan(2 * leaseMs)
    expect(isAlive(pid)).toBe(false)
    expect(await child.next('signal')).toMatchObject({ name: 'TERM' })
    await next.kill('SIGTERM')
  })

  test('takes its command along where setpriv sets a signal for that', async () => {
    const role = freshName('kill-9')
    const child = startRun(cluster().bootstrap, role, ['--', 'unused'])
    await child.next('started')
    await child.kill('SIGTERM')
    const own = ['--unhandled-rejections=strict', program, 'run', role, '-b', cluster().bootstrap.join(',')]
    const words = ['setpriv', '--pdeathsig', 'KILL', process.execPath, worker]
    const supervisor = spawn(process.execPath, [...own, '--', ...words], {
      stdio: ['ignore', 'pipe', 'inherit'],
      env: bareEnvironment(),
    })
    const pid = await new Promise<number>((resolve, reject) => {
      supervisor.once('error', reject)
      supervisor.stdout.setEncoding('utf8').once('data', (text: string) => {
        resolve(JSON.parse(text.split('\n')[0] ?? '').pid)
      })
    })
    const gone = new Promise((resolve) => supervisor.stdout.once('close', resolve))
    supervisor.kill('SIGKILL')
    // The pipe closes a moment before the process is gone.
    await gone
    await expect.poll(() => isAlive(pid), { timeout: 120_000 }).toBe(false)
  })

  test.each(['random', 'stable'])('lets a process with a %s member id lead again', async (kind) => {
    const named = kind === 'stable' ? ['--member-id', 'pod-0'] : []
    const waits: Record<'ctrl-c' | 'kill-9', number[]> = { 'ctrl-c': [], 'kill-9': [] }
    for (const [how, signal, leaseMs] of [
      ['ctrl-c', 'SIGINT', 30_000],
      ['kill-9', 'SIGKILL', 6_000],
    ] as const) {
      const role = freshName('again')
      const flags = ['--lease-ms', String(leaseMs), ...named]
      const child = run(role, flags)
      const { pid } = await child.next('started')
      if (how === 'kill-9') process.kill(Number(pid), 'SIGKILL')
      process.kill(child.pid, signal)
      if (how === 'ctrl-c') await child.ended
      const at = monotonicNow()
      const again = run(role, [...flags, '--', 'end=0'])
      const started = await again.next('started')
      waits[how].push(Number(started.at) - at)
      await again.ended
    }
    const told = (how: 'ctrl-c' | 'kill-9'): number => Math.round(percentile(waits[how], 0.5))
    tell(
      `${kind} member id: led again ${told('ctrl-c')} ms after Ctrl-C, ${told('kill-9')} ms after kill -9 (lease 6000 ms)`,
    )
    expect(told('ctrl-c'), 'no lease of 30 s had to run out').toBeLessThan(20_000)
  })
})
