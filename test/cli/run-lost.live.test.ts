import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { roleInLog } from '../support/coordination-topic.js'
import { tell } from '../support/form.js'
import { startFrameProxy } from '../support/frame-proxy.js'
import { freshName } from '../support/kafka-suites.js'
import { monotonicNow } from '../support/live-member.js'
import { describeOnClusters } from './clusters.js'
import { isAlive } from './mandate.js'
import { coordinationTopic, useRuns } from './runs.js'

describeOnClusters('mandate run that loses its role', (cluster) => {
  const { client, run, expectNothingLeft, untilWaiting } = useRuns(cluster)

  test('tells the command to end and ends with 5, saying why', async () => {
    const role = freshName('lost')
    const child = run(role, ['--', 'exit=0'])
    await child.next('started')
    await client().depose(role)
    expect(await child.next('signal')).toMatchObject({ name: 'TERM' })
    expect(await child.ended).toEqual({ code: 5, signal: null })
    expect(child.stderr).toContain(`The role "${role}" was lost`)
    await expectNothingLeft(role)
  })

  test('waits again with --restart, and starts the command anew in a greater term', async () => {
    const role = freshName('restart')
    const child = run(role, ['--restart'])
    const first = await child.next('started')
    await client().depose(role)
    const second = await child.next('started')
    expect(BigInt(String(second.term))).toBeGreaterThan(BigInt(String(first.term)))
    expect(isAlive(first.pid)).toBe(false)
    expect(await child.kill('SIGTERM')).toEqual({ code: 0, signal: null })
    await expectNothingLeft(role)
  })

  test('waits again with --restart also after a HUP, which may mean something else to a command than its end', async () => {
    const role = freshName('reloaded')
    const child = run(role, ['--restart', '--', 'ignore=HUP'])
    await child.next('started')
    process.kill(child.pid, 'SIGHUP')
    expect(await child.next('signal')).toMatchObject({ name: 'HUP' })
    await client().depose(role)
    await child.next('started')
    expect(await child.kill('SIGTERM')).toEqual({ code: 0, signal: null })
  })

  test('contends again with --restart when the network is back, and hands over at once at its end', async () => {
    const role = freshName('healed')
    const proxy = await startFrameProxy(cluster().bootstrap)
    try {
      const leaseMs = 10_000
      const child = run(role, ['--restart', '--lease-ms', String(leaseMs)], proxy.bootstrap)
      const first = await child.next('started')
      const silence = proxy.silence('both')
      await child.next('signal')
      // The command gets its signal in the last third of the lease, so the lease has expired after this.
      await delay(leaseMs / 3)
      expect(child.events.filter(({ event }) => event === 'started')).toHaveLength(1)
      silence.lift()
      const second = await child.next('started')
      expect(BigInt(String(second.term))).toBeGreaterThan(BigInt(String(first.term)))
      const next = run(role)
      await untilWaiting(role)
      expect(await child.kill('SIGTERM')).toEqual({ code: 0, signal: null })
      const third = await next.next('started')
      const { leases } = await roleInLog(cluster().bootstrap, coordinationTopic, role)
      const before = leases.findLast(({ offset }) => offset < BigInt(String(third.term)))
      expect(before, 'the role was given up, and no lease had to run out').toMatchObject({ token: undefined })
      await next.kill('SIGTERM')
    } finally {
      await proxy.close()
    }
  })

  test('ends for good with --restart where a later process took its member id', async () => {
    const role = freshName('twin')
    const first = run(role, ['--restart', '--member-id', 'twin'])
    await first.next('started')
    const second = run(role, ['--member-id', 'twin'])
    await second.next('started')
    expect(await first.ended).toEqual({ code: 5, signal: null })
    expect(await second.kill('SIGTERM')).toEqual({ code: 0, signal: null })
  })

  test('kills the command as soon as it wakes, where it was stopped for longer than the lease', async () => {
    const role = freshName('stopped')
    const flags = ['--lease-ms', '10000']
    const stopped = run(role, [...flags, '--', 'ignore=TERM'])
    const { pid } = await stopped.next('started')
    const next = run(role, flags)
    await untilWaiting(role)
    stopped.stop()
    await next.next('started')
    // A stopped `mandate` cannot end its command, as docs/reference/command-line.md says.
    expect(isAlive(pid)).toBe(true)
    const wokenAt = monotonicNow()
    stopped.continue()
    expect(await stopped.ended).toEqual({ code: 5, signal: null })
    // The woken `mandate` has 1.5 s to find out whether it still leads.
    expect(monotonicNow() - wokenAt).toBeLessThan(5_000)
    expect(isAlive(pid)).toBe(false)
    await next.kill('SIGTERM')
  })

  test.each(['TERM', 'nothing'])(
    'is cut off and its command ends on %s before the next one starts',
    // The lease is 30 s, because the two commands are at least a twentieth of it apart. The tests mostly wait, so they run at the same time.
    { concurrent: true },
    async (heeds) => {
      const role = freshName('cut-off')
      const proxy = await startFrameProxy(cluster().bootstrap)
      try {
        const words = heeds === 'TERM' ? [] : ['ignore=TERM']
        const cut = run(role, ['--', ...words], proxy.bootstrap)
        const { pid } = await cut.next('started')
        const next = run(role)
        await untilWaiting(role)
        await proxy.seen('EndTxn')
        const silence = proxy.silence('both')
        const silentAt = monotonicNow()
        const told = await cut.next('signal')
        const started = await next.next('started')
        // The first command prints its last line before the next one starts, by the one clock of this machine.
        expect(isAlive(pid)).toBe(false)
        const lastWord = Math.max(...cut.events.map(({ at }) => Number(at)))
        expect(lastWord).toBeLessThan(Number(started.at))
        silence.lift()
        expect(await cut.ended).toEqual({ code: 5, signal: null })
        expect(await next.kill('SIGTERM')).toEqual({ code: 0, signal: null })
        tell(
          `cut off, heeding ${heeds}: TERM after ${Math.round(Number(told.at) - silentAt)} ms, last word after ${Math.round(lastWord - silentAt)} ms, the next command after ${Math.round(Number(started.at) - silentAt)} ms`,
        )
      } finally {
        await proxy.close()
      }
    },
  )
})
