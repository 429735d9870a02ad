/** Fleets on the cluster in memory, as programs use them. */
import { describe, expect, test } from 'vitest'
import { isCoordinationError } from '../../src/base/errors.js'
import { rounds } from '../support/form.js'
import { clock, cluster, failure, pause, record, useCluster, values, withOrders } from '../support/memory.js'
import { join, open, use } from './members.js'

useCluster(withOrders)

describe('an entity', () => {
  test('is started once for all callers, and writes in its own name', async () => {
    const one = await join('one', { start: () => pause(1_000).then(() => ({ owner: 'one' })) })
    const handles = await clock.settle(Promise.all(Array.from({ length: 50 }, () => one.fleet.open('acme'))))
    expect(one.starts).toEqual([{ name: 'acme', last: undefined }])
    expect(new Set(handles.map(({ state }) => state)).size).toBe(1)
    const [handle] = handles
    if (handle === undefined) throw new Error('no handle')
    await clock.settle(handle.send(record('first')))
    await clock.advance(5)
    const [written] = cluster.committed('orders')
    expect(String(written?.headers['mandate-role'])).toBe('tenants/acme')
    expect(String(written?.headers['mandate-term'])).toBe(String(handle.term))
  })

  test('reports to all callers why it did not start, and starts again for the next one', async () => {
    let isBroken = true
    const one = await join('one', {
      start: () => {
        if (isBroken) throw new Error('no database')
        return { owner: 'one' }
      },
    })
    const errors = await Promise.all([failure(one.fleet.open('acme')), failure(one.fleet.open('acme'))])
    expect(errors.map(String)).toEqual(['Error: no database', 'Error: no database'])
    isBroken = false
    const handle = await open(one)
    await handle.close()
    expect(one.finishes).toEqual([])
    await clock.advance(30_100)
    expect(one.finishes).toEqual(['acme'])
    expect(one.starts).toHaveLength(2)
  })

  test('goes idle with its last handle, and gives its note to the next owner', async () => {
    const one = await join('one', { finish: () => 'seen 7' })
    const handle = await open(one)
    await handle.close()
    await clock.advance(29_000)
    expect(one.finishes).toEqual([])
    await (await open(one)).close()
    await clock.advance(29_000)
    expect(one.finishes).toEqual([])
    await clock.advance(1_100)
    expect(one.finishes).toEqual(['acme'])
    await open(one)
    expect(one.starts.at(-1)?.last).toEqual({ memberId: 'one', isClean: true, note: 'seen 7' })
  })

  test('begins no term before the last one was finished', async () => {
    const cache = new Map<string, string>()
    const one = await join('one', {
      start: ({ name, term }) => {
        cache.set(name, String(term))
        return { owner: 'one' }
      },
      finish: async ({ name }) => {
        await pause(200)
        cache.delete(name)
      },
    })
    for (let round = 0; round < rounds(20, 100); round++) {
      const handle = await clock.settle(one.fleet.open('acme', { exclusive: true }))
      await handle.close()
    }
    const last = await clock.settle(one.fleet.open('acme', { exclusive: true }))
    expect(cache.get('acme')).toBe(String(last.term))
  })

  test('belongs to one member; the others name it', async () => {
    const processes = [await join('one'), await join('two'), await join('three')]
    const answers = await clock.settle(Promise.allSettled(processes.map(({ fleet }) => fleet.open('main'))))
    expect(processes.flatMap(({ starts }) => starts)).toHaveLength(1)
    const refused = answers.flatMap((answer) => (answer.status === 'rejected' ? [answer.reason] : []))
    expect(refused).toHaveLength(2)
    for (const error of refused) {
      expect(isCoordinationError(error, 'NOT_OWNER')).toBe(true)
      expect(error).toMatchObject({ reason: 'served', address: expect.stringMatching(/^http:/) })
    }
  })

  test('that was forgotten leaves no note, and is not finished', async () => {
    const one = await join('one', { finish: () => 'a note' })
    await (await open(one)).close()
    await clock.advance(30_100)
    await clock.settle(one.fleet.forget('acme'))
    const handle = await open(one)
    expect(one.starts.at(-1)?.last).toBeUndefined()
    await clock.settle(one.fleet.forget('acme'))
    expect(one.finishes).toEqual(['acme'])
    expect(await failure(handle.send(record('late')))).toMatchObject({ code: 'CLOSED' })
  })

  test('is kept until `finish` has succeeded', async () => {
    let failures = 2
    const one = await join('one', {
      finish: () => {
        if (failures-- > 0) throw new Error('the disk is full')
        return 'saved'
      },
    })
    const handle = await clock.settle(one.fleet.open('acme', { exclusive: true }))
    await handle.close()
    await clock.advance(5_000)
    expect(one.finishes).toHaveLength(3)
    await open(one)
    expect(one.starts.at(-1)?.last?.note).toBe('saved')
  })
})

