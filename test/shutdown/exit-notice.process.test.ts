/** The promises of `exitNotice`, with real processes. `exit-notice-cases.process.test.ts` has the rarer programs. */
import { expect, test } from 'vitest'
import { off, stage, testEndings } from './exits.js'

testEndings()

test('a standby takes over from a leader that crashes during a write, ten minutes before the lease ends', async () => {
  const { start, client } = await stage()
  const leader = start('acquire, wait, send, turn, throw')
  await leader.next('waiting')
  const takeover = client('standby').acquire('role', { signal: AbortSignal.timeout(60_000) })
  leader.send({})
  expect((await takeover).signal.aborted).toBe(false)
})

test('a restarted holder takes its role back, and its second crash within a lease names no term', async () => {
  const { start, tombstones } = await stage()
  await start('acquire, throw').ended
  await start('acquire, throw').ended
  expect(await tombstones()).toEqual(['exited role', 'left role'])
})

test('only the option adds listeners and a socket, and close takes them back', async () => {
  async function counts(variables: object) {
    const child = (await stage()).start('count, count, acquire, count, close, turn, turn, count', variables)
    expect((await child.ended).code).toBe(0)
    // The first output may add listeners of Node's own.
    const [, before, leading, closed] = child.events.filter(({ event }) => event === 'count')
    expect(closed).toEqual(before)
    return { before: before?.listeners as string[], leading: leading?.listeners as string[], sockets: leading?.sockets }
  }
  const [without, noticed] = await Promise.all([counts(off), counts({})])
  expect(without.leading).toEqual(without.before)
  expect(noticed.leading.sort()).toEqual([...without.before, 'exit', 'newListener', 'SIGHUP', 'SIGUSR2'].sort())
  expect(noticed.sockets).toBe(Number(without.sockets) + 1)
})
