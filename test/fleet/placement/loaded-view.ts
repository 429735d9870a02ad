/** Views whose members have published a load. */
import type { FleetFold } from '../../../src/fleet/log/fleet-view.js'
import { emptyFleetFold } from '../../../src/fleet/log/fleet-view.js'
import type { MemberRow } from '../../../src/format/fleet/member.js'
import { parseFleetName } from '../../../src/format/fleet/names.js'
import type { MemberId } from '../../../src/format/names.js'
import { parseMemberId } from '../../../src/format/names.js'

export interface Loaded {
  readonly load?: number
  readonly sends?: number
  readonly bytes?: number
  readonly owns?: number
  readonly stranded?: string | undefined
}

export function putMember(view: FleetFold, member: MemberId, session: bigint, facts: Partial<MemberRow>): void {
  const flags = { isGone: false, isJoined: true, isDraining: false, isSaturated: false, protocolLevel: 0, weight: 1 }
  // A literal that begins with a spread gets a hidden class of its own in V8, which slows every reader of the rows.
  view.members.newest.set(member, { offset: session, row: { shardSets: new Map(), ...flags, ...facts } })
}

export function putLoad(view: FleetFold, member: MemberId, session: bigint, loaded: Loaded): void {
  const { load = 0, sends = 0, bytes = 0, owns = 0, stranded } = loaded
  const axes = { event_loop: load, cpu: 0, sends, custom: 0 }
  view.loads.newest.set(member, { offset: session, row: { session, axes, bytes, records: 0, stranded, hottest: [] } })
  view.owned.set(session, owns)
}

export type Members = Readonly<Record<string, Loaded & Partial<MemberRow>>>

/** The members have joined in their order, at the time 0. */
export function viewOf(members: Members): FleetFold {
  const view = emptyFleetFold(parseFleetName('tenants'))
  for (const [index, [member, facts]] of Object.entries(members).entries()) {
    putMember(view, parseMemberId(member), BigInt(index), facts)
    putLoad(view, parseMemberId(member), BigInt(index), facts)
  }
  return view
}
