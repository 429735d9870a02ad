/** A program that waits at its top level, in the way that its argument names. Another process leads the role `taken`. */
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { defineEntity } from '../../../src/entities/index.js'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient, gracefulShutdown, isCoordinationError } from '../../../src/index.js'

const say = (event: string): void => console.log(JSON.stringify({ event }))
const client = new CoordinationClient({ kafka: { brokers: process.env.KAFKA_BROKERS ?? '' } })
const fleet = new Fleet({ client, name: 'counters', durable: { initial: () => ({ count: 0 }) } })
// The timer gives an unhandled rejection its chance to end the process.
gracefulShutdown({ client, timeoutMs: 3_600_000, cleanup: () => delay(50).then(() => say('cleaned up')) })
const signalled = new Promise((resolve) => process.once('SIGTERM', resolve))

function waiting<T>(wait: T): T {
  say('waiting')
  return wait
}
async function forEver(step: () => Promise<unknown>): Promise<void> {
  for (waiting(await step()); ; await delay(5)) await step()
}
async function consume(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of items);
}
function fail(): never {
  throw new Error('A real fault')
}
const Counter = defineEntity({
  name: 'tallies',
  initial: () => ({ count: 0 }),
  methods: { add: (state) => ++state.count },
})
const standBy = (): Promise<unknown> => waiting(client.acquire('taken'))

const waits: Record<string, () => unknown> = {
  acquire: standBy,
  watch: () => waiting(consume(client.watch('taken'))),
  join: () => waiting(fleet.join().then(() => signalled)),
  'calls that nothing awaits': () => {
    void client.lead('taken', async () => undefined)
    void client.schedule('job', '0 0 1 1 *', async () => undefined)
    void consume(client.read('input'))
    void consume(client.watch())
    void forEver(() => client.describe('taken'))
  },
  'lead in a loop': async () => {
    for (;;) await waiting(client.lead('taken', async () => undefined))
  },
  'open after a late join': async () => {
    await waiting(client.roles().then(() => signalled))
    await fleet.join()
    await fleet.open('ann')
  },
  'the sleep of a leader': async () => {
    const { signal } = await client.acquire('free')
    await waiting(delay(3_600_000, undefined, { signal }))
  },
  'the writes of a leader': async () => {
    const leadership = await client.acquire('free')
    await forEver(() => leadership.send({ topic: 'input', messages: [{ value: 'x' }] }))
  },
  'a poll that stop() does not await': () =>
    client.lead('free', {
      async start(leadership) {
        const poll = async (): Promise<void> => {
          await waiting(once(leadership.signal, 'abort'))
          await client.close()
          await leadership.send({ topic: 'input', messages: [{ value: 'x' }] })
        }
        void poll()
      },
      stop() {},
    }),
  'the calls of an entity': async () => {
    const counters = await Counter.serve({ client })
    await forEver(() => counters.get('ann').add())
  },
  'a late call': async () => {
    const counters = await Counter.serve({ client })
    await waiting(signalled)
    await client.close()
    void counters.get('ann').add()
  },
  'a late open': async () => {
    await fleet.join()
    await waiting(signalled)
    await client.close()
    void fleet.open('ann')
  },
  'a late update': async () => {
    await fleet.join()
    const counter = await fleet.open('ann')
    await waiting(signalled)
    await client.close()
    void counter.update((state) => ++state.count)
  },
  updates: async () => {
    await fleet.join()
    await forEver(async () => {
      await using counter = await fleet.open('ann')
      await counter.update((state) => ++state.count)
    })
  },
  'lead and schedule': () =>
    waiting(
      Promise.all([
        client.lead('taken', async () => undefined),
        client.schedule('job', '0 0 1 1 *', async () => undefined),
      ]),
    ),
  caught: () => standBy().catch((error: unknown) => say(isCoordinationError(error) ? error.code : 'other')),
  'a fault at the top level': () => standBy().catch(fail),
  'a fault in a promise': () => standBy().finally(() => setTimeout(() => void Promise.resolve().then(fail))),
  'a fault in a timer': () => standBy().finally(() => setTimeout(fail)),
  'closed without a signal': () => client.close().then(standBy),
}
await (waits[process.argv[2] ?? ''] ?? fail)()
