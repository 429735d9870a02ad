import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { registeredMembers, roleInLog } from '../support/coordination-topic.js'
import { rounds, tell } from '../support/form.js'
import { freshName } from '../support/kafka-suites.js'
import { monotonicNow } from '../support/live-member.js'
import { describeOnClusters } from './clusters.js'
import { allToldMs, isAlive, mandate } from './mandate.js'
import { coordinationTopic, useRuns } from './runs.js'

/** Whatever a signal ends is gone by then; a lease would take 30 s. */
const soonMs = 10_000

describeOnClusters('mandate run', (cluster) => {
  const { client, run, expectNothingLeft, untilWaiting } = useRuns(cluster)

  test('starts the command with the term in its environment, and ends with its code when the role is free again', async () => {
    const role = freshName('run')
    const child = run(role, ['--member-id', 'pod-1', '--', 'end=3', '--', '-x'])
    const { role: told, member, token, term, words } = await child.next('started')
    expect(await child.ended).toEqual({ code: 3, signal: null })
    const { leases } = await roleInLog(cluster().bootstrap, coordinationTopic, role)
    expect({ told, member, token, term, words }).toEqual({
      told: role,
      member: 'pod-1',
      token: leases[0]?.token,
      term: String(leases[0]?.offset),
      words: ['end=3', '--', '-x'],
    })
    await expectNothingLeft(role)
  })

  test.each([
    ['INT', 7],
    ['TERM', 7],
    ['HUP', 7],
    ['QUIT', 7],
  ] as const)('passes SIG%s on, and ends with the code that the command ends with', async (name, code) => {
    const role = freshName('signal')
    const child = run(role, ['--', `exit=${code}`])
    await child.next('started')
    const ended = child.kill(`SIG${name}`)
    expect(await child.next('signal')).toMatchObject({ name })
    expect(await ended).toEqual({ code, signal: null })
    await expectNothingLeft(role)
  })

  test('passes USR1 and USR2 on, and the command goes on', async () => {
    const child = run(freshName('signal'))
    await child.next('started')
    process.kill(child.pid, 'SIGUSR1')
    expect(await child.next('signal')).toMatchObject({ name: 'USR1' })
    process.kill(child.pid, 'SIGUSR2')
    expect(await child.next('signal')).toMatchObject({ name: 'USR2' })
    await child.next('alive')
    expect(await child.kill('SIGTERM')).toEqual({ code: 0, signal: null })
  })

  test('kills a command that ignores TERM after the grace, and holds the role until it is gone', async () => {
    const role = freshName('stubborn')
    const graceMs = 3_000
    const child = run(role, ['--grace-ms', String(graceMs), '--', 'ignore=TERM'])
    const { pid } = await child.next('started')
    const at = monotonicNow()
    const ended = child.kill('SIGTERM')
    await child.next('signal')
    while ((await client().describe(role)).holder !== undefined) await delay(20)
    expect(isAlive(pid)).toBe(false)
    expect(await ended).toEqual({ code: 128 + 9, signal: null })
    const tookMs = monotonicNow() - at
    expect(tookMs).toBeGreaterThanOrEqual(graceMs - 50)
    expect(tookMs).toBeLessThan(graceMs + soonMs)
    await expectNothingLeft(role)
  })

  test('ends with 128 and the number of the signal that ended the command', async () => {
    const child = run(freshName('killed'))
    const { pid } = await child.next('started')
    process.kill(Number(pid), 'SIGABRT')
    expect(await child.ended).toEqual({ code: 128 + 6, signal: null })
  })

  test('works with a closed standard input', async () => {
    const child = run(freshName('closed'), ['--', 'end=0'])
    child.endInput()
    await child.next('started')
    expect(await child.ended).toEqual({ code: 0, signal: null })
  })

  describe('while it waits', () => {
    test.each(['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const)(
      'dies soon of %s, without a command and without a place in the queue',
      async (signal) => {
        const role = freshName('waiting')
        const holder = await client().acquire(role)
        const child = run(role)
        await untilWaiting(role)
        const at = monotonicNow()
        expect(await child.kill(signal)).toEqual({ code: null, signal })
        const tookMs = monotonicNow() - at
        expect(tookMs).toBeLessThan(soonMs)
        expect(child.events).toEqual([])
        const log = await roleInLog(cluster().bootstrap, coordinationTopic, role)
        if (tookMs < allToldMs) expect(registeredMembers(log)).toEqual([client().memberId])
        await holder.resign()
      },
    )

    test('goes on at USR1 and USR2, for which there is no command yet', async () => {
      const role = freshName('waiting')
      const holder = await client().acquire(role)
      const child = run(role, ['--', 'end=0'])
      await untilWaiting(role)
      process.kill(child.pid, 'SIGUSR1')
      process.kill(child.pid, 'SIGUSR2')
      await holder.resign()
      await child.next('started')
      expect(await child.ended).toEqual({ code: 0, signal: null })
    })

    test.each([0, 3_000])('gives up with 4 after --wait-ms %i', async (waitMs) => {
      const role = freshName('waiting')
      const holder = await client().acquire(role)
      const child = run(role, ['--wait-ms', String(waitMs)])
      expect(await child.ended).toEqual({ code: 4, signal: null })
      expect(child.events).toEqual([])
      expect(child.stderr).toContain(role)
      await holder.resign()
      await expectNothingLeft(role)
    })
  })

  test('leaves no command and no held role when TERM comes at a random moment around the grant', async () => {
    const count = rounds(6, 200)
    const ends = new Map<number | string, number>()
    let commands = 0
    for (let round = 0; round < count; round++) {
      const role = freshName('random')
      const holder = await client().acquire(role)
      const child = run(role, ['--member-id', `round-${round}`])
      await untilWaiting(role)
      await holder.resign()
      // Some hand-overs are done before a signal arrives and some are not; most of the grant is in these milliseconds.
      await delay(Math.random() * 150)
      const at = monotonicNow()
      const { code, signal } = await child.kill('SIGTERM')
      const tookMs = monotonicNow() - at
      expect(tookMs).toBeLessThan(soonMs)
      const end = signal ?? code ?? 'neither'
      ends.set(end, (ends.get(end) ?? 0) + 1)
      const [event] = child.events
      if (event !== undefined) {
        commands++
        expect(isAlive(event.pid)).toBe(false)
      }
      if (tookMs >= allToldMs) continue
      expect(child.stderr).toBe('')
      await expectNothingLeft(role)
    }
    // By the signal before the grant, or before the command had its handlers; with 0 by its handler.
    expect([...ends.keys()].filter((end) => end !== 0 && end !== 'SIGTERM')).toEqual([])
    tell(`TERM around the grant: ${count} rounds, ${commands} commands had started; ends ${JSON.stringify([...ends])}`)
  })

  test('says before it waits that a command cannot be started', async () => {
    const role = freshName('missing')
    const flags = ['-b', cluster().bootstrap.join(',')]
    expect(await mandate(['run', role, ...flags, '--', 'no-such-command'])).toMatchObject({ code: 127 })
    expect(await mandate(['run', role, ...flags, '--', './package.json'])).toMatchObject({ code: 126 })
    expect(await mandate(['run', role, ...flags])).toMatchObject({ code: 2 })
    const { registrations } = await roleInLog(cluster().bootstrap, coordinationTopic, role)
    expect(registrations).toEqual([])
  })
})
