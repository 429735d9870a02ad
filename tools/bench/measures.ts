/** The measures of the benchmark, in the order in which they run. */
import { ageMeasures } from './age.js'
import { burstMeasures } from './burst/measures.js'
import { callMeasures } from './calls/measures.js'
import { codecMeasures } from './codecs.js'
import { compressionMeasures } from './compression.js'
import { copyMeasures } from './copies.js'
import { recoveryMeasures } from './durable/recovery.js'
import { updateMeasures } from './durable/updates.js'
import { latencyMeasures } from './latency.js'
import { leadingMeasures } from './leading.js'
import { longestIteration } from './longest-iteration.js'
import type { Measure } from './measure.js'
import { messageMeasures } from './messages/measures.js'
import { observingMeasures } from './observing.js'
import { backlogMeasures, readHeaders } from './read-backlog.js'
import { readCommand } from './read-command.js'
import { rivalMeasures } from './rivals/measures.js'
import { withRivals } from './rivals/rows.js'
import { scaleMeasures } from './scale.js'
import { copyDelay } from './services/copy-delay.js'
import { rolesAtOnce } from './services/roles-at-once.js'
import { writeMeasures } from './writes.js'

export const measures: readonly Measure[] = [
  ...withRivals([...writeMeasures, ...latencyMeasures]),
  ...scaleMeasures,
  ...leadingMeasures,
  ...burstMeasures,
  longestIteration,
  ...updateMeasures,
  ...recoveryMeasures,
  ...messageMeasures,
  ...callMeasures,
  ...backlogMeasures,
  readHeaders,
  readCommand,
  ...codecMeasures,
  copyDelay,
  rolesAtOnce,
  ...copyMeasures,
  ...compressionMeasures,
  ...observingMeasures,
  ...ageMeasures,
  ...rivalMeasures,
]
