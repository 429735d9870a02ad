/**
 * Orders charge through a pool of workers that they all share, and meet a kill -9 and a long outage of Kafka. The last
 * release runs the same program beside this build, to show that these faults can make an order pay again.
 */
import { beforeAll, expect, type TestContext, test, vi } from 'vitest'
import { eventually } from '../../support/eventually.js'
import { tell } from '../../support/form.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { timeoutFactor } from '../../support/timeouts.js'
import { lastRelease } from './older-build.js'
import { type Build, prepareServices } from './service.js'
import { ordersOf, price, Shop, shopProgram } from './shop.js'

vi.setConfig({ testTimeout: timeoutFactor * 900_000 })

const leaseMs = 20_000
const workers = 4
const orders = ordersOf('order', 500)
const [early, late] = [orders.slice(0, 250), orders.slice(250)]

describeWithOwnKafka('orders that share a pool of workers', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  beforeAll(() => prepareServices(lastRelease, shopProgram))

  /** Resolves when the early orders are in mid-retry, and some late ones have charged in a first attempt on `victim`. */
  async function busyShop(build: Build, context: TestContext) {
    const shop = await Shop.open(cluster().bootstrap, leaseMs, context, workers)
    const [victim] = await Promise.all([shop.start(build), shop.start(build)])
    await shop.place(early)
    await shop.untilTried(early, 1)
    shop.stalls = victim
    await shop.place(late)
    await eventually(() => expect(shop.stalled(late).length, 'first attempts that wait').toBeGreaterThanOrEqual(10))
    return { build, shop, victim }
  }

  async function audit({ build, shop }: { readonly build: Build; readonly shop: Shop }) {
    const { paid, wrong } = await shop.audit(orders)
    const shipped = orders.filter((order) => shop.requestsOf(order).some(({ outcome }) => outcome === 'shipped'))
    tell(
      `On ${build === 'current' ? 'this build' : build.version}, ${orders.length} orders of ${price} paid ${paid}. ` +
        `${shipped.length} were shipped, and ${wrong.length} did not pay exactly once. The kill met ${shop.stalled(late).length} first attempts`,
    )
    return { paid, wrong: wrong.slice(0, 10) }
  }

  test('500 orders pay once through a kill -9 and an outage of Kafka that outlasts idMs, and more on the release', async (context) => {
    const [released, current] = await Promise.all([busyShop(lastRelease, context), busyShop('current', context)])
    // The kill stores nothing, and no survivor can repeat its attempts before the outage. So only ids protect them.
    await Promise.all([released.victim.kill(), current.victim.kill(), ...cluster().nodes.map((node) => node.kill())])
    await Promise.all([released.shop.outlastIds(), current.shop.outlastIds()])
    await Promise.all(cluster().nodes.map((node) => node.start()))
    for (const { shop } of [released, current]) shop.isShippingUp = true
    await Promise.all([released, current].map(({ build, shop }) => shop.start(build)))

    // A held order would never ship.
    await current.shop.untilShipped(orders)
    expect(await audit(current)).toEqual({ paid: orders.length * price, wrong: [] })
    expect(current.shop.warnings(/is held|may have taken effect twice/)).toEqual([])
    // The release does not ship all orders, so its end cannot be awaited. What it has paid can only grow.
    try {
      await eventually(async () =>
        expect((await released.shop.audit(orders)).paid).toBeGreaterThan(orders.length * price),
      )
    } finally {
      await audit(released)
    }
  })
})
