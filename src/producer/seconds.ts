/**
 * Recognises a timestamp that counts seconds. Kafka takes it for a time in 1970, so the retention of the topic deletes
 * the record within minutes of its commit.
 *
 * A number is refused. A text only gets a warning, because `read` gives text, and a copier must not stop for good at a
 * record of another producer.
 */
import type { FencingToken } from '../format/token.js'
import type { Diagnostics } from '../telemetry/diagnostics.js'

/** The tokens of the terms that have had their warning. */
const warnedTerms = new WeakSet<FencingToken>()

/** As seconds, these are the years 2001 to 2286. As milliseconds, they are January to April of 1970. */
export function isInSeconds(timestamp: number | bigint): boolean {
  return timestamp >= 1e9 && timestamp <= 1e10
}

/** Warns once in the term of `token`. The shards and entities of a member share the member's term. */
export function warnOfSeconds(
  diagnostics: Diagnostics,
  token: FencingToken,
  subject: ({ readonly role: string } | { readonly fleet: string }) & { readonly topic: string },
  timestamp: bigint,
): void {
  if (warnedTerms.has(token)) return
  warnedTerms.add(token)
  diagnostics.alert(
    subject,
    `A message for topic '${subject.topic}' has the timestamp '${timestamp}', which looks like seconds. Kafka takes it for a time in 1970, and may delete the record within minutes; multiply it by 1000, or leave the timestamp out`,
  )
}
