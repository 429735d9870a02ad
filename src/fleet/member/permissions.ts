/** Checks that this process may evict other members. Otherwise a dead one would keep its entities for ever. */
import { coordinationError } from '../../base/errors.js'
import type { Services } from '../../client/internals.js'
import type { FleetName } from '../../format/fleet/names.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { Survey } from '../../kafka/requests/survey.js'

/**
 * Evicting a member requires WRITE on its transactional id, `FLEET/MEMBER`. This asks the broker about the id `FLEET/`.
 * No member has that id, so only a prefix or wildcard ACL grants it, and such an ACL covers all members. The check
 * passes if no broker answers in time.
 *
 * @throws `UNAUTHORIZED` without WRITE on the transactional ids of all members; the signal's reason.
 */
export async function checkPermissions(services: Services, fleet: FleetName, deadline: Deadline): Promise<void> {
  const asked = await new Survey(services.cluster).mayWriteUnder(`${fleet}/`, deadline)
  // A client with no permission at all on the id gets `forbidden`. One that lacks only WRITE gets the answer false.
  const isRefused = asked.kind === 'forbidden' || (asked.kind === 'answered' && !asked.value)
  if (!isRefused) return
  const resource = `all transactional ids that begin with '${fleet}/'`
  const message = `Write on ${resource}: the broker refused it, and members need it to take over from dead ones; grant WRITE on TransactionalId '${fleet}/' with the pattern type PREFIXED, or with ZooKeeper on '${fleet}'`
  throw coordinationError('UNAUTHORIZED', message, { operation: 'Write', resource })
}
