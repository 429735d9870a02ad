/** Stores the states, sends the deliveries and makes the requests of a row. Its heap has no cap. */
import { Agent, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep, setImmediate as yieldToEventLoop } from 'node:timers/promises'
import { kafkaAt } from '../../../support/kafkajs.js'
import type { Deliveries } from '../rows.js'
import { client, inputTopic, newClient, obey, secret, setup, Thing, watchHealth } from './shared.js'

/** How many requests have ended in each way: `served`, `gave up`, `overloaded`, `reset`, or with another error's text. */
export type Outcomes = Record<string, number>

const { entities, stateBytes, requests } = setup.row
const things = Thing.connect({ client, secret })
/** One client would refuse further calls itself, and the member would never get them. */
const loopsPerClient = 5_000
/** A call's timeout would pass before it is sent, if all loops began in one tick of the event loop. */
const bytesPerTick = 1_000_000
const callers = Array.from({ length: Math.ceil(requests.loops / loopsPerClient) }, (_, index) =>
  index === 0 ? things : Thing.connect({ client: newClient(), secret }),
)
const input = 'x'.repeat(requests.inputBytes)
const body = Buffer.from(input)
const agent = new Agent({ keepAlive: true })
let isStopped = false
let posted = 0
/** The numbers of the requests whose new connections were reset. */
const resets: number[] = []

/** Calls `work` for each number below `count`, in so many loops at once. */
async function inLoops(count: number, loops: number, work: (index: number) => Promise<unknown>): Promise<void> {
  let next = 0
  const loop = async (): Promise<void> => {
    while (next < count) await work(next++)
  }
  await Promise.all(Array.from({ length: loops }, loop))
}

async function fill(): Promise<void> {
  await things.get('tally').fill(0)
  if (stateBytes > 0) await inLoops(entities, 256, (index) => things.get(`e${index}`).fill(stateBytes))
}

async function send({ kind, bodyBytes }: Deliveries): Promise<void> {
  const text = 'x'.repeat(bodyBytes)
  const perSend = bodyBytes === 0 ? entities : 8
  const inSends = (write: (indexes: number[]) => Promise<unknown>): Promise<void> =>
    inLoops(Math.ceil(entities / perSend), 16, (at) =>
      write(Array.from({ length: Math.min(perSend, entities - at * perSend) }, (_, index) => at * perSend + index)),
    )
  const leadership = await client.acquire(`${setup.name}-sender`)
  if (kind === 'feed') {
    const admin = kafkaAt(setup.brokers).admin()
    await admin.createTopics({ topics: [{ topic: inputTopic, numPartitions: 16 }], waitForLeaders: false })
    const record = (index: number) => ({ key: String(index), value: text })
    return await inSends((indexes) => leadership.send({ topic: inputTopic, messages: indexes.map(record) }))
  }
  // The first timer starts the stall, in which the others fall due.
  const optionsOf = (index: number) => (kind === 'timer' ? { afterMs: index === 0 ? 1_000 : 2_000 } : {})
  const message = (index: number) => Thing.message(`e${index}`, optionsOf(index)).deliver({ index, text })
  await inSends((indexes) => leadership.send(indexes.map(message)))
}

function post(url: string, signal: AbortSignal | undefined): Promise<number> {
  return new Promise((resolve, reject) => {
    const number = ++posted
    const sent = request(url, { method: 'POST', headers: { 'request-number': number }, agent, signal }, (response) => {
      const { statusCode } = response
      const failure = (said: string) =>
        Object.assign(new Error(`${statusCode} ${said}`), { overloaded: statusCode === 503 })
      text(response).then((said) => (statusCode === 200 ? resolve(Number(said)) : reject(failure(said))), reject)
    })
    const fail = (error: NodeJS.ErrnoException): void => {
      const isReset = error.code === 'ECONNRESET' && !sent.reusedSocket && signal?.aborted !== true
      if (isReset) resets.push(number)
      reject(Object.assign(error, { isReset }))
    }
    sent.on('error', fail).end(body)
  })
}

async function outcomeOf(loop: number, entity: string, gateway: string, timeoutMs?: number): Promise<string> {
  const thing = (callers[loop % callers.length] ?? things).get(entity)
  const signal = timeoutMs === undefined ? undefined : AbortSignal.timeout(timeoutMs)
  try {
    if (requests.kind === 'read') return await thing.tally(undefined, { signal }).then(() => 'served')
    const length = await (requests.kind === 'call'
      ? thing.call(input, { signal })
      : post(`${gateway}/${entity}`, signal))
    return length === input.length ? 'served' : `a wrong result: ${length}`
  } catch (error) {
    if (Object(error).overloaded === true) return 'overloaded'
    if (Object(error).isReset === true) return 'reset'
    return signal?.aborted ? 'gave up' : String(error).replace(/\be\d+/g, 'ENTITY')
  }
}

async function ask({ gateway = '', loops = 1, tries = 1, timeoutMs = undefined }): Promise<Outcomes> {
  const outcomes: Outcomes = {}
  isStopped = false
  const run = async (loop: number): Promise<void> => {
    for (let tried = 0; tried < tries && (tried === 0 || !isStopped); tried++) {
      const outcome = await outcomeOf(loop, `e${(tried * loops + loop) % entities}`, gateway, timeoutMs)
      outcomes[outcome] = (outcomes[outcome] ?? 0) + 1
      if (outcome !== 'gave up' && tried + 1 < tries) await sleep(timeoutMs)
    }
  }
  const running: Promise<void>[] = []
  const loopsPerTick = Math.ceil(bytesPerTick / input.length)
  for (let loop = 0; loop < loops; loop++) if (running.push(run(loop)) % loopsPerTick === 0) await yieldToEventLoop()
  await Promise.all(running)
  return outcomes
}

/** Stores states of small objects, and then calls a method of each at once. All return after `ms`. */
async function linger(ms: number): Promise<number[]> {
  await inLoops(entities, 16, (index) => things.get(`e${index}`).fillWithObjects(stateBytes))
  const until = Date.now() + ms
  return await Promise.all(Array.from({ length: entities }, (_, index) => things.get(`e${index}`).linger(until)))
}

for (const { fleet } of callers) watchHealth(fleet)
obey({
  fill,
  send,
  ask,
  linger,
  resets: () => resets,
  stop: () => (isStopped = true),
  tally: () => things.get('tally').tally(),
})
