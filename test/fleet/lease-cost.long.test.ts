/**
 * What a short lease costs: CPU time and log growth of idle members, and the time of a start on an old log. It reads the files
 * of its own broker, and the broker's CPU time from Linux's /proc.
 */
import { appendFileSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { type KafkaCluster, type KafkaNode, startCluster } from '../../tools/brokers/cluster.js'
import { Child } from '../support/child.js'
import { rounds, tell } from '../support/form.js'
import { describeWithBrokers, freshName } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import type { IdleCommand, IdleSetup } from './programs/idle-members.js'

const restMs = rounds(10_000, 60_000)
const hourMs = 3_600_000
const dayMs = 24 * hourMs
const brokerResource = 4

describeWithBrokers('the cost of a lease', () => {
  let cluster: KafkaCluster
  let broker: KafkaNode
  let dataFolder = ''
  const children: Child[] = []

  beforeAll(async () => {
    // The cleaner would change the logs while they are measured.
    cluster = await startCluster({ nodes: 1, transactionVersion: 2, overrides: { 'log.cleaner.enable': 'false' } })
    broker = cluster.nodes[0] as KafkaNode
    const admin = kafkaAt(cluster.bootstrap).admin()
    await admin.connect()
    const asked = { type: brokerResource, name: String(broker.id), configNames: ['log.dirs'] }
    const { resources } = await admin.describeConfigs({ resources: [asked], includeSynonyms: false })
    dataFolder = resources[0]?.configEntries[0]?.configValue ?? ''
    await admin.disconnect()
  }, 300_000)
  afterEach(killChildren)
  afterAll(() => cluster.stop(), 60_000)

  async function killChildren(): Promise<void> {
    await Promise.all(children.splice(0).map((child) => child.kill()))
  }

  function setupOf(leaseMs: number): IdleSetup {
    return { brokers: cluster.bootstrap, topic: freshName('cost'), fleet: freshName('fleet'), leaseMs }
  }

  function start(setup: IdleSetup): Child {
    const child = Child.start('test/fleet/programs/idle-members.js', { arguments: [JSON.stringify(setup)] })
    children.push(child)
    return child
  }

  /** Processes of at most 25 members. */
  async function startMembers(setup: IdleSetup, count: number): Promise<readonly Child[]> {
    const processes = Array.from({ length: Math.ceil(count / 25) }, () => start(setup))
    for (let from = 0; from < count; from += 5) {
      const members = Array.from({ length: Math.min(5, count - from) }, (_, index) => `m${from + index}`)
      await ask(processes[Math.floor(from / 25)] as Child, { do: 'join', members })
    }
    return processes
  }

  function segmentsOf(topic: string): readonly string[] {
    const folders = readdirSync(dataFolder).filter((name) => new RegExp(`^${topic}-\\d+$`).test(name))
    return folders.flatMap((folder) =>
      readdirSync(join(dataFolder, folder))
        .filter((name) => name.endsWith('.log'))
        .map((name) => join(dataFolder, folder, name)),
    )
  }

  function countersOf(topic: string): readonly number[] {
    const bytesOf = (name: string): number => sum(segmentsOf(name).map((file) => statSync(file).size))
    const markers = segmentsOf(topic).flatMap(batchesIn).filter(isMarker).length
    const ticks = readFileSync(`/proc/${broker.pid}/stat`, 'utf8').split(') ')[1]?.split(' ').slice(11, 13) ?? []
    return [performance.now(), markers, bytesOf(topic), bytesOf('__transaction_state'), 10 * sum(ticks.map(Number))]
  }

  test.each([
    // Within the retention of a day the cleaner passes about once an hour, within that of an hour at each roll of a segment.
    { retention: 'a day', markersMs: dayMs, renewalsMs: hourMs },
    { retention: 'an hour', markersMs: hourMs + 1_200_000, renewalsMs: 600_000 },
  ])(
    'a start after a day of 10 members, with markers kept for $retention',
    async (age) => {
      const setup = setupOf(2_000)
      await startMembers(setup, 10)
      await delay(2_000)
      await broker.kill()
      await killChildren()
      const renewalsIn = (ms: number): number => Math.round(ms / (setup.leaseMs / 3))
      const members = segmentsOf(setup.topic).map((file) =>
        lengthen(file, renewalsIn(age.markersMs), renewalsIn(age.renewalsMs)),
      )
      expect(sum(members)).toBe(10)
      await broker.start()
      await startMembers(setup, 10)
      const [, markers, bytes = 0] = countersOf(setup.topic)
      tell(`markers for ${age.retention}: ${markers} markers, ${(bytes / 1e6).toFixed(0)} MB`)
      for (let run = 0; run < 3; run++) {
        const [member, standby] = [start(setup), start(setup)]
        await Promise.all([member, standby].map((child) => ask(child, { do: 'rest', ms: 0 })))
        const described = await ask(standby, { do: 'describe', role: `${setup.fleet}/m${run}` })
        expect(described.holder).toBe(`m${run}`)
        const joined = await ask(member, { do: 'join', members: [`new${run}`] })
        const afterwards = await ask(member, { do: 'rest', ms: 3_000 })
        const told = ({ tookMs, cpuMs }: Answer): string => `${tookMs.toFixed(0)} ms (CPU ${cpuMs.toFixed(0)})`
        tell(
          `a standby knew the leader in ${told(described)}; a member joined in ${told(joined)}; next ${told(afterwards)}`,
        )
        await Promise.all([member.kill(), standby.kill()])
      }
    },
    600_000,
  )

  const fleets = [1, 10, 100].flatMap((count) => [30_000, 2_000].map((leaseMs) => ({ count, leaseMs })))
  test.each(fleets)(
    '$count idle members with a lease of $leaseMs ms',
    async ({ count, leaseMs }) => {
      const setup = setupOf(leaseMs)
      const processes = await startMembers(setup, count)
      await delay(2_000)
      const before = countersOf(setup.topic)
      const rests = await Promise.all(processes.map((child) => ask(child, { do: 'rest', ms: restMs })))
      const [ms = 0, renewals = 0, logBytes = 0, stateBytes = 0, brokerMs = 0] = countersOf(setup.topic).map(
        (value, index) => value - (before[index] ?? 0),
      )
      expect(renewals).toBeGreaterThan(0)
      const inSecond = (value: number): string => ((value * 1_000) / ms).toFixed(1)
      const inDay = (bytes: number): string => ((bytes * dayMs) / ms / 1e6).toFixed(1)
      tell(
        `${count} members, ${leaseMs} ms: ${inSecond(renewals)} renewals/s; CPU in ms/s: a member ${inSecond(sum(rests.map(({ cpuMs }) => cpuMs)) / count)}, the broker ${inSecond(brokerMs)}; MB a day: coordination ${inDay(logBytes)}, transaction state ${inDay(stateBytes)}`,
      )
    },
    600_000,
  )
})

interface Answer {
  readonly tookMs: number
  readonly cpuMs: number
  readonly holder: unknown
}

async function ask(child: Child, command: IdleCommand): Promise<Answer> {
  const { tookMs, cpuMs, holder } = await child.ask(command)
  return { tookMs: Number(tookMs), cpuMs: Number(cpuMs), holder }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

function batchesIn(segment: string): readonly Buffer[] {
  const bytes = readFileSync(segment)
  const batches: Buffer[] = []
  for (let at = 0; at + 12 <= bytes.length; ) {
    const end = at + 12 + bytes.readInt32BE(at + 8)
    if (end <= bytes.length) batches.push(bytes.subarray(at, end))
    at = end
  }
  return batches
}

function isMarker(batch: Buffer): boolean {
  return (batch.readInt16BE(21) & 0x20) !== 0
}

/**
 * Appends what the cleaner leaves of each member's renewals: bare markers, and then renewals with their markers. All are copies of the
 * member's last batches at new offsets, which the checksum does not cover. Returns the number of members.
 */
function lengthen(segment: string, markers: number, renewals: number): number {
  const batches = batchesIn(segment)
  const lastOfMembers = (wanted: readonly Buffer[]): readonly Buffer[] => [
    ...new Map(wanted.map((batch) => [batch.readBigInt64BE(43), batch])).values(),
  ]
  const lastMarkers = lastOfMembers(batches.filter(isMarker))
  const lastRenewals = lastOfMembers(batches.filter((batch) => !isMarker(batch) && batch.readBigInt64BE(43) >= 0n))
  const repeated = (round: readonly Buffer[], times: number): Buffer =>
    Buffer.alloc(times * sum(round.map(({ length }) => length)), Buffer.concat(round))
  const last = batches.at(-1)
  if (last === undefined || lastMarkers.length === 0) return 0
  const added = Buffer.concat([repeated(lastMarkers, markers), repeated([...lastRenewals, ...lastMarkers], renewals)])
  let offset = last.readBigInt64BE(0) + BigInt(last.readInt32BE(23) + 1)
  for (let at = 0; at < added.length; at += 12 + added.readInt32BE(at + 8)) {
    added.writeBigInt64BE(offset, at)
    offset += BigInt(added.readInt32BE(at + 23) + 1)
  }
  appendFileSync(segment, added)
  return lastMarkers.length
}
