/** A leader copies 12 partitions with `read` and `send`, and is killed or frozen at each step of a transaction. */
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Pipeline } from '../fleet/shards/pipeline.js'
import { Child } from '../support/child.js'
import { eventually } from '../support/eventually.js'
import { rounds, tell } from '../support/form.js'
import { type Fault, type FrameProxy, type ProxiedRequest, startFrameProxy } from '../support/frame-proxy.js'
import { numbers } from '../support/input-topic.js'
import { describeWithKafka } from '../support/kafka-suites.js'
import { kinds } from '../support/kinds.js'
import { readCommittedLog } from '../support/raw-log.js'
import type { ApiKeyName } from '../support/wire.js'
import type { CopierSetup } from './programs/copier.js'
import { bytesOf, ReferenceReader } from './reference-reader.js'

const partitions = 12
const faults = rounds(20, 100)

interface Moment {
  readonly api: ApiKeyName
  readonly fault: Fault
}

/** An odd number of them, so that each meets both a kill and a freeze. The last leaves the moment to chance. */
const moments: readonly Moment[] = [
  { api: 'Produce', fault: { do: 'holdAnswer' } },
  { api: 'TxnOffsetCommit', fault: { do: 'hold' } },
  { api: 'EndTxn', fault: { do: 'hold' } },
  { api: 'EndTxn', fault: { do: 'holdAnswer' } },
  { api: 'Produce', fault: { do: 'delay', ms: 0 } },
]

/** Resolves with the request at which a transaction that writes to `output` has reached the moment. */
async function reach(proxy: FrameProxy, output: string, { api, fault }: Moment): Promise<ProxiedRequest> {
  const writers = new Set<string | null>()
  const when = (request: ProxiedRequest): boolean => {
    const isOutput = request.api === 'Produce' && request.mentions(output)
    if (isOutput) writers.add(request.clientId)
    return request.api === api && (api === 'Produce' ? isOutput : writers.has(request.clientId))
  }
  const rule = proxy.rule({ when }, fault)
  const request = await rule.hit()
  rule.remove()
  if (fault.do === 'holdAnswer') await request.responded
  if (fault.do === 'delay') await delay(Math.random() * 100)
  return request
}

for (const { name, kind } of kinds({ nodes: 3 })) {
  describeWithKafka(`a leader that copies a topic, on ${name}`, kind, (cluster) => {
    test(`commits one result for each message while it is killed or frozen ${faults} times`, async () => {
      const { bootstrap } = cluster()
      await using pipeline = await Pipeline.open(bootstrap, partitions)
      await using java = await ReferenceReader.start(bootstrap)
      const { groupId, input, output } = pipeline
      const proxy = await startFrameProxy(bootstrap)
      const members = new Map<string | null, Child>()
      const start = (memberId: string): void => {
        const setup: CopierSetup = { brokers: proxy.bootstrap, memberId, groupId, input, output }
        members.set(memberId, Child.start('test/consumer/programs/copier.js', { arguments: [JSON.stringify(setup)] }))
      }

      let written = 0
      let isOver = false
      const load = async (): Promise<void> => {
        for (; !isOver; await delay(100)) {
          await pipeline.write(numbers(2 * partitions, written))
          written += 2 * partitions
        }
      }
      const harm = async (): Promise<void> => {
        for (let round = 0; round < faults; round++) {
          const request = await reach(proxy, output, moments[round % moments.length] as Moment)
          const victim = members.get(request.clientId)
          const successor = [...members.values()].find((member) => member !== victim)
          if (victim === undefined || successor === undefined) throw new Error(`Who is ${request.clientId}?`)
          const isKilled = round % 2 === 0
          if (isKilled) await victim.kill()
          else victim.stop()
          const earlier = new Set(successor.events)
          await successor.nextWhere((event) => !earlier.has(event), 'commit')
          // The request that was held arrives, or gets its response, in the successor's term.
          request.release()
          if (isKilled) {
            members.delete(request.clientId)
            start(`member-${round}`)
          } else victim.continue()
        }
      }
      try {
        for (const memberId of ['first', 'second']) start(memberId)
        const harmed = harm().finally(() => {
          isOver = true
        })
        await Promise.all([harmed, load()])
        await eventually(() => pipeline.hasNoLag())
        await eventually(async () => (await java.read(output)).length >= written)
      } finally {
        await Promise.all([...members.values()].map((member) => member.kill()))
        await proxy.close()
      }

      const byPartition = numbers(written).sort((a, b) => (Number(a) % partitions) - (Number(b) % partitions))
      expect((await java.read(output)).map(({ value }) => bytesOf(value).toString())).toEqual(byPartition)
      const aborted = (await readCommittedLog(bootstrap, output)).filter(({ outcome }) => outcome === 'aborted')
      const transactions = new Set(aborted.map(({ producerId, producerEpoch }) => `${producerId}/${producerEpoch}`))
      tell(`${written} messages; ${aborted.length} results of ${transactions.size} transactions were aborted`)
      expect(transactions.size, 'faults between Produce and EndTxn').toBeGreaterThanOrEqual(faults / 4)
    })
  })
}
