/** Two pods of a wallet example from start to SIGTERM, under keep-alive load. The raw log of debits is the judge. */
import { once } from 'node:events'
import { Agent, request } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { MemoryCluster } from '../../../src/testing/index.js'
import { eventually } from '../../support/eventually.js'
import { freePort } from '../../support/free-ports.js'
import { ownLoopback } from '../../support/own-loopback.js'
import { Program } from '../../support/program.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { startReservedBroker } from '../../support/reserved-broker.js'
import { makeTopics } from '../../support/topics.js'

export interface Pod {
  readonly host: string
  readonly port: number
  readonly program: Program
}

interface Debit {
  readonly id: string
  readonly account: unknown
  readonly amount: number
}

/** `status` is the code of the error if there was no response. */
interface Answer {
  readonly status: number | string
  readonly body: string
}

const callersForEachPod = 8
const invalidRecord = 87

function post({ host, port }: Pod, { id, ...fields }: Debit, agent: Agent | false = false): Promise<Answer> {
  const headers = { 'content-type': 'application/json', 'idempotency-key': id }
  return new Promise((resolve) => {
    const failed = (error: NodeJS.ErrnoException): void => resolve({ status: String(error.code), body: '' })
    request({ host, port, agent, headers, method: 'POST', path: '/debits' }, (response) => {
      text(response).then(
        (body) => resolve({ status: response.statusCode ?? 0, body }),
        () => resolve({ status: 'cut off', body: '' }),
      )
    })
      .on('error', failed)
      .end(JSON.stringify(fields))
  })
}

/** Sends a debit without the end of its head or of its body. The result sends the rest, and reads until the pod closes. */
async function beginDebit({ host, port }: Pod, id: string, upTo: 'head' | 'body'): Promise<() => Promise<string>> {
  const body = JSON.stringify({ account: id, amount: 1 })
  const head = `POST /debits HTTP/1.1\r\nHost: wallet\r\nContent-Type: application/json\r\nIdempotency-Key: ${id}\r\n`
  const whole = `${head}Content-Length: ${body.length}\r\n\r\n${body}`
  const split = upTo === 'head' ? head.length : whole.length - 1
  const socket = connect(port, host)
  await once(socket, 'connect')
  const response = text(socket).catch(String)
  socket.write(whole.slice(0, split))
  return () => {
    socket.write(whole.slice(split))
    return response
  }
}

export async function startPod(
  path: string,
  brokers: readonly string[],
  name: string,
  stopMs: number,
  readyPath = '/ready',
): Promise<Pod> {
  const [host, port] = [ownLoopback(), await freePort()]
  const program = new Program(path, brokers, [], {
    POD_NAME: name,
    POD_IP: host,
    PORT: String(port),
    STOP_MS: String(stopMs),
    NO_COLOR: '1',
  })
  onTestFinished(() => program.end())
  const isReady = eventually(async () => (await fetch(`http://${host}:${port}${readyPath}`)).ok)
  await Promise.race([isReady, program.ended.then(() => Promise.reject(new Error(program.output)))])
  return { host, port, program }
}

/** The first pod takes all partitions. Both must own some, or the stop of one would hand nothing over. */
async function untilShared(brokers: readonly string[]): Promise<void> {
  await using client = new CoordinationClient({ kafka: { brokers: brokers.join() } })
  const fleet = new Fleet({ client, name: 'accounts' })
  await eventually(async () => {
    const { entities } = await fleet.entities()
    const ownedBy = (pod: string): number =>
      entities.filter(({ entity, owner }) => entity.startsWith('/@state/') && owner === pod).length
    expect(entities).not.toEqual([])
    expect([ownedBy('a'), ownedBy('b')]).toEqual([entities.length / 2, entities.length / 2])
  })
}

/** The bound is below the pods' `keepAliveTimeout`, at which an idle connection ends by itself. */
async function expectExit({ program }: Pod, code: number): Promise<void> {
  const late = delay(60_000, 'still running', { ref: false })
  expect(await Promise.race([program.ended, late]), program.output).toBe(code)
}

/** Callers that stay on their connection for as long as their pod responds, and then repeat at `spare`. */
class Load {
  /** The balances that each account's debits were answered with. */
  readonly balances = new Map<string, number[]>()
  readonly acknowledged: string[] = []
  readonly failures = new Set<string>()
  readonly #loops: Promise<void>[]
  moved = 0
  #sent = 0
  #isStopped = false

  constructor(stopping: Pod, spare: Pod) {
    const pods = [stopping, spare].flatMap((pod) => Array.from({ length: callersForEachPod }, () => pod))
    this.#loops = pods.map((pod) => this.#call(pod, spare))
  }

