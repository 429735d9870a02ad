/** Canaries on the cluster in memory. A stale replica is broker 3, whose Fetch responses are altered for its readers. */
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { exportFleet } from '../../../src/fleet/backup/export.js'
import { Fleet } from '../../../src/fleet/index.js'
import { storedState } from '../../../src/fleet/observe/stored-state.js'
import { acceptStaleReplicas } from '../../../src/fleet/operate/accept-stale.js'
import type { CoordinationClient } from '../../../src/index.js'
import type { ConnectableCluster } from '../../../src/kafka/requests/connection.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { imported } from '../../fleet/backup/backups.js'
import { rounds } from '../../support/form.js'
import { interposed } from '../../support/interposed.js'
import { warningsTo } from '../../support/logger.js'
import {
  clock,
  cluster,
  failure,
  freshCluster,
  newClient,
  until,
  useCluster,
  withDelays,
} from '../../support/memory.js'
import { SimulatedProcess } from '../../support/simulated-process.js'

const setup = { ...withDelays, brokers: 3 }
useCluster(setup)

type Placement = 'partition' | 'here'
const placements: readonly Placement[] = ['partition', 'here']
const name = 'accounts'
const topic = `__coordination_fleet-${name}`
const hourMs = 3_600_000
const refusal = {
  code: 'TOPIC',
  message: expect.stringMatching(/^.*Broker 3 leads .* stale replica.*stale-replicas\.md#/),
}

interface Member {
  readonly client: CoordinationClient
  readonly fleet: Fleet<undefined, { balance: number }, number>
  readonly warnings: string[]
  readonly process: SimulatedProcess
}

function member(placement: Placement, kafka: ConnectableCluster = cluster, cacheBytes?: number): Member {
  const warnings: string[] = []
  const memberId = `member-${Math.floor(clock.random() * 1e9)}`
  const process = new SimulatedProcess(memberId, clock, { seed: clock.random() * 1e9, wallOffsetMs: 0 })
  const client = newClient({ kafka, memberId, partitions: 1, runtime: process, logger: warningsTo(warnings) })
  const receive = (state: { balance: number }, amount: number): void => {
    state.balance += amount
  }
  const durable = {
    initial: () => ({ balance: 0 }),
    partitions: 1,
    cacheBytes,
    ...(placement === 'partition' && { receive }),
  }
  return { client, fleet: new Fleet({ client, name, placement, durable }), warnings, process }
}

async function joined(...options: Parameters<typeof member>): Promise<Member> {
  const made = member(...options)
  await clock.settle(made.fleet.join())
  return made
}

async function adding({ fleet }: Member, account: string, amount: number): Promise<number> {
  await using handle = await fleet.open(account)
  return await handle.update((state) => (state.balance += amount))
}

const add = (...given: Parameters<typeof adding>): Promise<number> => clock.settle(adding(...given))
const canaries = () => cluster.committed(topic).filter(({ key, value }) => value && String(key).startsWith('/canary/'))

const offsetOf = (account: string) => cluster.committed(topic).find(({ key }) => String(key) === account)?.offset

async function listed(client: CoordinationClient): Promise<readonly string[]> {
  const names: string[] = []
  for await (const one of new Fleet({ client, name }).stored()) names.push(one.name)
  return names.sort()
}

async function exported(client: CoordinationClient, isLive = false) {
  const texts: string[] = []
  const write = async (text: string): Promise<void> => void texts.push(text)
  const result = await clock.settle(exportFleet(internalsOf(client), name, { isLive, timeoutMs: 10_000, write }))
  return { ...result, text: texts.join('') }
}

/** Removes all tombstones at once, as if the retention had passed. */
function expireTombstones(): void {
  const wallNow = clock.wallNow.bind(clock)
  cluster.clean(topic, 0)
  clock.wallNow = () => wallNow() + 2 * hourMs
  cluster.clean(topic, 0)
  clock.wallNow = wallNow
}

interface Batch {
  readonly baseOffset: bigint
  readonly lastOffset: bigint
}

/** `alter` gives the batches of each successful read of the state topic, at either isolation level. */
function withBatches(
  kafka: ConnectableCluster,
  alter: (batches: readonly Batch[], read: { api: string; offset: bigint; broker: number }) => readonly Batch[],
): ConnectableCluster {
  return interposed(kafka, async ({ node, request }, pass) => {
    const response = await pass()
    const { api } = request
    // A committed read nests its topics.
    const [asked, given] = [request, response].map((one) => (api === 'Fetch' ? one : Object(one).topics?.[0]))
    const found = given?.partitions?.[0]
    if (!api.startsWith('Fetch') || asked?.topic !== topic || node === 'seed' || found?.errorCode !== 0) return response
    const batches = alter(found.batches, { api, offset: asked.partitions[0].offset, broker: node.id })
    const altered = { ...given, partitions: [{ ...found, batches }] }
    return api === 'Fetch' ? altered : { ...response, topics: [altered] }
  })
}

/** Copies the log as it is now. In the result, broker 3 has this copy in place of the start of the log. */
async function keptOnBroker3(): Promise<ConnectableCluster> {
  const copies = new Map<string, readonly Batch[]>()
  const copying = withBatches(cluster, (batches, { api, offset }) => {
    if (offset === 0n) copies.set(api, batches)
    return batches
  })
  await clock.settle(listed(newClient({ kafka: copying })))
  expect([...copies.keys()]).toEqual(['Fetch', 'FetchCommitted'])
  return withBatches(cluster, (batches, { api, offset, broker }) => {
    const kept = copies.get(api)?.filter(({ lastOffset }) => lastOffset >= offset) ?? []
    return broker === 3 && kept.length > 0 ? kept : batches
  })
}

/** The account `gone` is erased, and broker 3, which leads, has missed that. Its eraser ends at once. */
async function eraseDuringAbsence(placement: Placement, onLeaving?: () => void): Promise<ConnectableCluster> {
  const first = await joined(placement)
  await add(first, 'gone', 7)
  await add(first, 'kept', 1)
  await until(() => canaries().length > 0)
  const kafka = await keptOnBroker3()
  onLeaving?.()
  await clock.settle(first.fleet.forget('gone').then(() => first.client.close()))
  await clock.advance(100)
  expireTombstones()
  cluster.moveLeader(topic, 0, 3)
  return kafka
}

describe.each(placements)('with placement %s', (placement) => {
  test.each([undefined, 0])(
    'a member refuses a stale replica until a sound one leads (cache %s)',
    async (cacheBytes) => {
      const late = await joined(placement, await eraseDuringAbsence(placement), cacheBytes)
      expect(await failure(adding(late, 'gone', 0))).toMatchObject(refusal)
      const end = cluster.position(topic, 0).endOffset
      await clock.advance(30_000)
      expect(await failure(adding(late, 'kept', 1))).toMatchObject(refusal)
      expect(late.fleet.health()).toMatchObject({ hasJoined: true, isHealthy: false, problem: refusal.message })
      expect(late.warnings.filter((text) => text.startsWith('Broker 3'))).toHaveLength(1)
      expect(cluster.position(topic, 0).endOffset).toBe(end)

      cluster.moveLeader(topic, 0, 1)
      await clock.advance(10_000)
      expect([await add(late, 'gone', 0), await add(late, 'kept', 1)]).toEqual([0, 2])
      expect(late.fleet.health().problem).toBeUndefined()
    },
  )

  test('listings and exports refuse it, and all go on when an operator has accepted it', async () => {
    const kafka = await eraseDuringAbsence(placement)
    const late = await joined(placement, kafka)
    const client = newClient({ kafka })
    const accept = () => clock.settle(acceptStaleReplicas(internalsOf(client), name, 10_000))
    expect(await failure(adding(late, 'gone', 0))).toMatchObject(refusal)
    expect(await failure(listed(client))).toMatchObject(refusal)
    expect(await failure(storedState(client, name, 'gone'))).toMatchObject(refusal)
    expect(await failure(new Fleet({ client, name }).messages('kept'))).toMatchObject(refusal)
    for (const isLive of [false, true]) await expect(exported(client, isLive)).rejects.toMatchObject(refusal)

    expect([await accept(), await accept()]).toEqual([[0], []])
    await clock.advance(10_000)
    expect(await add(late, 'gone', 0)).toBe(7)
    expect(await clock.settle(listed(client))).toEqual(['gone', 'kept'])
    expect(await exported(client)).toMatchObject({ skipped: 0 })
    expect(late.fleet.health().problem).toBeUndefined()
  })

  test('a busy partition gets a canary about every 10 s, and an idle one none', async () => {
    const members = [await joined(placement), ...(placement === 'here' ? [await joined(placement)] : [])]
    for (let second = 0; second < 60; second++) {
      for (const [index, one] of members.entries()) await add(one, `account-${index}`, 1)
      await clock.advance(1_000)
    }
    await clock.advance(20_000)
    expect(canaries().length).toSatisfy((count: number) => count >= 7 && count <= 11)
    const end = cluster.position(topic, 0).endOffset
    await clock.advance(60_000)
    await clock.settle(Promise.all(members.map(({ client }) => client.close())))
    await add(await joined(placement), 'account-0', 0)
    await clock.advance(60_000)
    expect(cluster.position(topic, 0).endOffset).toBe(end)
  })
})

test('a message waits while the replica is stale, and then runs once', async () => {
  const late = await joined('partition', await eraseDuringAbsence('partition'))
  const sender = await clock.settle(newClient().acquire('sender'))
  await clock.settle(sender.send(late.fleet.message('gone', 5)))
  await clock.advance(30_000)
  cluster.moveLeader(topic, 0, 1)
  await clock.advance(10_000)
  expect(await add(late, 'gone', 0)).toBe(5)
})

/** Each read of the state topic gives one batch. `between` gets its last offset, before the reader does. */
function batchByBatch(kafka: ConnectableCluster, between: (offset: bigint | undefined) => void): ConnectableCluster {
  return withBatches(kafka, (batches) => {
    between(batches[0]?.lastOffset)
    return batches.slice(0, 1)
  })
}

const readers: Record<string, (kafka: ConnectableCluster) => Promise<unknown>> = {
  member: async (kafka) => (await add(await joined('here', kafka), 'gone', 0)) === 0,
  listing: async (kafka) => String(await clock.settle(listed(newClient({ kafka })))) === 'kept',
  state: async (kafka) => (await clock.settle(storedState(newClient({ kafka }), name, 'gone'))).message === undefined,
  export: async (kafka) => !(await exported(newClient({ kafka }))).text.includes('gone'),
}

describe.each(Object.entries(readers))('if the leader changes during the first read of a %s', (_, lacksAccount) => {
  test('nothing is kept that the stale replica gave before its canary', async () => {
    let goneAt = 0n
    const stale = await eraseDuringAbsence('here', () => {
      goneAt = offsetOf('gone') ?? 0n
      expect(canaries()[0]?.offset).toBeGreaterThan(goneAt + 1n)
    })
    let hasMoved = false
    const moving = withBatches(stale, (batches, { broker }) => {
      const isPastAccount = broker === 3 && (batches[0]?.lastOffset ?? -1n) > goneAt
      if (isPastAccount && !hasMoved) cluster.moveLeader(topic, 0, 1)
      hasMoved ||= isPastAccount
      return batches.slice(0, 1)
    })
    expect([await lacksAccount(moving), hasMoved]).toEqual([true, true])
  })

  test.each([5, Number.POSITIVE_INFINITY])('a sound read ends after %s changes', async (changes) => {
    await eraseDuringAbsence('here')
    let moves = 0
    const kafka = batchByBatch(cluster, (offset) => {
      if (offset === offsetOf('kept') && moves < changes) cluster.moveLeader(topic, 0, 1 + (moves++ % 2))
    })
    expect(await lacksAccount(kafka)).toBe(true)
    expect(moves).toBeGreaterThanOrEqual(5)
  })
})

test('a broker that has left between an import and the first member is refused', async () => {
  const first = await joined('here')
  await add(first, 'gone', 7)
  await clock.settle(first.client.close())
  const { text } = await exported(newClient())
  cluster.deleteTopic(topic)
  await imported(text, { fleet: name }, newClient({ partitions: 1 }))
  const kafka = await keptOnBroker3()
  const second = await joined('here')
  await clock.settle(second.fleet.forget('gone'))
  await clock.advance(11_000)
  expireTombstones()
  cluster.moveLeader(topic, 0, 3)
  expect(await failure(adding(await joined('here', kafka), 'gone', 0))).toMatchObject(refusal)
})

describe('no sound replica is accused', () => {
  test.each(Object.entries(readers))(
    'if compaction removes a tombstone ahead of a slow %s',
    async (_, lacksAccount) => {
      const first = await joined('here')
      await add(first, 'gone', 7)
      await until(() => canaries().length > 0)
      await add(first, 'kept', 1)
      await clock.settle(first.fleet.forget('gone'))
      await clock.advance(11_000)
      await clock.settle(first.client.close())
      const [oldest] = canaries()
      const kafka = batchByBatch(cluster, (offset) => (offset === oldest?.offset ? expireTombstones() : undefined))
      expect(await lacksAccount(kafka)).toBe(true)
      expect(cluster.committed(topic).map(({ key }) => String(key))).not.toContain(String(oldest?.key))
    },
  )

  test('if the cleaner of a sound replica is behind, and it begins to lead right after the read', async () => {
    const first = await joined('here')
    await add(first, 'kept', 1)
    await until(() => canaries().length > 0)
    await add(first, 'kept', 1)
    await clock.advance(11_000)
    await clock.settle(first.client.close())
    const [[oldest], uncompacted] = [canaries(), await keptOnBroker3()]
    cluster.moveLeader(topic, 0, 1)
    const last = cluster.position(topic, 0).endOffset - 1n
    let moves = 0
    // The read finds the canary on broker 1 and misses its tombstone there. The proof then meets both on broker 3.
    const kafka = batchByBatch(uncompacted, (offset) => {
      if (offset === oldest?.offset) expireTombstones()
      if (offset === last && moves === 0) cluster.moveLeader(topic, 0, 3 + moves++)
    })
    expect([await add(await joined('here', kafka), 'kept', 0), moves]).toEqual([2, 1])
  })

  test('if a canary is refused by a broker that no longer leads, it is not sent to the next leader', async () => {
    const first = await joined('here')
    const rule = cluster.rule({ when: isCanary, times: Number.POSITIVE_INFINITY }, { do: 'answer', errorCode: 6 })
    await add(first, 'kept', 1)
    await clock.advance(7_000)
    expect(rule.treated).toHaveLength(1)
    rule.remove()
    await until(() => canaries().length === 1, 10_000)
  })

  test('by the canaries of a topic that was copied, or deleted and created again', async () => {
    const first = await joined('here')
    for (const _ of [1, 2, 3]) await add(first, 'kept', 1).then(() => clock.advance(11_000))
    await clock.settle(first.client.close())
    const copied = canaries().map(({ key, value }) => ({ key, value, headers: [], timestamp: 0n }))
    cluster.deleteTopic(topic)
    await clock.settle(newClient().prepareTopic({ durable: [name], statePartitions: 1 }))
    cluster.append(topic, 0, { records: [...copied, ...Array(50).fill(copied.at(-1))] })
    expect(await add(await joined('here'), 'kept', 1)).toBe(1)
    await clock.advance(11_000)
    expect(await clock.settle(listed(newClient()))).toEqual(['kept'])
  })

  const steps = [
    'write',
    'write',
    'erase',
    'wait',
    'wait',
    'clean',
    'expire',
    'late canary',
    'lost response',
    'unknown commit',
    'crash',
    'freeze',
    'move',
    'lossy move',
    'read',
  ] as const

  test(
    'whatever members, brokers and the cleaner do',
    async () => {
      const seen = { canaries: 0, late: 0, reads: 0 }
      const story = fc.array(fc.tuple(fc.constantFrom(...steps), fc.nat(5)), { minLength: 25, maxLength: 40 })
      const property = fc.asyncProperty(
        fc.nat(),
        fc.constantFrom(...placements),
        story,
        async (seed, placement, all) => {
          freshCluster({ ...setup, seed })
          const reports: string[] = []
          const report = (error: unknown): void => void reports.push(String(error))
          const keys = new Set<string>()
          const countCanaries = (): void => {
            for (const { key } of canaries()) keys.add(String(key))
          }
          const slow = (): ConnectableCluster =>
            batchByBatch(cluster, () => (clock.random() < 0.03 ? expireTombstones() : undefined))
          const started = [await joined(placement), await joined(placement)]
          const running = [...started]
          for (const [step, number] of all) {
            const [account, at] = [`account-${number}`, number % 2]
            const one = running[at] as Member
            if (step === 'write')
              for (const each of running) void adding(each, `${account}-${running.indexOf(each)}`, 1).catch(report)
            else if (step === 'erase') void one.fleet.forget(`${account}-${at}`).catch(report)
            else if (step === 'wait') await clock.advance(10_000)
            else if (step === 'clean')
              cluster.clean(topic, 0, cluster.position(topic, 0).endOffset / BigInt(number + 1))
            else if (step === 'expire') expireTombstones()
            else if (step === 'late canary')
              void cluster.rule(
                { when: (one) => isCanary(one) && ++seen.late > 0 },
                { do: 'delay', ms: 5_000 * number },
              )
            else if (step === 'lost response') cluster.rule({ when: isCanary }, { do: 'cutAnswer' })
            else if (step === 'unknown commit') cluster.rule({ api: 'EndTxn' }, { do: 'cutAnswer' })
            else if (step === 'move') cluster.moveLeader(topic, 0, 1 + (number % 3))
            else if (step === 'lossy move') cluster.moveLeader(topic, 0, 1 + (number % 3), { losesUnreplicated: true })
            else if (step === 'read') void listed(newClient({ kafka: slow() })).then(() => seen.reads++, report)
            else if (step === 'freeze' && one.process.isRunning) {
              one.process.stop()
              clock.setTimer(8_000 * number, () => one.process.continue())
            } else if (step === 'crash') {
              one.process.kill()
              const next = member(placement, slow())
              running[at] = next
              started.push(next)
              void next.fleet.join().catch(report)
            }
            await clock.advance(number * 200)
            countCanaries()
          }
          await clock.advance(15_000)
          await clock.settle(listed(newClient()))
          const problems = running.map(({ fleet }) => String(fleet.health().problem))
          const said = [...reports, ...problems, ...started.flatMap(({ warnings }) => warnings)]
          expect(said.filter((text) => text.includes('stale replica'))).toEqual([])
          seen.canaries += keys.size
        },
      )
      const numRuns = rounds(10, 400)
      await fc.assert(property, { numRuns })
      expect(seen.canaries).toBeGreaterThan(2 * numRuns)
      expect(Math.min(seen.late, seen.reads)).toBeGreaterThan(numRuns / 3)
    },
    rounds(60_000, 600_000),
  )
})

function isCanary({ request }: ArrivedRequest): boolean {
  if (request.api !== 'Produce') return false
  const records = request.topics.flatMap(({ partitions }) => partitions).flatMap(({ batch }) => batch.records)
  return records.some(({ key }) => Buffer.from(key ?? []).includes('/canary/'))
}
