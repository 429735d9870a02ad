/**
 * Alerts a program whose campaign has failed for a while although brokers answer, such as where the transaction coordinator is not available.
 * Without a logger the program would wait in silence.
 */

import { thrownMessage } from '../../base/errors.js'
import type { CampaignHealth } from '../../services/health.js'
import type { Services } from '../../services/services.js'

/** Kafka takes up to 14 s to go on after the crash of a broker, which is no reason for an alert. */
const stalledAfterMs = 20_000

/** `health`, with one alert each time no step has succeeded for 20 s. A cluster that does not answer at all has an alert of its own. */
export function withStallAlert(
  { runtime, diagnostics, failures }: Pick<Services, 'runtime' | 'diagnostics' | 'failures'>,
  role: string,
  health: CampaignHealth,
): CampaignHealth {
  let succeededAt = runtime.monotonicNow()
  let hasAlerted = false
  return {
    ...health,
    failed(error) {
      health.failed(error)
      const stalledForMs = runtime.monotonicNow() - succeededAt
      if (hasAlerted || failures.isClusterSilent || stalledForMs < stalledAfterMs) return
      hasAlerted = true
      const reason = thrownMessage(error)
      const seconds = Math.round(stalledForMs / 1_000)
      diagnostics.alert(
        { role },
        `Role '${role}' could not be led or waited for in ${seconds} s: ${reason}; trying again`,
      )
    },
    succeeded() {
      health.succeeded()
      succeededAt = runtime.monotonicNow()
      hasAlerted = false
    },
  }
}
