/** The fault in which messages that were received come back, because a broker has missed their tombstones. */

import type { KafkaNode } from '../../../../tools/brokers/cluster.js'
import { holdsWithin } from '../../../support/holds-within.js'
import { goneFrom, othersOf, returnAsLeader, rowsOn, untilCleaned } from '../../../support/stale-replica.js'
import type { Target } from '../checker/evidence.js'
import type { Stage } from '../faults.js'
import { walletTopics } from '../wallets/workload.js'

const topic = walletTopics.state
const fewestMessages = 20
const timeoutMs = 120_000

export async function staleBroker(
  { cluster, members: pods, walletFleet }: Stage,
  node: KafkaNode,
  aim: (target: Target) => void,
): Promise<void> {
  const messagesOn = () => rowsOn(node, topic).filter(({ key }) => String(key).startsWith('/m/'))
  await holdsWithin(timeoutMs, () => messagesOn().length >= 2 * fewestMessages)
  await node.stop()
  const pending = messagesOn()
  try {
    await untilCleaned(cluster, node, (other) => goneFrom(other, topic, pending).length >= fewestMessages)
  } finally {
    await returnAsLeader(cluster, node, [topic])
  }
  const oldKeys = new Set(pending.map(({ key }) => String(key)))
  const kept = messagesOn().filter(({ key }) => oldKeys.has(String(key)))
  const back = new Set(othersOf(cluster, node).flatMap((other) => goneFrom(other, topic, kept)))
  aim({ cameBack: Array.from(back, ({ key }) => key?.toString('latin1') ?? '') })
  // Only a process that reads a partition from its start meets the messages.
  for (const pod of pods) await pod.deploy()
  await holdsWithin(timeoutMs, async () => {
    const { stopped } = await walletFleet.backlog().catch(() => ({ stopped: 0 }))
    aim({ stopped })
    return stopped >= back.size
  })
}
