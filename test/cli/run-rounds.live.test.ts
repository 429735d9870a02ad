/** Two `mandate run` of a wrapped worker on real Kafka, through rounds of SIGTERM, `depose` and kill -9. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import type { Child } from '../support/child.js'
import { eventually } from '../support/eventually.js'
import { isLongForm, tell } from '../support/form.js'
import { freshName } from '../support/kafka-suites.js'
import { monotonicNow } from '../support/live-member.js'
import { describeOnClusters } from './clusters.js'
import { isAlive } from './mandate.js'
import { useRuns } from './runs.js'
import { startWrapped } from './wrapped.js'

const rounds = isLongForm ? 30 : 2
const leaseMs = 8_000
const graceMs = 1_500
/** The time in which `mandate` notices its signal, and the kernel ends a killed process. */
const slackMs = 1_000
const faults = ['SIGTERM', 'depose', 'SIGKILL'] as const

describeOnClusters('two wrapped workers', (cluster) => {
  const { client, untilWaiting } = useRuns(cluster)

  test('never outlive their grace, and overlap only after a deposal', { timeout: rounds * 300_000 }, async () => {
    const role = freshName('rounds')
    const folder = mkdtempSync(join(tmpdir(), 'mandate-rounds-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const flags = ['--restart', '--lease-ms', String(leaseMs), '--grace-ms', String(graceMs)]
    const lock = join(folder, 'lock')
    // The workers of every second term hang in their cleanup, so only KILL ends them.
    const script = `if rm ${lock}.hang 2>/dev/null; then s=600; else s=0.3; touch ${lock}.hang; fi
      $WORKER a lock=${lock} cleanup=$s; echo done >&2`
    const start = (): Child => startWrapped(cluster().bootstrap, role, script, { flags })
    const runs = [start(), start()]
    const longestMs = { SIGTERM: 0, depose: 0, SIGKILL: 0 }

    async function workerAfter(term: bigint) {
      const started = () => runs.flatMap((run) => run.events.map((event) => ({ run, event })))
      const isNext = ({ event }: ReturnType<typeof started>[number]) =>
        event.event === 'started' && BigInt(String(event.term)) > term
      return await eventually(() => started().find(isNext) ?? Promise.reject(new Error('No worker has started')))
    }

    let { run, event: worker } = await workerAfter(-1n)
    for (const fault of Array.from({ length: rounds }, () => faults).flat()) {
      await untilWaiting(role)
      let at = monotonicNow()
      if (fault === 'depose') {
        await client().depose(role)
        // The grace begins when the leader learns of its loss.
        at = Number((await run.nextWhere(({ event, pid }) => event === 'term' && pid === worker.pid, 'TERM')).at)
      } else process.kill(run.pid, fault)
      while (isAlive(worker.pid) && monotonicNow() - at < leaseMs) await delay(10)
      longestMs[fault] = Math.max(longestMs[fault], Math.round(monotonicNow() - at))
      expect(longestMs[fault], `the life of a worker after ${fault}`).toBeLessThan(graceMs + slackMs)
      if (fault !== 'depose') runs[runs.indexOf(run)] = start()
      ;({ run, event: worker } = await workerAfter(BigInt(String(worker.term))))
      if (fault !== 'depose') expect(worker.isAlone, `the successor after ${fault}`).toBe(true)
    }
    tell(`${rounds} rounds with a grace of ${graceMs} ms; the longest lives in ms: ${JSON.stringify(longestMs)}`)
  })
})
