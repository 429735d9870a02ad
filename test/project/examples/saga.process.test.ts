/** The saga, through faults of its outside API and a crash. The ledger of that API is the judge. */
import { expect, onTestFinished, test } from 'vitest'
import { Program } from '../../support/program.js'

test('each order is charged once or refunded, and a slow call holds up no other order', async () => {
  const run = new Program('examples/saga/run.mjs', undefined)
  onTestFinished(async () => {
    run.signal('SIGTERM') // SIGKILL would leave its service running.
    await run.ended
  })
  expect(await run.ended, run.output).toBe(0)
  expect(run.lines.toSorted(), run.output).toEqual([
    'Nothing was charged twice.',
    'declined: cancelled (refund)',
    'flaky: done (charge, ship)',
    'kill -9, while the charge of the order slow has no response',
    'plain: done (charge, ship)',
    'slow: done (charge, ship)',
    'sold-out: cancelled (charge, recall, refund)',
    // On a slow machine, the deadline passes before the order has come to be shipped.
    expect.stringMatching(/^stuck: cancelled \((charge, )?(ship, )?(recall, )?refund\)$/),
  ])
})
