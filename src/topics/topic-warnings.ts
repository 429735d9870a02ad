/** Reports what the check of one of the library's topics has found. */
import type { TopicFacts } from '../kafka/requests/topic.js'
import type { Diagnostics } from '../telemetry/diagnostics.js'

/** A topic that was created weaker than wanted can lose data, so those warnings print also without a logger. */
export function warnOfTopic(diagnostics: Diagnostics, topic: string, { warnings, compromises = [] }: TopicFacts): void {
  for (const warning of warnings) {
    diagnostics.warn({ topic }, warning, compromises.includes(warning) ? 'few-replicas' : undefined)
  }
}
