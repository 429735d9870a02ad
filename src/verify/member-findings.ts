/**
 * Judges the rows of the members of fleets: their addresses, and their ways of owning. Pure: `log-checks.ts` reads the
 * topic.
 */

import { endpointOf } from '../format/fleet/address.js'
import type { FleetKey, UnknownFleetKey } from '../format/fleet/key.js'
import { decodeMemberRow, type MemberRow } from '../format/fleet/member.js'
import { partitionSet } from '../format/fleet/names.js'
import { isTombstone } from '../format/tombstone.js'
import type { Judgement } from './finding.js'

/** Host names as `URL` normalises them. */
const loopback = /^(127(\.\d+){3}|\[::1\]|\[::ffff:7f[\da-f]{2}:[\da-f]+\]|(.+\.)?localhost\.?)$/

type Members = ReadonlyMap<string, MemberRow>

/** The newest rows of members. */
export class MemberRows {
  readonly #fleets = new Map<string, Map<string, MemberRow>>()

  /** All rows of a member are written under one transactional id, so they settle in the order of their offsets. */
  take(key: FleetKey | UnknownFleetKey, value: Uint8Array | null): void {
    if (key.kind !== 'member') return
    const members = this.#fleets.get(key.fleet) ?? new Map<string, MemberRow>()
    this.#fleets.set(key.fleet, members)
    members.delete(key.member)
    if (isTombstone(value)) return
    const row = decodeMemberRow(value)
    if (!row.isGone) members.set(key.member, row)
  }

  findings(topic: string): readonly Judgement[] {
    return [...this.#fleets].flatMap(([fleet, members]) =>
      [...judgeAddresses(members), ...judgeWays(members)].map((finding) => ({
        ...finding,
        found: `in the fleet '${fleet}', ${finding.found}`,
        topic,
      })),
    )
  }
}

function judgeAddresses(members: Members): readonly Judgement[] {
  return flawsOf(members).map((found) => ({
    code: 'member-address',
    severity: 'warning',
    found,
    wanted: 'a unique address for each member, reachable from the other machines',
    remedy: "set the fleet's option `address` from the IP address of the pod or host",
  }))
}

function flawsOf(members: Members): readonly string[] {
  const firstAt = new Map<string, string>()
  const flaws: string[] = []
  for (const [member, { address: text = '' }] of members) {
    if (!URL.canParse(text)) continue
    const { origin, pathname, hostname } = new URL(text)
    const path = pathname.replace(/\/$/, '')
    const address = origin + path
    const key = `${endpointOf(text)}${path}`
    const first = firstAt.get(key)
    if (first === undefined) firstAt.set(key, member)
    else flaws.push(`'${first}' and '${member}' have the same address ${address}`)
    if (loopback.test(hostname)) flaws.push(`'${member}' has the loopback address ${address}`)
  }
  return flaws
}

function judgeWays(members: Members): readonly Judgement[] {
  const takesPartitions = ({ shardSets }: MemberRow): boolean => shardSets.has(partitionSet)
  if (![...members.values()].some(takesPartitions)) return []
  return [...members]
    .filter(([, row]) => row.isJoined && !takesPartitions(row))
    .map(([member]) => ({
      code: 'placement',
      severity: 'warning',
      found: `'${member}' claims single entities, but the others own them by partition`,
      why: 'it starts entities that the owners of their partitions serve too',
      wanted: "placement: 'partition' and durable in every member that joins",
      remedy: 'stop that member, or run it with the same options as the others',
    }))
}
