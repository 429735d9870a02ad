/** Orders charge through a pool of workers that they all share, and meet a kill -9 and a long outage of Kafka. */
import { expect, test, vi } from 'vitest'
import { tell } from '../../support/form.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { timeoutFactor } from '../../support/timeouts.js'
import { ordersOf, price, Shop } from './shop.js'

vi.setConfig({ testTimeout: timeoutFactor * 900_000 })

const leaseMs = 20_000
const workers = 4
const orders = ordersOf('order', 500)
const [early, late] = [orders.slice(0, 250), orders.slice(250)]

describeWithOwnKafka('orders that share a pool of workers', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test('500 orders pay once through a kill -9 and an outage of Kafka that outlasts idMs', async (context) => {
    const shop = await Shop.open(cluster().bootstrap, leaseMs, context, workers)
    const [victim] = await Promise.all([shop.start('current'), shop.start('current')])
    await shop.place(early)
    await shop.untilTried(early, 1)
    shop.stalls = victim
    await shop.place(late)
    // A charge that the kill prevents leaves no id, so its late retry would rightly warn.
    await shop.untilTried(late, 1)
    expect(shop.stalled(late).length, 'first attempts that wait').toBeGreaterThanOrEqual(10)

    // The kill stores nothing, and no survivor can repeat its attempts before the outage. So only ids protect them.
    await Promise.all([victim.kill(), ...cluster().nodes.map((node) => node.kill())])
    await shop.outlastIds()
    await Promise.all(cluster().nodes.map((node) => node.start()))
    shop.isShippingUp = true
    await shop.start('current')

    // A held order would never ship.
    await shop.untilShipped(orders)
    const { paid, wrong } = await shop.audit(orders)
    tell(`${orders.length} orders of ${price} paid ${paid}. The kill met ${shop.stalled(late).length} first attempts`)
    expect({ paid, wrong: wrong.slice(0, 10) }).toEqual({ paid: orders.length * price, wrong: [] })
    expect(shop.warnings(/is held|may have taken effect twice/)).toEqual([])
  })
})
