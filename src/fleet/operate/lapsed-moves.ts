/**
 * Warns of a request to move that was not carried out, because its entity or partition got another owner first.
 *
 * Every member watches the requests, and the new owner warns. The former owner cannot, because it may be dead.
 */
import type { EntityName } from '../../format/fleet/names.js'
import type { RequestRow } from '../../format/fleet/request.js'
import { partitionOfRow } from '../log/partitions.js'
import type { Membership } from '../member/membership.js'

export type WarnOfLapse = (entity: EntityName, message: string) => void

/** Returns the function that ends the watch. */
export function watchLapsedMoves({ log, member }: Pick<Membership, 'log' | 'member'>, warn: WarnOfLapse): () => void {
  const seen = new WeakSet<RequestRow>()
  // A handoff deletes the request from the log, whoever gets the entity.
  const open = new Map<EntityName, RequestRow>()

  function takeRequests(): void {
    for (const [entity, { row }] of log.view.requests.move.newest) {
      if (row === undefined || seen.has(row)) continue
      seen.add(row)
      open.set(entity, row)
    }
  }

  function judge(entity: EntityName, { subject, to }: RequestRow): void {
    const owner = log.ownerOf(entity)
    if (owner !== undefined && owner.term === subject) return
    const mayGetOwner = partitionOfRow(entity) !== undefined || log.view.requests.move.newest.has(entity)
    if (owner === undefined && mayGetOwner) return
    open.delete(entity)
    if (owner?.member !== member || to === undefined || to === member) return
    const message = `The request to move '${entity}' to '${to}' was dropped, because '${member}' became its owner first; repeat the move if you still want it`
    warn(entity, message)
  }

  takeRequests()
  return log.listen({
    changed: (keys) => {
      if (keys?.some(({ kind }) => kind === 'move') !== false) takeRequests()
      for (const [entity, request] of open) judge(entity, request)
    },
  })
}
