/** Judges what the members of fleets have published about their messages. Pure: `log-checks.ts` reads the topic. */
import { staleReplicaRunbook } from '../base/retention.js'
import type { FleetKey, UnknownFleetKey } from '../format/fleet/key.js'
import { decodeLoadRow } from '../format/fleet/load.js'
import { type MessageReport, stoppedText, stuckAdvice, stuckText } from '../format/fleet/message-report.js'
import { isTombstone } from '../format/tombstone.js'
import type { Judgement } from './finding.js'

interface Reported {
  readonly fleet: string
  readonly member: string
  readonly report: MessageReport
}

/** The newest reports that name a stuck or a stopped message. */
export class MessageReports {
  readonly #reports = new Map<string, Reported>()

  take(key: FleetKey | UnknownFleetKey, value: Uint8Array | null): void {
    if (key.kind !== 'load') return
    const { fleet, member } = key
    this.#reports.delete(`${fleet}/${member}`)
    const report = isTombstone(value) ? undefined : decodeLoadRow(value).messages
    if (report !== undefined && report.stuck + report.stopped > 0)
      this.#reports.set(`${fleet}/${member}`, { fleet, member, report })
  }

  findings(): readonly Judgement[] {
    return [...this.#reports.values()].flatMap((reported) => [...ofStuck(reported), ...ofStopped(reported)])
  }
}

function ofStuck({ fleet, member, report: { stuck, stuckMessages } }: Reported): readonly Judgement[] {
  return stuckMessages.map((message) => ({
    code: 'stuck-message',
    severity: 'warning',
    found: `in the fleet '${fleet}', '${member}' has ${stuck} stuck ${stuck === 1 ? 'entity' : 'entities'}. ${stuckText(message)}`,
    wanted: 'no message that keeps failing',
    remedy: `${stuckAdvice(fleet, message)}; see docs/operations/runbooks.md#a-message-keeps-failing`,
  }))
}

function ofStopped({ fleet, member, report: { stopped } }: Reported): readonly Judgement[] {
  if (stopped === 0) return []
  return [
    {
      code: 'stopped-message',
      severity: 'warning',
      found: `in the fleet '${fleet}', '${member}' has read from a stale replica. ${stoppedText(stopped)}`,
      wanted: 'no deleted message that reappears',
      remedy: `repair the replica; see ${staleReplicaRunbook}`,
    },
  ]
}
