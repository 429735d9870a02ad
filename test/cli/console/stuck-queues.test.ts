/** When a fleet's page reads the queue of a stuck entity. It needs no browser. */
import { expect, onTestFinished, test, vi } from 'vitest'

const { StuckQueues }: { StuckQueues: new (fleet: string) => { of(stuck: object): object | undefined } } = await import(
  new URL('../../../src/cli/console/page/stuck-queues.js', import.meta.url).href
)

test('a read that failed in an outage is repeated after 10 s, and one that succeeded is not', async () => {
  vi.useFakeTimers()
  const fetched = vi
    .spyOn(globalThis, 'fetch')
    .mockRejectedValueOnce(new Error('Failed to fetch'))
    .mockResolvedValue(Response.json({ total: 1, messages: [] }))
  onTestFinished(() => {
    vi.useRealTimers()
    fetched.mockRestore()
  })
  const queues = new StuckQueues('orders')
  const poll = () => queues.of({ entity: 'acme', id: 'a', attempts: 1, error: 'it is held' })
  await vi.waitFor(() => expect(poll()).toEqual({ problem: 'Failed to fetch' }))
  expect(fetched).toHaveBeenCalledTimes(1)
  vi.advanceTimersByTime(10_001)
  await vi.waitFor(() => expect(poll()).toMatchObject({ total: 1 }))
  vi.advanceTimersByTime(600_000)
  poll()
  expect(fetched).toHaveBeenCalledTimes(2)
})
