/** The manual's exactly-once loop in a process of its own, as a subject of `copy-delay.ts`. It ends with its standard input. */
import { loadLibrary } from '../measure.js'

export interface CopierSetup {
  readonly brokers: readonly string[]
  readonly library: string
  readonly input: string
  readonly output: string
  readonly transactionalId: string
  readonly acrossPartitions: boolean
}

const { brokers, library, input, output, ...setup }: CopierSetup = JSON.parse(process.argv[2] ?? '')
process.stdin.resume().once('end', () => process.exit())
const { CoordinationClient } = await loadLibrary(library)
const client = new CoordinationClient({ kafka: { brokers: [...brokers] } })
const leadership = await client.acquire(setup.transactionalId)
const options = { groupId: output, from: 'earliest' } as const
const batches = setup.acrossPartitions
  ? leadership.read(input, { ...options, acrossPartitions: true })
  : leadership.read(input, options)
for await (const { messages, offsets } of batches) {
  const results = messages.map(({ key, value, headers }) => ({ key, value: String(value).toUpperCase(), headers }))
  await leadership.send({ topic: output, messages: results }, { offsets })
}