describe('a member that leaves', () => {
  test('hands over what is in use, and leaves the rest to whoever asks', async () => {
    const one = await join('one', { placement: 'here', finish: ({ name }) => `note of ${name}` })
    const used = await open(one, 'used')
    await (await open(one, 'quiet')).close()
    const two = await join('two', { placement: 'here' })
    used.signal.addEventListener('abort', () => {
      void used.send(record('last words')).then(() => used.close())
    })
    await clock.settle(one.fleet.leave())
    await clock.advance(50)
    expect(values()).toEqual(['last words'])
    expect(two.starts).toEqual([{ name: 'used', last: { memberId: 'one', isClean: true, note: 'note of used' } }])
    await open(two, 'quiet')
    expect(two.starts.at(-1)?.last?.note).toBe('note of quiet')
    expect(one.fleet.health().isReady).toBe(false)
  })

  test('finishes idle entities when its client is closed', async () => {
    const one = await join('one', { finish: () => 'saved' })
    for (const handle of await use(one, 200)) await handle.close()
    await clock.settle(one.client.close())
    expect(one.finishes).toHaveLength(200)
    const two = await join('two')
    await use(two, 200)
    expect(two.starts.filter(({ last }) => last?.isClean)).toHaveLength(200)
  })

  test('waits for a `finish` that hangs no longer than it was told', async () => {
    const one = await join('one', {
      placement: 'here',
      finish: ({ name }) => (name === 't7' ? new Promise<undefined>(() => undefined) : undefined),
    })
    await use(one, 200)
    const two = await join('two', { placement: 'here' })
    const from = clock.monotonicNow()
    const leaving = one.fleet.leave({ timeoutMs: 8_000 })
    await clock.advance(500)
    expect(two.starts).toHaveLength(199)
    await clock.settle(leaving)
    expect(clock.monotonicNow() - from).toBeLessThanOrEqual(8_000)
    expect(one.warnings).toContainEqual(expect.stringContaining("'t7'"))
    await open(two, 't7')
    expect(two.starts.at(-1)?.last).toEqual({ memberId: 'one', isClean: false })
  })
})

describe('a member that is cut off', () => {
  test('ends its handles when its lease expires, and others take over', async () => {
    const link = cluster.link()
    const one = await join('one', { placement: 'here' }, link)
    const two = await join('two', { placement: 'here' })
    const handle = await open(one)
    await clock.settle(handle.send(record('of one')))
    link.cut()
    const late = failure(handle.send(record('late')))
    await clock.advance(40_000)
    expect(handle.signal.aborted).toBe(true)
    expect(isCoordinationError(await late)).toBe(true)
    const next = await open(two)
    expect(two.starts.at(-1)?.last).toEqual({ memberId: 'one', isClean: false })
    await clock.settle(next.send(record('of two')))
    link.heal()
    await clock.advance(10_000)
    expect(values()).toEqual(['of one', 'of two'])
    expect(one.finishes).toEqual([])
    expect(await failure(one.fleet.open('acme'))).toMatchObject({ code: 'NOT_OWNER', owner: 'two' })
  })
})

describe('a member without brokers', () => {
  test('leaves within its time, and closes its client', async () => {
    const link = cluster.link()
    const one = await join('one', {}, link)
    const handles = [await open(one, 'a'), await open(one, 'b')]
    link.cut()
    await clock.advance(60_000)
    const opening = failure(one.fleet.open('c'))
    await clock.advance(5_000)
    const from = clock.monotonicNow()
    await clock.settle(one.fleet.leave({ timeoutMs: 2_000 }))
    await clock.settle(one.client.close())
    expect(clock.monotonicNow() - from).toBeLessThan(15_000)
    expect(handles.every(({ signal }) => signal.aborted)).toBe(true)
    expect(isCoordinationError(await opening)).toBe(true)
  })
})
