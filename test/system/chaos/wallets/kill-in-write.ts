/** Kills a pod at an exact point of a transaction that writes the state topic. */
import { withSignal } from '../../../../src/base/linked-signal.js'
import type { ProxiedRequest, Rule } from '../../../support/frame-proxy.js'
import { holdsWithin } from '../../../support/holds-within.js'
import { readCommittedLog } from '../../../support/raw-log.js'
import { isFlexible, WireReader } from '../../../support/wire.js'
import type { Pod } from '../pod.js'
import { walletTopics } from './workload.js'

/** Before EndTxn the broker has appended the state. After it the coordinator has committed, and the pod does not know. */
export type KillPoint = 'before EndTxn' | 'after EndTxn'

const timeoutMs = 30_000
/** Each state and each message has this field. A write of tombstones alone could not be found in the log. */
const ofValue = '"version":'

/**
 * Kills the first of the pods that writes state, and tells `killed` at once. Rejects if no pod writes, or if the
 * brokers do not show that the point was met.
 */
export async function killInWrite(
  bootstrap: readonly string[],
  pods: readonly Pod[],
  point: KillPoint,
  killed: (pod: Pod) => void = () => {},
): Promise<void> {
  const signal = AbortSignal.timeout(timeoutMs)
  const rules: Rule[] = []
  const holdAnswer = (pod: Pod, api: 'Produce' | 'EndTxn', ...texts: string[]): Promise<ProxiedRequest> => {
    const rule = pod.proxy.rule(
      { api, when: (request) => texts.every((text) => request.mentions(text)) },
      { do: 'holdAnswer' },
    )
    rules.push(rule)
    return rule.hit()
  }
  const lift = (kept?: ProxiedRequest): void => {
    for (const rule of rules) {
      rule.remove()
      for (const request of rule.treated) if (request !== kept) request.release()
    }
  }
  try {
    const hits = pods.map(async (pod) => ({
      pod,
      produce: await holdAnswer(pod, 'Produce', walletTopics.state, ofValue),
    }))
    const { pod, produce } = await withSignal(Promise.race(hits), signal)
    lift(produce)
    await withSignal(produce.responded, signal)
    if (point === 'after EndTxn') {
      const ending = holdAnswer(pod, 'EndTxn', transactionalIdOf(produce))
      produce.release()
      await withSignal((await withSignal(ending, signal)).responded, signal)
    }
    await pod.end('SIGKILL')
    killed(pod)
    // Another fault may have taken a leader away, or may delay the marker.
    const isMet = await holdsWithin(timeoutMs, async () => {
      const log = await readCommittedLog(bootstrap, walletTopics.state).catch(() => [])
      const written = log.filter(({ key, value }) => key && value && holdsPair(produce.body, key, value))
      return written.some(({ outcome }) => (outcome === 'committed') === (point === 'after EndTxn'))
    })
    if (!isMet) throw new Error(`The log does not show that ${pod.memberId} was killed ${point}`)
  } finally {
    lift()
  }
}

/** In a record the value follows the key, with one or two bytes of length between them. */
function holdsPair(body: Buffer, key: Buffer, value: Buffer): boolean {
  const at = body.indexOf(value)
  return at > key.length && body.subarray(at - key.length - 2, at).includes(key)
}

function transactionalIdOf({ apiKey, apiVersion, body }: ProxiedRequest): string {
  const reader = new WireReader(body)
  return (isFlexible(apiKey, apiVersion) ? reader.compactString() : reader.string()) ?? ''
}
