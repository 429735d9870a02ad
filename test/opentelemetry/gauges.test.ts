/** The gauges of messages, as a meter collects them. */
import { metrics } from '@opentelemetry/api'
import { expect, test } from 'vitest'
import { type GaugeCallback, type GaugeMeter, observeMessages } from '../../src/opentelemetry/index.js'
import { receiving, sender } from '../fleet/messages/inboxes.js'
import { clock, newClient, useCluster } from '../support/memory.js'

useCluster()

test('reports pending, overdue and stuck messages until the client is closed', async () => {
  const callbacks = new Map<GaugeCallback, string>()
  const meter: GaugeMeter = {
    createObservableGauge: (name) => ({
      addCallback: (callback) => callbacks.set(callback, name),
      removeCallback: (callback) => callbacks.delete(callback),
    }),
  }
  const receive = (): void => {
    throw new Error('Broken')
  }
  const { client, fleet } = await receiving('a', { receive })
  observeMessages({ client, meter })
  await clock.settle((await sender()).send([fleet.message('acme', 1), fleet.message('acme', 2)]))
  await clock.advance(10_000)
  const observed: unknown[] = []
  for (const [callback, name] of callbacks) callback({ observe: (...values) => observed.push([name, ...values]) })
  const attributes = { 'mandate.fleet': 'wallets', 'mandate.member': 'a' }
  expect(observed).toEqual([
    ['mandate.fleet.pending_messages', 2, attributes],
    ['mandate.fleet.oldest_due_message', expect.closeTo(10, 0), attributes],
    ['mandate.fleet.stuck_entities', 1, attributes],
    ['mandate.fleet.suspect_entities', 0, attributes],
    ['mandate.fleet.stopped_messages', 0, attributes],
  ])
  await clock.settle(client.close())
  expect(callbacks.size).toBe(0)
})

test("takes a meter of OpenTelemetry's API, and refuses its provider", () => {
  observeMessages({ client: newClient(), meter: metrics.getMeter('mandate') })
  const meter = metrics.getMeterProvider() as never
  expect(() => observeMessages({ client: newClient(), meter })).toThrow(/a Meter of OpenTelemetry/)
})
