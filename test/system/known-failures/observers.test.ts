/** Failures of observers and callbacks: events for nothing, events that come twice, leaders from the past. */
import { expect, test } from 'vitest'
import type { LeadershipStatus } from '../../../src/index.js'
import { aborted } from '../../support/aborted.js'
import { clock, cluster } from '../../support/memory.js'
import { type ClientProcess, startProcess, useProcesses } from '../../support/memory-processes.js'

const role = 'controller'

useProcesses()

/** Collects what a watch of the role gives, until the test ends. */
function watching({ client }: ClientProcess): readonly LeadershipStatus[] {
  const seen: LeadershipStatus[] = []
  void (async () => {
    for await (const status of client.watch(role)) seen.push(status)
  })().catch(() => {})
  return seen
}

test('a watch gives one state at the start, and one for each change: none for a renewal', async () => {
  const seen = watching(startProcess('observer'))
  const { client } = startProcess('leader')
  await clock.advance(1_000)
  expect(seen.map(({ state }) => state)).toEqual(['vacant'])
  const leadership = await clock.settle(client.acquire(role))
  await clock.advance(1_000)
  for (let renewals = 0; renewals < 50; renewals += 1) await clock.settle(leadership.renew())
  await clock.advance(600_000)
  expect(seen.map(({ state }) => state)).toEqual(['vacant', 'held'])
  await clock.settle(leadership.resign())
  await clock.settle(client.acquire(role))
  await clock.advance(1_000)
  expect(seen.map(({ state }) => state)).toEqual(['vacant', 'held', 'vacant', 'held'])
})

test('a term that two causes end in one instant is lost once, and a wait that was aborted never', async () => {
  const events: unknown[] = []
  const note = (fields: object): void => {
    if ('event' in fields && ['acquired', 'lost'].includes(String(fields.event))) events.push(fields.event)
  }
  const logger = { debug: () => undefined, info: note, warn: note, error: note }
  const leader = startProcess('leader', { requestTimeoutMs: 600_000, logger })
  const leadership = await clock.settle(leader.client.acquire(role))
  const abandoned = new AbortController()
  const waiting = startProcess('waiting', { logger }).client.acquire(role, { signal: abandoned.signal })
  waiting.catch(() => {})
  await clock.advance(1_000)
  abandoned.abort()
  await clock.advance(1_000)

  const resigned = aborted(leadership.signal).then(async () => await leadership.resign())
  const deadline = clock.monotonicNow() + leadership.remainingMs()
  await clock.settle(cluster.mint(role))
  cluster.rule({ api: 'AddPartitionsToTxn' }, { do: 'delayAnswer', ms: leadership.remainingMs() })
  await expect(clock.settle(leadership.renew())).rejects.toThrow()
  expect(clock.monotonicNow()).toBe(deadline)
  expect(await clock.settle(resigned)).toBe('already-ended')
  await clock.advance(60_000)
  expect(events).toEqual(['acquired', 'lost'])
})

test('a watch that was cut off while the role changed hands ends on the newest holder, and never goes back', async () => {
  const observer = startProcess('observer')
  const seen = watching(observer)
  let leadership = await clock.settle(startProcess('a').client.acquire(role))
  for (const names of [
    ['c', 'd'],
    ['b', 'a2'],
  ]) {
    await clock.advance(1_000)
    observer.link.cut()
    for (const name of names) {
      await clock.settle(leadership.resign())
      leadership = await clock.settle(startProcess(name).client.acquire(role))
    }
    await clock.advance(10_000)
    observer.link.heal()
    await clock.advance(10_000)
    expect(seen.at(-1)).toMatchObject({ holder: names.at(-1), term: leadership.term })
  }
  const terms = seen.flatMap(({ term }) => term ?? [])
  expect(terms).toEqual(terms.toSorted((one, other) => Number(one - other)))
})
