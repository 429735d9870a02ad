/** Failures of clients that cannot be stopped, or that stop for good after one loss. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { aborted } from '../../support/aborted.js'
import { Stage } from './stage.js'

const role = 'controller'
let stage: Stage

beforeEach(() => {
  stage = new Stage()
})
afterEach(async () => await stage.close())

test('a leader that resigns after its successor leads is told so each time, and takes nothing away', async () => {
  const late = stage.member('late')
  const leadership = await stage.settle(late.client.acquire(role))
  late.link.silence()
  const successor = await stage.settle(stage.member('next').client.acquire(role))
  late.link.heal()
  for (let times = 0; times < 2; times += 1) {
    expect(await stage.settle(leadership.resign())).toBe('already-ended')
  }
  await stage.clock.advance(60_000)
  expect(successor.signal.aborted).toBe(false)
})

test('a client that is closed while all brokers are away ends its calls, and asks for nothing when they are back', async () => {
  const { cluster, clock } = stage
  const { client } = stage.member('closed')
  await stage.settle(client.acquire('other'))
  cluster.killBroker(1)
  const pending = client.acquire(role)
  pending.catch(() => {})
  await clock.advance(3_000)
  const closing = [client.close(), client.close()]
  expect(await stage.msOf(Promise.all(closing))).toBeLessThanOrEqual(10_000)
  await expect(pending).rejects.toMatchObject({ code: 'CLOSED' })
  cluster.startBroker(1)
  const asked = cluster.rule({ times: 100 }, { do: 'drop' })
  await clock.advance(60_000)
  expect(asked.treated).toHaveLength(0)
  asked.remove()
  await expect(client.acquire(role)).rejects.toMatchObject({ code: 'CLOSED' })
})

test('`lead` contends again after each loss, with a pause between its attempts', async () => {
  const { client, link } = stage.member('worker')
  const terms: bigint[] = []
  const ending = new AbortController()
  const leading = client.lead(
    role,
    async ({ term, signal }) => {
      terms.push(term)
      await aborted(signal)
    },
    { signal: ending.signal },
  )
  await stage.clock.advance(1_000)
  for (let cuts = 1; cuts <= 3; cuts += 1) {
    link.cut()
    await stage.clock.advance(45_000)
    expect(terms).toHaveLength(cuts)
    link.heal()
    await stage.clock.advance(30_000)
    expect(terms).toHaveLength(cuts + 1)
  }
  expect(terms).toEqual(terms.toSorted((one, other) => Number(one - other)))
  ending.abort()
  await stage.settle(leading)
})

test('a wait that is aborted at any of its requests holds nobody up', async () => {
  const { clock, cluster } = stage
  await stage.settle(stage.member('first').client.prepareTopic())
  const reason = new Error('not wanted any more')
  for (let requests = 0; ; requests += 1) {
    const name = `${role}-${requests}`
    const { client } = stage.member(`aborted-${requests}`)
    const abort = new AbortController()
    const reached = cluster.rule({ skip: requests }, { do: 'delay', ms: 50 })
    const waiting = client.acquire(name, { signal: abort.signal })
    const first = await stage.settle(Promise.race([waiting, reached.hit()]))
    reached.remove()
    if ('resign' in first) {
      expect(requests).toBeGreaterThan(10)
      return
    }
    abort.abort(reason)
    try {
      // The signal comes too late once the commit of the first lease is in flight.
      const leadership = await stage.settle(waiting)
      await stage.settle(leadership.resign())
    } catch (error) {
      expect(error).toBe(reason)
    }
    const next = stage.member(`next-${requests}`).client
    expect(await stage.msOf(next.acquire(name))).toBeLessThan(2_000)
    await stage.settle(Promise.all([client.close(), next.close()]))
    await clock.advance(100)
  }
})
