/** `forget` that is called from an update of the same entity. */
import { describe, expect, test } from 'vitest'
import { clock, failure, pause, useCluster, withOrders } from '../../support/memory.js'
import { joined, type Pod, stored, wallet } from '../durable/wallets.js'
import { type Receive, receiving, sender } from '../messages/inboxes.js'
import { add } from '../partitions/pods.js'

useCluster(withOrders)

const refusal = { code: 'CONFIG', message: expect.stringContaining('has erased nothing') }

describe.each(['here', 'partition'] as const)('with placement %s', (placement) => {
  async function withAcme(): Promise<Pod> {
    const a = await joined('a', { fleet: { placement } })
    await clock.settle(add(a, 'acme', 1))
    return a
  }

  const awaiting: Record<string, (a: Pod) => () => Promise<void>> = {
    'an async function': (a) => async () => {
      await pause(10)
      await a.fleet.forget('acme')
    },
    "a plain function that returns the fleet's first promise": (a) => () => a.fleet.forget('acme'),
    'an update of another entity inside it': (a) => async () => {
      await using other = await a.fleet.open('other')
      await other.update(async () => await a.fleet.forget('acme'))
    },
  }

  test.each(Object.entries(awaiting))('it is refused and erases nothing if %s awaits it', async (_, changeOf) => {
    const a = await withAcme()
    expect(await failure((await wallet(a)).update(changeOf(a)))).toMatchObject(refusal)
    await clock.advance(1_000)
    expect(await clock.settle(add(a, 'acme', 1))).toBe(102)
  })

  test.each(['plain', 'async'])('it erases the entity if a %s function returns without awaiting it', async (kind) => {
    const a = await withAcme()
    let forgotten: Promise<void> | undefined
    const plain = (): void => {
      forgotten = a.fleet.forget('acme')
    }
    await clock.settle((await wallet(a)).update(kind === 'plain' ? plain : async () => plain()))
    await clock.settle(Promise.resolve(forgotten))
    expect((await stored()).has('acme')).toBe(false)
  })

  test('an update may forget another entity', async () => {
    const a = await withAcme()
    await clock.settle((await wallet(a, 'other')).update(async () => await a.fleet.forget('acme')))
    expect((await stored()).has('acme')).toBe(false)
  })
})

test('it is refused and erases nothing if `receive` awaits it', async () => {
  const errors: unknown[] = []
  const receive: Receive = async (_state, _body, { name }) => {
    await a.fleet.forget(name).catch((error: unknown) => errors.push(error))
  }
  const [a, leader] = [await receiving('a', { receive }), await sender()]
  await clock.settle(add(a, 'acme', 1))
  await clock.settle(leader.send(a.fleet.message('acme', 1)))
  await clock.advance(1_000)
  expect(errors).toMatchObject([refusal])
  expect(await clock.settle(add(a, 'acme', 1))).toBe(102)
})
