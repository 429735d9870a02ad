/** Three pods become six and three again on real Kafka, while each tenant's caller writes. Load is the number of tenants, so no speed matters. */
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { percentile, rounds, tell } from '../../support/form.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { makeTopics } from '../../support/topics.js'
import { ask, ownerOf, startPod } from '../routing/pods.js'

const capacity = rounds(12, 60)
const pauseMs = rounds(250, 1_000)
/** The short form ends the growth with the first move of each pod, the long form when all are relieved. */
const maxAtEnd = rounds(capacity - 1, 0.7 * capacity - 1)

function summaryOf(times: readonly number[]): string {
  const [median, p99, slowest] = [0.5, 0.99, 1].map((part) => Math.round(percentile(times, part)))
  return `${times.length} calls, median ${median} ms, p99 ${p99}, slowest ${slowest}`
}

for (const { name: kindName, kind } of kinds()) {
  describeWithKafka(`a fleet under load (${kindName})`, kind, (cluster) => {
    test('grows from three members to six and back, and the log has exactly what callers were told', async () => {
      const brokers = cluster().bootstrap
      const name = freshName('scaling')
      await makeTopics(brokers, [{ topic: name, numPartitions: 1 }])
      const pod = async (memberId: string) => {
        const started = await startPod({ brokers, name, memberId, leaseMs: 30_000, capacity })
        onTestFinished(async () => void (await started.child.kill()))
        return started
      }
      const first = await Promise.all(['a', 'b', 'c'].map(pod))
      const callers = await Promise.all(
        Array.from({ length: 3 * capacity }, async (_, index) => {
          const tenant = `tenant-${index}`
          return { tenant, owner: await ownerOf(first[index % 3]?.address ?? '', tenant), confirmed: [] as string[] }
        }),
      )
      const ownedBy = ({ memberId }: { readonly memberId: string }): number =>
        callers.filter(({ owner }) => owner === memberId).length

      /** Calls the first three pods in turn until `isOver`, and reports what the callers saw. Returns the number of moves. */
      async function callUntil(phase: string, isOver: () => boolean): Promise<number> {
        const times: number[] = []
        const timesOfMoves: number[] = []
        const phaseBeganAt = performance.now()
        let refused = 0
        await Promise.all(
          callers.map(async (caller, index) => {
            await delay((index * pauseMs) / callers.length)
            for (let turn = 0; turn === 0 || !isOver(); turn++) {
              const [value, beganAt] = [`${phase} ${turn}`, performance.now()]
              const { status, body } = await ask(first[turn % 3]?.address ?? '', caller.tenant, 'POST', value)
              times.push(performance.now() - beganAt)
              // On a slow machine a request can outlast the grace. Its `send` is refused then.
              if (status !== 200) expect(`${status} ${body}`).toMatch(/^503 |^500 .* moves away/)
              if (status === 200) {
                if (body !== caller.owner) timesOfMoves.push(performance.now() - beganAt)
                caller.owner = body
                caller.confirmed.push(value)
              } else refused += 1
              await delay(pauseMs)
            }
          }),
        )
        const seconds = Math.round((performance.now() - phaseBeganAt) / 1_000)
        tell(`${phase}, ${seconds} s: ${summaryOf(times)}; ${refused} refused`)
        if (timesOfMoves.length > 0) tell(`${phase}, first at a new owner: ${summaryOf(timesOfMoves)}`)
        return timesOfMoves.length
      }

      await callUntil('3 members', () => callers.every(({ confirmed }) => confirmed.length >= 10))
      const firstOwners = callers.map(({ owner }) => owner)
      const [newcomers, moves] = await Promise.all([
        Promise.all(['d', 'e', 'f'].map(pod)),
        callUntil('3 to 6', () => first.every((one) => ownedBy(one) <= maxAtEnd)),
      ])
      tell(`the pods own ${[...first, ...newcomers].map(ownedBy).join(', ')}`)
      const moved = callers.filter(({ owner }, index) => owner !== firstOwners[index])
      expect(moves, 'no tenant moves twice').toBe(moved.length)
      for (const { child } of newcomers) process.kill(child.pid, 'SIGTERM')
      await Promise.all([
        ...newcomers.map(({ child }) => child.next('left')),
        callUntil('6 to 3', () => newcomers.every((one) => ownedBy(one) === 0)),
      ])

      // The last marker may still be on its way.
      const log = (await readCommittedLog(brokers, name)).filter(({ outcome }) => outcome !== 'aborted')
      for (const { tenant, confirmed } of callers) {
        expect(log.filter(({ key }) => String(key) === tenant).map(({ value }) => String(value))).toEqual(confirmed)
      }
    })
  })
}
