/** The topics of the library, to which users send nothing. */
import { coordinationError } from '../base/errors.js'
import { fleetTopic } from '../format/fleet/topic.js'
import { notesTopic } from '../format/notes/topic.js'

export function ownTopics(coordinationTopic: string): readonly string[] {
  return [coordinationTopic, fleetTopic(coordinationTopic), notesTopic(coordinationTopic)]
}

/** @throws `CONFIG` if `topic` is one of `own`. */
export function checkNotOwn(topic: string, own: readonly string[]): void {
  if (!own.includes(topic)) return
  const which = topic === own[0] ? 'the' : 'a'
  const message = `topic '${topic}' is ${which} coordination topic; send your records to another topic`
  throw coordinationError('CONFIG', message, { option: 'topic' })
}
