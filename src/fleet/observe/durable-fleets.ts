/** Finds the durable fleets by their state topics, which outlast all members. */
import type { ClientInternals } from '../../client/internals.js'
import { stateTopicPrefix } from '../../format/fleet/state.js'
import type { AskOptions } from '../../index.js'
import { Survey } from '../../kafka/requests/survey.js'

/** Names those whose topic this principal may describe. Undefined if no broker has told. @throws as `ask` */
export async function durableFleets(
  { services, ask }: ClientInternals,
  options: AskOptions,
): Promise<readonly string[] | undefined> {
  const prefix = stateTopicPrefix(services.settings.topic)
  const names = await ask(options, 'The list of topics', (deadline) =>
    new Survey(services.cluster).topicNames(deadline),
  )
  if (names.kind !== 'responded') return undefined
  return names.value.filter((name) => name.startsWith(prefix)).map((name) => name.slice(prefix.length))
}
