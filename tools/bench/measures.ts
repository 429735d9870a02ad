/** The measures of the benchmark, in the order in which they run. */
import { ageMeasures } from './age.js'
import { burstMeasures } from './burst/measures.js'
import { callMeasures } from './calls/measures.js'
import { compressionMeasures } from './compression.js'
import { backupMeasures } from './durable/backup.js'
import { recoveryMeasures } from './durable/recovery.js'
import { updateMeasures } from './durable/updates.js'
import { entityMeasures } from './fleet/measures.js'
import { httpMeasures } from './http/measures.js'
import { idleMeasures } from './idle/measures.js'
import { latencyMeasures } from './latency.js'
import { leadingMeasures } from './leading.js'
import { loadingMeasure } from './loading.js'
import { longestTurn } from './longest-turn.js'
import type { Measure } from './measure.js'
import { messageMeasures } from './messages/measures.js'
import { observingMeasures } from './observing.js'
import { readBacklog, readHeaders } from './read-backlog.js'
import { rivalMeasures } from './rivals/measures.js'
import { withRivals } from './rivals/rows.js'
import { scaleMeasures } from './scale.js'
import { copyDelay } from './services/copy-delay.js'
import { rolesAtOnce } from './services/roles-at-once.js'
import { shardThroughput } from './shard-throughput.js'
import { writeMeasures } from './writes.js'

export const measures: readonly Measure[] = [
  ...withRivals([...writeMeasures, ...latencyMeasures]),
  ...scaleMeasures,
  ...leadingMeasures,
  ...burstMeasures,
  loadingMeasure,
  ...entityMeasures,
  longestTurn,
  ...updateMeasures,
  ...recoveryMeasures,
  ...backupMeasures,
  ...idleMeasures,
  ...httpMeasures,
  ...messageMeasures,
  ...callMeasures,
  readBacklog,
  readHeaders,
  copyDelay,
  rolesAtOnce,
  shardThroughput,
  ...compressionMeasures,
  ...observingMeasures,
  ...ageMeasures,
  ...rivalMeasures,
]
