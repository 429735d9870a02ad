/** Another member of a subject's fleet, in a process of its own. It answers commands on its standard input. */
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { internalsOf } from '../../../src/client/internals.js'
import type { Stage } from './stage.js'
import { machineNow, memberOn, openAll, watchTransactions } from './stage.js'

export type PeerCommand =
  /** Answers with the ms that it took. */
  | { readonly do: 'join' }
  /** Takes entities. Those that it keeps in use are closed when they are to move. */
  | { readonly do: 'own'; readonly prefix: string; readonly count: number; readonly isInUse: boolean }
  /** Answers with the instant before the renewal. */
  | { readonly do: 'renew' }
  /** Answers with the instant at which it sent the EndTxn of its first handoff, or with 0 if it had none. */
  | { readonly do: 'leave' }
  | { readonly do: 'count-requests'; readonly ms: number }
  /** Answers with the MB of heap and buffers that the whole process has in use. */
  | { readonly do: 'weigh' }

const stage: Stage = JSON.parse(process.argv[2] ?? '')
const { client, fleet } = await memberOn(stage)
const transactions = watchTransactions()

let onRequest: (api: string) => void = () => undefined
const { connection } = internalsOf(client).services
const request = connection.request.bind(connection)
connection.request = (node, channel, body, options) => {
  onRequest(body.api)
  return request(node, channel, body, options)
}

async function obey(command: PeerCommand): Promise<number> {
  const calledAt = machineNow()
  switch (command.do) {
    case 'join':
      await fleet.join()
      return machineNow() - calledAt
    case 'own':
      for (let from = 0; from < command.count; from += 1_000) {
        for (const handle of await openAll(fleet, command.prefix, Math.min(1_000, command.count - from), from)) {
          if (command.isInUse) handle.signal.addEventListener('abort', () => void handle.close())
          else await handle.close()
        }
      }
      return command.count
    case 'renew': {
      await using handle = await fleet.open(client.memberId)
      const before = machineNow()
      await handle.renew()
      return before
    }
    case 'leave': {
      transactions.count = 0
      // Not the answer to EndTxn: the successor may have written before this process gets to read that.
      let commitSentAt: number | undefined
      onRequest = (api) => {
        const isHandoff = transactions.count === 1 // The first transaction marks the member as draining.
        if (api === 'EndTxn' && isHandoff) commitSentAt ??= machineNow()
      }
      await fleet.leave()
      return commitSentAt ?? 0
    }
    case 'count-requests': {
      let count = 0
      onRequest = () => count++
      await delay(command.ms)
      return count
    }
    case 'weigh': {
      // Buffers are freed only some time after a collection has found them.
      globalThis.gc?.()
      await delay(100)
      globalThis.gc?.()
      const { heapUsed, external } = process.memoryUsage()
      return (heapUsed + external) / 1e6
    }
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const command: PeerCommand & { readonly id: number } = JSON.parse(line)
  console.log(JSON.stringify({ event: 'answer', id: command.id, value: await obey(command) }))
}
process.exit()
