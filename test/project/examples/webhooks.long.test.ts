/** How long a healthy customer's event takes from its producer to its endpoint, alone and beside bad customers. */
import { EventEmitter, once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { percentile, tell } from '../../support/form.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { dead, slow, WebhooksTrial } from './webhooks-trial.js'

/** Each dead customer has two attempts in the phase in which its events arrive. */
const phaseMs = 15_000

describeWithOwnKafka('the webhook dispatcher', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test('1,000 dead customers and a backlog of 10,000 slow events at most double the time of an event', async () => {
    const trial = new WebhooksTrial(cluster().bootstrap, [phaseMs / 2, 600_000, 3_600_000])
    await trial.prepare()
    const pods = await Promise.all([trial.startPod('a'), trial.startPod('b')])
    const arrivals = new EventEmitter()
    const healthy = await trial.register('healthy', (response) => arrivals.emit('event', response.end()), 16)
    const [gone, backlog] = [await trial.register('dead', dead, 1_000), await trial.register('backlog', slow)]

    const medianMs = async (phase: string, gapMs = 50): Promise<number> => {
      const times: number[] = []
      for (const endsAt = performance.now() + phaseMs; performance.now() < endsAt; await trial.expectHealthy(pods)) {
        for (const name of healthy) {
          const sentAt = performance.now()
          await Promise.all([once(arrivals, 'event'), trial.send([name], 1)])
          times.push(performance.now() - sentAt)
          await delay(gapMs)
        }
      }
      const [p50, p90, p99] = [0.5, 0.9, 0.99].map((share) => percentile(times, share).toFixed(1))
      tell(`${phase}: ${times.length} events, p50 ${p50} ms, p90 ${p90} ms, p99 ${p99} ms`)
      return percentile(times, 0.5)
    }

    // A cold broker would make the usual time too long.
    await medianMs('warm-up', 0)
    const usualMs = await medianMs('alone')
    await trial.send(backlog, 10_000)
    await trial.send(gone, 3)
    const arrivingMs = await medianMs('while the bad events arrive and fail')
    const besideMs = Math.max(arrivingMs, await medianMs('while they wait'))
    tell(
      `ratio ${(besideMs / usualMs).toFixed(2)}, with ${gone.flatMap((name) => trial.seenBy(name)).length} failed calls`,
    )
    expect(gone.filter((name) => trial.seenBy(name).length === 0)).toEqual([])
    expect((await trial.status('backlog-0')).due).toBeGreaterThan(9_900)
    expect(besideMs).toBeLessThanOrEqual(2 * usualMs)
  })
})
