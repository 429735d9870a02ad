/** `turn.attempt`, and messages that end the process of their owner. */
import { inspect } from 'node:util'
import { describe, expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { Fleet } from '../../../src/fleet/index.js'
import { keyPartition } from '../../../src/format/partition.js'
import { defaultTopic } from '../../../src/options/settings.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { interposed } from '../../support/interposed.js'
import { clock, cluster, failure, pause, until, values, withOrders } from '../../support/memory.js'
import { startProcess, useProcesses } from '../../support/memory-processes.js'
import { overwrite, stateTopic, stored, type Wallet } from '../durable/wallets.js'
import { add, namesIn, partitions } from '../partitions/pods.js'
import { note, notesAfter, pendingKeys, type Receive, receiving, sender } from './inboxes.js'
import { leaseMs, service } from './mortal-pods.js'

useProcesses(withOrders)

const attemptKeys = async (): Promise<string[]> => [...(await stored()).keys()].filter((key) => key.startsWith('/a/'))

describe('turn.attempt', () => {
  test('counts failures across owners, lets receive give up, and leaves no record', async () => {
    const seen: number[] = []
    const receive: Receive = (state, body, turn) => {
      if (body === 'bad') seen.push(turn.attempt)
      if (body === 'bad' && turn.attempt < 6) throw new Error('no')
      note(state, `${body} ${turn.attempt}`, turn)
    }
    const [a, leader] = [await receiving('a', { receive }), await sender()]
    await clock.settle(leader.send(['before', 'bad', 'after'].map((body) => a.fleet.message('x', body))))
    await until(() => seen.length === 3)
    const [key = ''] = await attemptKeys()
    expect(JSON.parse((await stored()).get(key) ?? '')).toMatchObject({ failures: 3, caused: 3, error: 'no' })
    await clock.settle(a.client.close())
    await receiving('b', { receive })
    expect(await notesAfter(10_000)).toEqual(['x:before 1', 'x:bad 6', 'x:after 1'])
    expect(seen).toEqual([1, 2, 3, 4, 5, 6])
    expect(await attemptKeys()).toEqual([])
  })

  test('is kept by a new owner that has read the message, but may not yet read its record of attempts', async () => {
    const seen: number[] = []
    let deniedUntil = 0
    const when = ({ request }: ArrivedRequest): boolean =>
      request.api === 'Fetch' && request.topics[0]?.topic === stateTopic && clock.monotonicNow() < deniedUntil
    cluster.rule({ when, times: Number.POSITIVE_INFINITY }, { do: 'answer', errorCode: 29 })
    const receive: Receive = async (_state, _body, turn) => {
      if (seen.push(turn.attempt) > 1) return
      await pause(1_000)
      deniedUntil = clock.monotonicNow() + 20_000
      throw new Error('no')
    }
    const [link, options] = [cluster.link(), { receive, partitions: 1, retry: { pausesMs: [10_000] } }]
    const [a, leader] = [await receiving('a', { ...options, client: { leaseMs, kafka: link } }), await sender()]
    // A member of a new version reads the partition ahead, so it knows of the message before it takes over.
    const b = await receiving('b', { ...options, client: { leaseMs }, fleet: { version: 'next' } })
    await clock.settle(leader.send(a.fleet.message('x', 1)))
    await until(() => deniedUntil > 0)
    await clock.advance(100)
    link.cut()
    await until(() => seen.length === 2, 60_000)
    expect(b.warnings).toContainEqual(expect.stringContaining("to 'x' has failed 4 times: Read on topic"))
    expect(seen).toEqual([1, 2])
  })

  test('does not rise while Kafka is away', async () => {
    const seen: number[] = []
    const pods = service(() => (state, body, turn) => {
      // Each of the first attempts meets an outage that outlasts the lease.
      if (seen.push(turn.attempt) <= 5) {
        const { link } = pods.current()
        link.cut()
        clock.setTimer(2 * leaseMs, () => link.heal())
      }
      note(state, body, turn)
    })
    await clock.advance(1_000)
    await clock.settle((await sender()).send(pods.current().fleet.message('x', 1)))
    await until(() => values().length === 1, 120_000)
    expect(seen).toEqual([1, 1, 1, 1, 1, 1])
  })

  test("does not rise if an update that receive awaits is aborted with another entity's bad message", async () => {
    const seen: number[] = []
    const receive: Receive = async (state, body, turn) => {
      if (body === 'bad') return turn.send({ topic: 'missing', messages: [{ value: '' }] })
      seen.push(turn.attempt)
      await add(a, 'y', 1)
      note(state, body, turn)
    }
    const [a, leader] = [await receiving('a', { receive }), await sender()]
    await clock.settle(leader.send([a.fleet.message('y', 'bad'), a.fleet.message('x', 'good')]))
    await until(() => values().length === 1, 60_000)
    expect(seen).toEqual([1, 1])
  })

  test('costs no write while nothing fails, also across a handover', async () => {
    const [a, leader] = [await receiving('a'), await sender()]
    await clock.settle(leader.send(a.fleet.message('x', 1, { afterMs: 1_000 })))
    await clock.settle(a.client.close())
    await clock.advance(2_000)
    await receiving('b')
    expect(await notesAfter(2_000)).toEqual(['x:1'])
    expect(cluster.committed(stateTopic).filter(({ key }) => String(key).startsWith('/a/'))).toEqual([])
  })

  test('has its record deleted if the message was deleted without it', async () => {
    await receiving('a')
    await overwrite('/a/0/gone/x', 'anything', keyPartition(Buffer.from('x'), partitions))
    await clock.advance(1_000)
    expect(await attemptKeys()).toEqual([])
  })

  test.each([0, 1])('has its record deleted if another writer deletes the message, after %i copies', async (copies) => {
    await receiving('a')
    const write = async (key: string, value: string | null): Promise<void> => {
      await overwrite(key, value, keyPartition(Buffer.from('x'), partitions))
      await clock.advance(1_000)
    }
    const [key, value] = ['/m/3600000/id/x', '{"version":1,"body":1}']
    await write(key, value)
    await write('/a/3600000/id/x', 'anything')
    if (copies > 0) await write(key, value)
    expect(await attemptKeys()).toHaveLength(1)
    await write(key, null)
    await clock.advance(10_000)
    expect(await attemptKeys()).toEqual([])
  })
})

describe('a message that ends its process', () => {
  test.each([0, 3_000])('after %i ms is named and held back, and all others are received once', async (afterMs) => {
    const attempts = new Set<string>()
    const pods = service((die) => (state, body, turn) => {
      if (body === 'good') attempts.add(`${body} ${turn.attempt}`)
      if (body === 'good') return note(state, body, turn)
      if (afterMs === 0) return die()
      return new Promise((resolve) => pods.current().process.setTimer(afterMs, () => resolve(die())))
    })
    await clock.advance(1_000)
    const { fleet } = pods.current()
    const good = [0, 1, 2, 3].flatMap((partition) => namesIn(partition, 20))
    const records = good.map((name) => fleet.message(name, 'good'))
    records.splice(30, 0, fleet.message('killer', 'kill'))
    await clock.settle((await sender()).send(records))
    await until(() => pods.warnings.some((line) => /to 'killer' has failed once: the process ended/.test(line)), 90_000)
    expect(pods.deaths).toHaveLength(afterMs === 0 ? 4 : 5)
    expect([...(await notesAfter(5_000))].sort()).toEqual(good.map((name) => `${name}:good`).sort())
    expect(pods.current().fleet.health().problem).toMatch(/to 'killer' .* tried again in \d+ s/)
    expect([...attempts]).toEqual(['good 1'])
  })

  test('late does not raise the attempt of a good message that runs meanwhile', async () => {
    const attempts = new Set<number>()
    const pods = service((die) => async (state, body, turn) => {
      if (body === 'good') attempts.add(turn.attempt)
      await sleep(pods.current().process, body === 'good' ? 3_000 : 2_300)
      return body === 'good' ? note(state, body, turn) : die()
    })
    await clock.advance(1_000)
    const { fleet } = pods.current()
    const [killer = '', good = ''] = namesIn(0, 2)
    await clock.settle((await sender()).send([fleet.message(killer, 'kill'), fleet.message(good, 'good')]))
    await until(() => values().length === 1, 90_000)
    expect([...attempts]).toEqual([1])
  })

  test('is tried after growing pauses, and can be discarded during one', async () => {
    const attempts: number[] = []
    const pods = service((die) => (state, body, turn) => {
      if (body === 'good') return note(state, body, turn)
      attempts.push(turn.attempt)
      return die()
    })
    await clock.advance(1_000)
    await clock.settle((await sender()).send(['kill', 'good'].map((body) => pods.current().fleet.message('x', body))))
    await until(() => pods.deaths.length === 6, 200_000)
    await clock.advance(60_000)
    expect(attempts).toEqual([1, 1, 1, 1, 2, 3])
    const [fourth = 0, fifth = 0, sixth = 0] = pods.deaths.slice(3)
    expect([fifth - fourth > 15_000, sixth - fifth > 60_000]).toEqual([true, true])
    const id = (await pendingKeys())[0]?.split('/')[3] ?? ''
    await clock.settle(pods.current().fleet.discard('x', id))
    expect(await notesAfter(2_000)).toEqual(['x:good'])
    expect([pods.deaths.length, await attemptKeys()]).toEqual([6, []])
  })

  test('and later only hangs delays the others by less than a second', async () => {
    let hangs = 0
    const pods = service((die) => (state, body, turn) => {
      if (body === 'good') return note(state, body, turn)
      if (pods.deaths.length < 4) return die()
      hangs += 1
      return new Promise(() => undefined)
    })
    await clock.advance(1_000)
    const leader = await sender()
    await clock.settle(leader.send(pods.current().fleet.message('x', 'bad')))
    await until(() => hangs === 2, 90_000)
    await clock.settle(leader.send(pods.current().fleet.message('y', 'good')))
    expect(await notesAfter(900)).toEqual(['y:good'])
  })

  test('by chance, four times in a row, is received after one pause', async () => {
    const pods = service((die) => (state, body, turn) => (pods.deaths.length < 4 ? die() : note(state, body, turn)))
    await clock.advance(1_000)
    await clock.settle((await sender()).send(pods.current().fleet.message('x', 1)))
    await until(() => values().length === 1, 60_000)
    expect(await attemptKeys()).toEqual([])
  })
})

test('a request to discard that comes while an attempt succeeds is reported as too late', async () => {
  let finish = (): void => undefined
  const receive: Receive = async (state, body, turn) => {
    await new Promise<void>((resolve) => {
      finish = resolve
    })
    note(state, body, turn)
  }
  const [a, leader] = [await receiving('a', { receive }), await sender()]
  await clock.settle(leader.send(a.fleet.message('x', 1)))
  await clock.settle(a.fleet.discard('x', (await pendingKeys())[0]?.split('/')[3] ?? ''))
  await clock.advance(500)
  finish()
  expect(await notesAfter(1_000)).toEqual(['x:1'])
  expect(a.warnings).toEqual([expect.stringContaining('was not discarded')])
  const request = cluster.committed(stateTopic).findLast(({ key }) => String(key).startsWith('/d/'))
  expect(String(request?.headers['mandate-outcome'])).toBe('too-late')
})

test('a named timer is not early if it is set just after its machine was suspended', async () => {
  const { client, process } = startProcess('a', { leaseMs: 30_000 })
  const durable = { initial: () => ({ balance: 0 }), partitions, receive: note }
  const fleet = new Fleet<undefined, Wallet>({ client, name: 'wallets', durable })
  const entity = await clock.settle(fleet.join().then(() => fleet.open('x')))
  await clock.advance(1_000)
  process.suspend()
  await clock.advance(5_000)
  process.wake()
  await clock.settle(entity.update((_, turn) => turn.setTimer('bill', 'bill', { afterMs: 60_000 })))
  expect([await notesAfter(59_800), await notesAfter(400)]).toEqual([[], ['x:bill']])
})

test.each(['first', 'second'])(
  'a named timer is not early if its member has not read the lease of its %s token',
  async (token) => {
    let hidesLeases = false
    const kafka = interposed(cluster, async ({ request }, pass) => {
      const response = await pass()
      if (request.api === 'InitProducerId' && token === 'first') hidesLeases = true
      const isOfLeases = inspect(request, { depth: 4 }).includes(`'${defaultTopic}'`)
      if (request.api === 'Fetch') await pause(isOfLeases && hidesLeases ? 5_000 : 200)
      return response
    })
    const { client } = startProcess('a', { kafka, leaseMs: 30_000 })
    const durable = { initial: () => ({ balance: 0 }), partitions, receive: note }
    const fleet = new Fleet<undefined, Wallet>({ client, name: 'wallets', durable })
    const entity = await clock.settle(fleet.join().then(() => fleet.open('x')))
    const set = (): Promise<number> =>
      entity.update((_, turn) => {
        turn.setTimer('bill', 'bill', { afterMs: 60_000 })
        return (turn.timer('bill')?.dueAt ?? 0) - clock.wallNow()
      })
    if (token === 'second') {
      await clock.settle(cluster.mint('wallets/a'))
      await failure(set())
    }
    const delayMs = await clock.settle(set())
    expect(delayMs).toBeGreaterThanOrEqual(60_000)
    expect(delayMs).toBeLessThan(61_000)
  },
)
