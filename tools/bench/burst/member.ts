/** A new process whose client acquires many roles at once. `measures.ts` starts it. */
import { setTimeout as delay } from 'node:timers/promises'
import { kafkaAt } from '../../../test/support/kafkajs.js'
import { type Bench, loadLibrary } from '../measure.js'
import { freshName } from '../place.js'
import { memoryInUse, obey } from '../remote.js'

export interface Burst {
  /** Until the client leads all roles. */
  readonly tookMs: number
  readonly warnings: number
  readonly lostTerms: number
  /** The growth of the heap and the buffers while the client leads all roles. */
  readonly heldMegabytes: number
  /** The same after it has resigned them. */
  readonly keptMegabytes: number
}

export interface BurstCommands {
  burst(roles: number): Promise<Burst>
}

/** With the default lease, each role renews once in this time. */
const heldMs = 10_000
const giveUpMs = 300_000

const { brokers, library, shrink = 1 }: Bench = JSON.parse(process.argv[2] ?? '')
const { CoordinationClient } = await loadLibrary(library)
let warnings = 0
const topic = freshName()
const logger = { debug() {}, info() {}, error() {}, warn: () => void warnings++ }
const client = new CoordinationClient({ kafka: kafkaAt(brokers), topic, logger })
// The first role creates the topic.
await (await client.acquire(topic)).resign()
const bytesBefore = await memoryInUse()
const grownMegabytes = async (): Promise<number> => ((await memoryInUse()) - bytesBefore) / 1e6

async function leadAndResign(roles: number): Promise<Omit<Burst, 'keptMegabytes'>> {
  const [startedAt, signal] = [performance.now(), AbortSignal.timeout(giveUpMs)]
  const led = await Promise.all(
    Array.from({ length: roles }, (_, index) => client.acquire(`${topic}-${index}`, { signal })),
  )
  const tookMs = performance.now() - startedAt
  await delay(heldMs / shrink)
  const lostTerms = led.filter((leadership) => leadership.signal.aborted).length
  const figures = { tookMs, warnings, lostTerms, heldMegabytes: await grownMegabytes() }
  await Promise.all(led.map((leadership) => leadership.resign()))
  return figures
}

await obey<BurstCommands>({
  burst: async (roles) => ({ ...(await leadAndResign(roles)), keptMegabytes: await grownMegabytes() }),
})
