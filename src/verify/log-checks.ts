/**
 * Reads the coordination topic and the fleet topic, and looks up the roles that it finds.
 *
 * It scans the topics itself, because the client's log refuses a topic with wrong settings.
 */
import { isCoordinationError } from '../base/errors.js'
import { decodeFleetKey } from '../format/fleet/key.js'
import type { MetadataTopic, Node } from '../kafka/requests/api-table.js'
import type { Deadline } from '../kafka/requests/deadline.js'
import { type Asked, byLeader, mayRead, type Survey } from '../kafka/requests/survey.js'
import type { Services } from '../services/services.js'
import type { SettledRecord } from '../topics/read/markers.js'
import { type PartitionScan, scanPartition } from '../topics/read/scan.js'
import { type BrokerFacts, settingOf } from './broker-findings.js'
import { type Judgement, notChecked } from './finding.js'
import { LogReading, type RoleLookup } from './log-findings.js'
import { MemberRows } from './member-findings.js'
import { MessageReports } from './message-findings.js'
import { judgeRolePermissions } from './permission-findings.js'
import { StampClashes } from './stamp-findings.js'

/** Roles mostly share their permissions, and to ask for those of one takes a request. */
const maxRolesCheckedForPermissions = 50

interface ScannedLog {
  readonly reading: LogReading
  readonly scans: readonly PartitionScan[]
}

export async function readLog(
  services: Services,
  topic: Asked<MetadataTopic>,
  brokers: readonly Node[],
  deadline: Deadline,
): Promise<ScannedLog> {
  if (topic.kind !== 'responded' || !mayRead(topic.value)) return { reading: new LogReading(1), scans: [] }
  const reading = new LogReading(Math.max(1, topic.value.partitions.length))
  return { reading, scans: await scanTopic(services, topic.value, brokers, reading.take.bind(reading), deadline) }
}

export async function fleetFindings(
  services: Services,
  asked: Asked<MetadataTopic>,
  brokers: readonly Node[],
  roles: ReadonlySet<string>,
  deadline: Deadline,
): Promise<{ readonly findings: readonly Judgement[]; readonly scans: readonly PartitionScan[] }> {
  if (asked.kind !== 'responded' || !mayRead(asked.value)) return { findings: [], scans: [] }
  const { topic } = asked.value
  const members = new MemberRows()
  const clashes = new StampClashes(roles)
  const reports = new MessageReports()
  const take = (_: number, records: readonly SettledRecord[]): void => {
    for (const { key: bytes, value, transactional } of records) {
      if (!transactional) continue
      try {
        const key = decodeFleetKey(bytes ?? new Uint8Array(0))
        // `clashes` decodes no value, so it goes first: it must also see a row whose value is unreadable.
        for (const judge of [clashes, members, reports]) judge.take(key, value)
      } catch (error) {
        if (!isCoordinationError(error, 'FORMAT')) throw error
      }
    }
  }
  const scans = await scanTopic(services, asked.value, brokers, take, deadline)
  // A part of a log names members that have left since.
  const reason = scans.find(({ problem }) => problem !== undefined)?.problem
  if (reason === undefined)
    return { findings: [...members.findings(topic), ...clashes.findings(), ...reports.findings()], scans }
  const what = 'the addresses of members, the names of entities and stuck messages'
  return { findings: [notChecked(what, { kind: 'no-response', reason }, { topic })], scans }
}

async function scanTopic(
  { cluster }: Services,
  { topic, partitions }: MetadataTopic,
  brokers: readonly Node[],
  take: (partition: number, records: readonly SettledRecord[], settledBelow: bigint) => void,
  deadline: Deadline,
): Promise<readonly PartitionScan[]> {
  const scans = await Promise.all(
    [...byLeader(partitions, brokers).values()].map(async (those) => {
      const done: PartitionScan[] = []
      // One after the other, because the roles that this client leads use the same socket.
      for (const partition of those) {
        const place = { topic, partition }
        done.push(await scanPartition(cluster, place, (...read) => take(partition, ...read), deadline))
      }
      return done
    }),
  )
  return scans.flat()
}

export async function roleFacts(
  { runtime, settings }: Services,
  survey: Survey,
  { reading, scans }: ScannedLog,
  facts: readonly BrokerFacts[],
  deadline: Deadline,
): Promise<readonly Judgement[]> {
  const { roles } = reading
  const sentAt = runtime.monotonicNow()
  const described = await survey.transactions(roles, deadline)
  const lookups = new Map<string, RoleLookup>()
  for (const [role, asked] of described) {
    if (asked.kind === 'responded') {
      const { producerId, producerEpoch } = asked.value
      lookups.set(role, { found: true, producerId, producerEpoch, sentAt })
    } else if (asked.kind === 'absent') {
      lookups.set(role, { found: false, producerId: -1n, producerEpoch: -1, sentAt })
    }
  }
  const permissions = await Promise.all(
    roles.slice(0, maxRolesCheckedForPermissions).map(async (role) => {
      const describe: Asked<unknown> = described.get(role) ?? { kind: 'no-response', reason: 'it was not asked' }
      // Where the role may not be described or its coordinator is silent, there is no use in asking for more.
      const mayAsk = describe.kind === 'responded' || describe.kind === 'absent'
      return { role, describe, write: mayAsk ? await survey.mayWriteUnder(role, deadline) : describe }
    }),
  )
  return [
    ...judgeRolePermissions(permissions),
    ...reading.findings(scans, {
      topic: settings.topic,
      now: runtime.wallNow(),
      policy: settings.policy,
      lookups,
      idExpirationMs: settingOf(facts, 'transactional.id.expiration.ms'),
    }),
  ]
}
