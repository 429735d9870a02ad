/** Which writes of a term are checked for a lost marker, and how a find is reported. */

import { stateTopicPrefix } from '../../format/fleet/state.js'
import { fleetTopic } from '../../format/fleet/topic.js'
import { notesTopic } from '../../format/notes/topic.js'
import { LostMarkers } from '../../kafka/requests/lost-markers.js'
import type { ClientServices } from '../../services/services.js'
import type { WonTerm } from './won-term.js'

/**
 * Covers notes, positions and the state of entities. A lease needs no check, because it replaces an older one that its
 * commit takes along. The rows of a fleet are read back before their commit, and are checked there.
 */
export function lostMarkersOf({ cluster, settings, memory, diagnostics }: ClientServices, won: WonTerm): LostMarkers {
  const { role, epoch } = won
  const [notes, fleet, state] = [
    notesTopic(settings.topic),
    fleetTopic(settings.topic),
    stateTopicPrefix(settings.topic),
  ]
  const lastCommits = memory.lastCommits.get(role) ?? new Map()
  memory.lastCommits.set(role, lastCommits)
  return new LostMarkers({
    cluster,
    pair: epoch.pair,
    lastCommits,
    covers: (topic, isGuarded) => topic === notes || (isGuarded && topic === fleet) || topic.startsWith(state),
    found: ({ topic, partition }, offset) =>
      diagnostics.warn(
        { role, topic, partition, offset: String(offset), transactionalId: role },
        `Aborting the transaction of '${role}' at offset ${offset} of ${topic}-${partition}, because Kafka has left it without a marker. Its records may have been acknowledged; the runbook is in docs/operations/runbooks.md#hanging-transactions`,
      ),
  })
}
