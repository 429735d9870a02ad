/** Failures of clients that cannot be stopped, or that stop for good after one loss. */
import { expect, test } from 'vitest'
import { aborted } from '../../support/aborted.js'
import { clock, cluster, durationOf } from '../../support/memory.js'
import { startProcess, useProcesses } from '../../support/memory-processes.js'

const role = 'controller'

useProcesses()

test('a leader that resigns after its successor leads is told so each time, and takes nothing away', async () => {
  const late = startProcess('late')
  const leadership = await clock.settle(late.client.acquire(role))
  late.link.silence()
  const successor = await clock.settle(startProcess('next').client.acquire(role))
  late.link.heal()
  for (let times = 0; times < 2; times += 1) {
    expect(await clock.settle(leadership.resign())).toBe('already-ended')
  }
  await clock.advance(60_000)
  expect(successor.signal.aborted).toBe(false)
})

test('a client that is closed while all brokers are away ends its calls, and asks for nothing when they are back', async () => {
  const { client } = startProcess('closed')
  await clock.settle(client.acquire('other'))
  cluster.killBroker(1)
  const pending = client.acquire(role)
  pending.catch(() => {})
  await clock.advance(3_000)
  const closing = [client.close(), client.close()]
  expect(await durationOf(Promise.all(closing))).toBeLessThanOrEqual(10_000)
  await expect(pending).rejects.toMatchObject({ code: 'CLOSED' })
  cluster.startBroker(1)
  const asked = cluster.rule({ times: 100 }, { do: 'drop' })
  await clock.advance(60_000)
  expect(asked.treated).toHaveLength(0)
  asked.remove()
  await expect(client.acquire(role)).rejects.toMatchObject({ code: 'CLOSED' })
})

test('`lead` contends again after each loss, with a pause between its attempts', async () => {
  const { client, link } = startProcess('worker')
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
  await clock.advance(1_000)
  for (let cuts = 1; cuts <= 3; cuts += 1) {
    link.cut()
    await clock.advance(45_000)
    expect(terms).toHaveLength(cuts)
    link.heal()
    await clock.advance(30_000)
    expect(terms).toHaveLength(cuts + 1)
  }
  expect(terms).toEqual(terms.toSorted((one, other) => Number(one - other)))
  ending.abort()
  await clock.settle(leading)
})

test('a wait that is aborted at any of its requests holds nobody up', async () => {
  await clock.settle(startProcess('first').client.prepareTopic())
  const reason = new Error('not wanted any more')
  for (let requests = 0; ; requests += 1) {
    const name = `${role}-${requests}`
    const { client } = startProcess(`aborted-${requests}`)
    const abort = new AbortController()
    const reached = cluster.rule({ skip: requests }, { do: 'delay', ms: 50 })
    const waiting = client.acquire(name, { signal: abort.signal })
    const first = await clock.settle(Promise.race([waiting, reached.hit()]))
    reached.remove()
    if ('resign' in first) {
      expect(requests).toBeGreaterThan(10)
      return
    }
    abort.abort(reason)
    try {
      // The signal comes too late once the commit of the first lease is in flight.
      const leadership = await clock.settle(waiting)
      await clock.settle(leadership.resign())
    } catch (error) {
      expect(error).toBe(reason)
    }
    const next = startProcess(`next-${requests}`).client
    expect(await durationOf(next.acquire(name))).toBeLessThan(2_000)
    await clock.settle(Promise.all([client.close(), next.close()]))
    await clock.advance(100)
  }
})
