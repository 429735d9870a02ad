/** Uses what `../write/roles.ts` has written. */
import { expect } from 'vitest'
import type { DueRun } from '../../../../src/index.js'
import { LeaseStore } from '../../../../src/leases/index.js'
import { type Reader, valuesToEnd } from './reader.js'

export async function openRole(reader: Reader): Promise<void> {
  const { client } = reader
  const role = reader.name('role')
  const [first, second] = [BigInt(reader.fact('first term')), BigInt(reader.fact('second term'))]
  const status = await client.describe(role)
  expect(status).toMatchObject({ holder: reader.name('second'), term: second, termExact: true })
  expect(String(status.token)).toBe(reader.fact('second token'))
  expect(status.roster.map(({ memberId }) => memberId)).toContain(reader.name('standby'))
  expect(await client.history(role)).toMatchObject([
    { holder: reader.name('first'), term: first, ending: 'vacated' },
    { holder: reader.name('second'), term: second, ending: 'open' },
  ])

  const successor = await client.acquire(role)
  expect(successor.term).toBeGreaterThan(second)
  const checkpoint = { text: `Zürich → ${reader.version}`, memberId: reader.name('second'), term: second }
  expect(await successor.lastNote()).toEqual(reader.stores('checkpoints') ? checkpoint : undefined)
}

export async function openRenewals(reader: Reader): Promise<void> {
  const name = reader.name('renewals')
  const client = reader.newClient({ topic: name })
  const term = BigInt(reader.fact('renewed term'))
  const status = await client.describe(name)
  expect(status).toMatchObject({ holder: reader.name('renewer'), term, termExact: true })
  expect(status.beganAt).toBe(reader.stores('termStart') ? BigInt(reader.fact('began at')) : undefined)
  expect((await client.acquire(name)).term).toBeGreaterThan(term)
}

/** The first role shows that only the notice frees the second. */
export async function openLongLeases(reader: Reader): Promise<void> {
  const { client } = reader
  expect(await client.describe(reader.name('held'))).toMatchObject({
    holder: reader.name('silent'),
    state: expect.stringMatching(/^(held|unproven)$/),
  })
  if (!reader.stores('exitNotices')) return
  const role = reader.name('exited')
  expect(await client.describe(role)).toMatchObject({ holder: reader.name('exiting'), state: 'expired' })
  expect((await client.acquire(role)).term).toBeGreaterThan(BigInt(reader.fact('exited term')))
}

export async function openJob(reader: Reader): Promise<void> {
  const { client } = reader
  const job = reader.name('job')
  const dueAt = (outcome: string): number => Number(reader.fact(`${outcome} run`))
  const stop = new AbortController()
  const runs: DueRun[] = []
  // Once a year, so that no later run pushes the release's out of the list.
  await client.schedule(
    job,
    '@yearly',
    async (_leadership, run) => {
      runs.push(run)
      stop.abort()
    },
    { signal: stop.signal },
  )
  expect(runs).toEqual([{ dueAt: dueAt('interrupted'), attempt: 2 }])
  const earlier = (await client.runs(job)).filter(({ outcome, attempt }) => attempt === 1 && outcome !== 'skipped')
  expect(earlier).toMatchObject(
    ['interrupted', 'failed', 'done'].map((outcome) => ({ outcome, dueAt: dueAt(outcome) })),
  )
}

export async function openRetriedJob(reader: Reader): Promise<void> {
  const stop = new AbortController()
  const runs: DueRun[] = []
  const job = async (_leadership: unknown, run: DueRun): Promise<void> => {
    runs.push(run)
    stop.abort()
  }
  await reader.client.schedule(reader.name('retried-job'), '@yearly', job, { onError: 'retry', signal: stop.signal })
  expect(runs).toEqual([{ dueAt: Number(reader.fact('retried run')), attempt: 2 }])
}

export async function openPausedJob(reader: Reader): Promise<void> {
  const { client } = reader
  const job = reader.name('paused-job')
  const [next, ...past] = await client.runs(job)
  expect(next).toMatchObject({ outcome: 'due', paused: 'confirmed', pausedAt: Number(reader.fact('paused at')) })
  const stretch = { outcome: 'skipped', reason: 'paused', lastDueAt: Number(reader.fact('last skipped')) }
  expect(past).toContainEqual(expect.objectContaining(stretch))

  const stop = new AbortController()
  const runs: DueRun[] = []
  const work = async (_leadership: unknown, run: DueRun): Promise<void> => {
    runs.push(run)
    stop.abort()
  }
  // A leader that ignored the pause would make up for the missed due times before it served the request.
  const scheduled = client.schedule(job, '* * * * * *', work, { signal: stop.signal })
  const requested = await client.trigger(job, { waitMs: 120_000 })
  await scheduled
  expect(requested).toMatchObject({ outcome: 'begun', ...runs[0] })
  expect((await client.runs(job))[0]).toMatchObject({ paused: 'confirmed', pausedAt: next?.pausedAt })
}

export async function openTriggeredJob(reader: Reader): Promise<void> {
  const { client } = reader
  const [job, dueAt] = [reader.name('triggered-job'), Number(reader.fact('triggered run'))]
  const failure = {
    errors: [{ name: 'TypeError' }, { name: 'Error', code: 'ECONNREFUSED' }],
    text: 'This run fails on purpose (ECONNREFUSED: Zürich is closed)',
  }
  const ended = { outcome: 'failed', dueAt, triggerId: 'served', failure }
  expect(await client.runs(job)).toMatchObject([{ outcome: 'due', waitingId: 'waiting' }, ended])
  const earlier = { outcome: 'begun', id: 'served', dueAt, attempt: 1, isEarlier: true }
  expect(await client.trigger(job, { id: 'served' })).toEqual({ ...earlier, ended: expect.objectContaining(ended) })

  const stop = new AbortController()
  const runs: DueRun[] = []
  const repeat = async (_leadership: unknown, run: DueRun): Promise<void> => {
    runs.push(run)
    stop.abort()
  }
  await client.schedule(job, '@yearly', repeat, { signal: stop.signal })
  expect(runs).toEqual([{ dueAt, attempt: 2 }])
  expect((await client.runs(job))[0]).toMatchObject({ outcome: 'done', triggerId: 'waiting' })
}

export async function openLeaderPositions(reader: Reader): Promise<void> {
  await reader.deleteGroup(reader.name('leader-positions'))
  const leadership = await reader.client.acquire(reader.name('reader'))
  for (const stem of ['leader-offsets', 'leader-positions']) {
    const batches = leadership.read(reader.name('leader-input'), { groupId: reader.name(stem), from: 'earliest' })
    expect(await valuesToEnd(batches), stem).toEqual(['d', 'e'])
  }
}

export async function openLeaseStore(reader: Reader): Promise<void> {
  await using store = new LeaseStore({ client: reader.client })
  const group = reader.name('billing')
  const [held, released] = [BigInt(reader.fact('held epoch')), BigInt(reader.fact('released epoch'))]
  expect(await store.members(reader.name('shop'))).toMatchObject([
    { node: 'node-a', address: 'http://node-a:3000', groups: [group] },
  ])
  expect(await store.owners(group)).toMatchObject([{ partition: 7, owner: 'node-a', epoch: held }])
  expect(await store.acquire(group, 7, 'node-b', 60_000)).toBeUndefined()
  expect((await store.acquire(group, 8, 'node-b', 60_000))?.epoch).toBeGreaterThan(released)
  expect(await store.release(group, 7, 'node-a')).toBe(true)
  expect((await store.acquire(group, 7, 'node-b', 60_000))?.epoch).toBeGreaterThan(held)
}