  async #call(first: Pod, spare: Pod): Promise<void> {
    const agent = new Agent({ keepAlive: true })
    for (let pod = first; !this.#isStopped; ) {
      const number = this.#sent++
      // No account gets more debits than it has money.
      const debit = { id: `id-${number}`, account: `account-${Math.floor(number / 800)}-${number % 8}`, amount: 1 }
      let response = await post(pod, debit, agent)
      for (; response.status !== 200 && !this.#isStopped; response = await post(pod, debit, agent)) {
        this.failures.add(`${response.status} at ${pod === spare ? 'the other pod' : 'the stopping pod'}`)
        if (pod === spare || typeof response.status === 'number') continue
        pod = spare
        this.moved += 1
      }
      if (response.status !== 200) break
      this.acknowledged.push(debit.id)
      this.balances.set(debit.account, [...(this.balances.get(debit.account) ?? []), JSON.parse(response.body).balance])
    }
    agent.destroy()
  }

  async untilMore(): Promise<void> {
    const wanted = this.acknowledged.length + 100
    await eventually(() => this.acknowledged.length >= wanted)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#loops)
  }
}

/** A call outlasts the move of its entity, so only a connection to the stopping pod may fail. */
const allowedFailure = /^(?:ECONNREFUSED|ECONNRESET|EPIPE) at the stopping pod/

/** Resolves with what both pods have printed. What `connectTo` opens at a pod must not hold up its stop. */
export async function tryWallet(path: string, connectTo?: (pod: Pod) => Promise<void>): Promise<string> {
  const cluster = new MemoryCluster({ brokers: 3 })
  const broker = await startReservedBroker({ cluster })
  onTestFinished(() => broker.close())
  await makeTopics(broker.bootstrap, [{ topic: 'debits', numPartitions: 3, replicationFactor: 1 }])
  // The stop of a has to end before its timeout, and that of b by it.
  const [a, b] = await Promise.all([
    startPod(path, broker.bootstrap, 'a', 3_600_000),
    startPod(path, broker.bootstrap, 'b', 2_000),
  ])
  await untilShared(broker.bootstrap)

  const first = { id: 'first', account: 'ann', amount: 70 }
  const answered = { status: 200, body: '{"balance":30}' }
  for (const pod of [a, b]) {
    expect(await post(pod, first)).toEqual(answered)
    expect(await post(pod, { ...first, amount: 1 })).toMatchObject({ status: 422 })
    expect(await post(pod, { ...first, id: 'too much' })).toMatchObject({ status: 402 })
    for (const bad of [{ id: '' }, { id: 'x'.repeat(256) }, { amount: -1 }, { account: 7 }, { account: '' }])
      expect(await post(pod, { ...first, ...bad })).toMatchObject({ status: 400 })
  }

  // Kafka refuses the record, which is no fault of the caller's. The same key works once the cause is gone.
  const refusal = cluster.rule(
    {
      when: ({ request: asked }) => asked.api === 'Produce' && asked.topics.some(({ topic }) => topic === 'debits'),
      times: Number.POSITIVE_INFINITY,
    },
    { do: 'answer', errorCode: invalidRecord },
  )
  const refused = { id: 'refused', account: 'ann', amount: 30 }
  expect(await post(a, refused)).toMatchObject({ status: 500 })
  refusal.remove()
  expect(await post(a, refused)).toEqual({ status: 200, body: '{"balance":0}' })

  for (const pod of [a, b]) await connectTo?.(pod)
  const running = await beginDebit(a, 'slow', 'body')
  await beginDebit(b, 'stalled', 'body')
  const arriving = await beginDebit(a, 'late', 'head')
  const silent = connect(a.port, a.host).resume()
  await once(silent, 'connect')
  const load = new Load(a, b)
  onTestFinished(() => load.stop())
  await load.untilMore()
  expect([...load.failures]).toEqual([])

  a.program.signal('SIGTERM')
  await eventually(() => load.moved === callersForEachPod)
  expect(await arriving()).toMatch(/^HTTP\/1.1 200 .*\r\nConnection: close\r\n.*\{"balance":99\}/is)
  const [response] = await Promise.all([running(), expectExit(a, 0)])
  expect(response).toMatch(/^HTTP\/1.1 200 .*\{"balance":99\}/s)

  await load.untilMore()
  await load.stop()
  expect(await post(b, first)).toEqual(answered)

  expect([...load.failures].filter((failure) => !allowedFailure.test(failure))).toEqual([])
  const committed = (await readCommittedLog(broker.bootstrap, 'debits'))
    .filter(({ outcome }) => outcome === 'committed')
    .map(({ value }) => JSON.parse(String(value)).id)
  expect(committed.toSorted()).toEqual([...load.acknowledged, 'first', 'refused', 'late', 'slow'].toSorted())
  for (const balances of load.balances.values())
    expect(balances.toSorted((x, y) => y - x)).toEqual(balances.map((_, index) => 99 - index))

  await broker.close()
  b.program.signal('SIGTERM')
  await expectExit(b, 1)
  expect(b.program.output).toContain('cut off 1 request that was still running')
  return a.program.output + b.program.output
}
