/** A member of `killed-leader.live.test.ts`: while it leads, it copies a topic and reports each commit. */
import { CoordinationClient, isCoordinationError, type Leadership } from '../../../src/index.js'
import { kafkaAt } from '../../support/kafkajs.js'

export interface CopierSetup {
  readonly brokers: readonly string[]
  /** Also its client id. */
  readonly memberId: string
  /** Also the role. */
  readonly groupId: string
  readonly input: string
  readonly output: string
}

const { brokers, memberId, groupId, input, output }: CopierSetup = JSON.parse(process.argv[2] ?? '')
const client = new CoordinationClient({ kafka: kafkaAt(brokers, { clientId: memberId }), memberId, leaseMs: 2_000 })

process.stdin.on('end', () => process.exit()).resume()
async function copy(leadership: Leadership): Promise<void> {
  for await (const { partition, messages, offsets } of leadership.read(input, { groupId })) {
    await leadership.send(
      { topic: output, messages: messages.map((message) => ({ ...message, partition })) },
      { offsets },
    )
    console.log(JSON.stringify({ event: 'copied' }))
  }
}

for (;;) {
  await client.lead(groupId, copy).catch((error: unknown) => {
    // On a slow machine a send can run out of time while the short lease lasts.
    if (!isCoordinationError(error, 'TRANSACTION_ABORTED')) throw error
  })
}
