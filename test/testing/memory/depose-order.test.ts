/** Users' tests rely on the order in which a deposed leader and its successor hear of a takeover. */
import { expect, onTestFinished, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { ManualClock, MemoryCluster } from '../../../src/testing/index.js'

const cases = [false, true].flatMap((isManual) =>
  [1, 3].flatMap((brokers) =>
    (['at once', 'after a renewal', 'after a wait'] as const).map((when) => ({ isManual, brokers, when })),
  ),
)

test.each(cases)(
  'a deposed leader has aborted before the next leads: $when, $brokers brokers, manual clock $isManual',
  async ({ isManual, brokers, when }) => {
    const runtime = isManual ? new ManualClock() : undefined
    const kafka = new MemoryCluster({ runtime, brokers })
    const settle = <T>(task: Promise<T>): Promise<T> => runtime?.settle(task) ?? task
    const clientOf = (memberId: string): CoordinationClient => {
      const client = new CoordinationClient({ kafka: brokers === 1 ? kafka : kafka.link(), memberId, runtime })
      onTestFinished(() => settle(client.close()))
      return client
    }
    const operator = clientOf('operator')
    const first = await settle(clientOf('a').acquire('orders'))
    const hadAborted = clientOf('b')
      .acquire('orders')
      .then(() => first.signal.aborted)
    if (when !== 'at once') await settle(operator.describe('orders'))
    if (when === 'after a renewal') await settle(first.renew())
    if (when === 'after a wait') await runtime?.advance(5)
    await settle(operator.depose('orders'))
    expect(await settle(hadAborted)).toBe(true)
  },
)
