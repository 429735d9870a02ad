/** `mandate watch`: prints the state of roles, and then each change, until a signal ends it. */
import { openOutput, streamUntilUnread } from '../output/results.js'
import { changeLine } from '../output/status-text.js'
import { type OutputFlags, withSession } from '../session.js'

/** Ends with 0 when nobody reads its output any more, as under `head`. */
export async function watch(roles: readonly string[], flags: OutputFlags): Promise<number> {
  const output = openOutput(flags.output, 'ndjson')
  return await withSession(flags, { client: { createTopic: false }, roles }, ({ client }) =>
    streamUntilUnread(
      (signal) => client.watch(roles.length === 0 ? undefined : roles, { signal }),
      (status) => output.stream(status, changeLine(status)),
    ),
  )
}
