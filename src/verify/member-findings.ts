/** Judges the addresses that members of fleets have published. Pure: `log-checks.ts` reads the topic. */

import { decodeFleetKey } from '../format/fleet/key.js'
import { decodeMemberRow } from '../format/fleet/member.js'
import { isTombstone } from '../format/tombstone.js'
import type { SettledRecord } from '../topics/read/markers.js'
import type { Judgement } from './finding.js'
import { takeReadableRows } from './readable-rows.js'

/** Host names as `URL` normalises them. */
const loopback = /^(127(\.\d+){3}|\[::1\]|\[::ffff:7f[\da-f]{2}:[\da-f]+\]|(.+\.)?localhost\.?)$/

/** The addresses in the newest rows of members. */
export class MemberAddresses {
  readonly #fleets = new Map<string, Map<string, URL>>()

  /** All rows of a member are written under one transactional id, so they settle in the order of their offsets. */
  take(records: readonly SettledRecord[]): void {
    takeReadableRows(records, (record) => this.#take(record))
  }

  findings(topic: string): readonly Judgement[] {
    return [...this.#fleets].flatMap(([fleet, members]) =>
      flawsOf(members).map((flaw) => ({
        code: 'member-address',
        severity: 'warning',
        found: `in the fleet '${fleet}', ${flaw}`,
        wanted: 'an address of its own for each member, which the other machines reach',
        remedy: "set the fleet's option `address` from the IP address of the pod or host",
        topic,
      })),
    )
  }

  #take({ key: bytes, value }: SettledRecord): void {
    const key = decodeFleetKey(bytes ?? new Uint8Array(0))
    if (key.kind !== 'member') return
    const members = this.#fleets.get(key.fleet) ?? new Map<string, URL>()
    this.#fleets.set(key.fleet, members)
    members.delete(key.member)
    if (isTombstone(value)) return
    const { address, isGone } = decodeMemberRow(value)
    if (!isGone && address !== undefined && URL.canParse(address)) members.set(key.member, new URL(address))
  }
}

function flawsOf(members: ReadonlyMap<string, URL>): readonly string[] {
  const firstAt = new Map<string, string>()
  const flaws: string[] = []
  for (const [member, { origin, pathname, hostname }] of members) {
    const address = origin + pathname.replace(/\/$/, '')
    const first = firstAt.get(address)
    if (first === undefined) firstAt.set(address, member)
    else flaws.push(`'${first}' and '${member}' have the same address ${address}`)
    if (loopback.test(hostname)) flaws.push(`'${member}' has the loopback address ${address}`)
  }
  return flaws
}
