/** Checks an operator's request against the log, and appends it outside a transaction. It needs no membership; `compliance.ts` carries requests out. */
import type { AskOptions } from '../../client/client.js'
import type { ClientInternals } from '../../client/internals.js'
import { appendPlain } from '../../cluster/plain-append.js'
import type { Bound } from '../../cluster/schedule.js'
import type { CoordinationError } from '../../errors.js'
import { coordinationError } from '../../errors.js'
import type { RequestKey } from '../../format/fleet/key.js'
import type { EntityName } from '../../format/fleet/names.js'
import { isShard } from '../../format/fleet/names.js'
import type { RequestRow } from '../../format/fleet/request.js'
import type { MemberId } from '../../format/names.js'
import type { FleetLog } from '../log/fleet-log.js'
import type { FleetView } from '../log/fleet-view.js'
import { sessionOf } from '../log/fleet-view.js'
import type { LogSource } from '../log/log-source.js'
import { isGone, isToDrain } from '../log/requests.js'
import { decommissionedError } from '../member/member.js'
import { rowWriter } from '../member/rows.js'

/** Without a row, the request is taken back. */
type Request = RequestKey & { readonly row?: RequestRow }

export class Operator {
  readonly #client: ClientInternals
  readonly #source: LogSource

  constructor(client: ClientInternals, source: LogSource) {
    this.#client = client
    this.#source = source
  }

  async drain(member: MemberId, isForGood: boolean, options: AskOptions): Promise<void> {
    await this.#request(`drain('${member}')`, options, ({ view }) => {
      if (!isForGood) return [{ kind: 'drain', member, row: { subject: runningSession(view, member) } }]
      return isGone(view, member) ? [] : [{ kind: 'decommission', member, row: {} }]
    })
  }

  async cancelDrain(member: MemberId, options: AskOptions): Promise<void> {
    await this.#request(`cancelDrain('${member}')`, options, ({ view }) => {
      runningSession(view, member)
      return [
        { kind: 'drain', member },
        { kind: 'decommission', member },
      ]
    })
  }

  async setWeight(member: MemberId, weight: number, options: AskOptions): Promise<void> {
    await this.#request(`setWeight('${member}')`, options, ({ view }) => [
      { kind: 'weight', member, row: { subject: runningSession(view, member), weight } },
    ])
  }

  async move(
    entity: EntityName,
    { to, isForced }: Pick<RequestRow, 'to' | 'isForced'>,
    options: AskOptions,
  ): Promise<void> {
    if (isShard(entity) && (to !== undefined || !isForced)) {
      throw refusal(
        'entity',
        `The fair share would take the shard '${entity}' back; change a weight or drain its owner. A shard that hangs can be forced, without a target`,
      )
    }
    await this.#request(`move('${entity}')`, options, (log) => {
      const { view } = log
      const owner = log.ownerOf(entity)
      if (owner === undefined) {
        throw refusal(
          'entity',
          `'${entity}' has no owner in the fleet '${view.fleet}'; it is placed when it is next opened`,
        )
      }
      if (to !== undefined && to === owner.member) return []
      const takers = takersIn(view).filter((member) => member !== owner.member)
      if (to !== undefined && !takers.includes(to)) {
        throw refusal(
          'to',
          `'${to}' takes no entities of the fleet '${view.fleet}'; name a member that has joined and is not draining`,
        )
      }
      if (takers.length === 0 && !isForced) throw refusal('to', `No other member can take '${entity}'; start one first`)
      return [{ kind: 'move', entity, row: { subject: owner.term, to, isForced } }]
    })
  }

  async #request(call: string, options: AskOptions, decide: (log: FleetLog) => readonly Request[]): Promise<void> {
    await this.#client.ask(options, call, async (bound) => {
      const log = await this.#source.find(bound.signal)
      if (log === undefined)
        throw refusal(
          'name',
          `The fleet '${this.#source.fleet}' has never had a member; check the brokers and the topic`,
        )
      await log.readToEnd(bound)
      const requests = decide(log)
      if (requests.length > 0) await this.#append(log, requests, bound)
    })
  }

  async #append({ topic, partition }: FleetLog, requests: readonly Request[], bound: Bound): Promise<void> {
    const { runtime, transactions } = this.#client.services
    const rows = rowWriter(this.#source.fleet, runtime)
    const records = requests.map((request) => rows.request(request, request.row))
    await appendPlain(transactions, 'a request', [{ topic, partition, records }], bound)
  }
}

/** @throws `DECOMMISSIONED`; `CONFIG` for an id that is no member. */
function runningSession(view: FleetView, member: MemberId): bigint {
  const session = sessionOf(view, member)
  if (session !== undefined) return session
  if (isGone(view, member)) throw decommissionedError(view.fleet, member)
  throw refusal(
    'member',
    `The fleet '${view.fleet}' has no member '${member}'; members() and \`mandate fleet show\` list them`,
  )
}

function takersIn(view: FleetView): readonly MemberId[] {
  return [...view.members.newest]
    .filter(([member, { row }]) => row?.isJoined === true && !row.isDraining && !isToDrain(view, member))
    .map(([member]) => member)
}

function refusal(option: string, message: string): CoordinationError {
  return coordinationError('CONFIG', message, { option })
}
