/** The specs of the fleet topic, the notes topic and the state topics. */
import { type CoordinationError, coordinationError } from '../base/errors.js'
import type { FleetName } from '../format/fleet/names.js'
import { stateTopic } from '../format/fleet/state.js'
import { fleetPartitions, fleetTopic } from '../format/fleet/topic.js'
import { notesPartitions, notesTopic } from '../format/notes/topic.js'
import { stateGrowthSettings, type TopicSpec } from '../kafka/requests/topic-creation.js'
import { defaultTopic, type Settings } from '../options/settings.js'
import { stateRunbook } from './state-layout.js'

/** Kafka's limit for names of topics. */
const maxTopicCharacters = 249
/** Members share whole partitions, and 32 spread well over up to ten. */
const defaultStatePartitions = (isByPartition: boolean): number => (isByPartition ? 32 : 16)

/**
 * With `create` a missing topic is made, if the client's `createTopic` allows that.
 *
 * @throws `CONFIG` for a coordination topic whose name is too long to name the fleet topic.
 */
export function fleetTopicSpec(settings: Settings, create: boolean): Required<TopicSpec> {
  return specBeside(settings, { of: 'fleets', topic: fleetTopic(settings.topic), partitions: fleetPartitions, create })
}

/** @throws as `fleetTopicSpec`. */
export function notesTopicSpec(settings: Settings, create: boolean): Required<TopicSpec> {
  return specBeside(settings, { of: 'notes', topic: notesTopic(settings.topic), partitions: notesPartitions, create })
}

/**
 * `partitions` counts only if the topic is made.
 * @throws `CONFIG` for a fleet whose name cannot be part of a topic's.
 */
export function stateTopicSpec(
  settings: Settings,
  fleet: FleetName,
  create: boolean,
  givenPartitions?: number,
  isByPartition = false,
): Required<TopicSpec> {
  const partitions = givenPartitions ?? defaultStatePartitions(isByPartition)
  const spec = specBeside(settings, { of: 'state', topic: stateTopic(settings.topic, fleet), partitions, create })
  const command = [
    `mandate init --durable ${fleet}`,
    ...(isByPartition ? ['--placement partition'] : []),
    ...(partitions === defaultStatePartitions(isByPartition) ? [] : [`--state-partitions ${partitions}`]),
    ...(settings.topic === defaultTopic ? [] : [`--topic ${settings.topic}`]),
  ].join(' ')
  const remedies = { missing: `create it with \`${command}\``, misfit: stateRunbook }
  return { ...spec, partitionsAreFixed: false, needsSettings: true, growth: stateGrowthSettings, remedies }
}

/** For a server that accepts the setting and ignores it, which only its records show. */
export function noBrokerTimeError(topic: string): CoordinationError {
  const message = `Records of topic '${topic}' have no broker timestamp; set message.timestamp.type = LogAppendTime`
  return coordinationError('TOPIC', message, { topic })
}

function specBeside(
  settings: Settings,
  { of, topic, partitions, create }: Pick<TopicSpec, 'topic' | 'partitions' | 'create'> & { readonly of: string },
): Required<TopicSpec> {
  const excess = topic.length - maxTopicCharacters
  if (excess > 0) {
    throw coordinationError(
      'CONFIG',
      `topic '${settings.topic}' is too long for ${of}, whose topic would be '${topic}'; use at most ${settings.topic.length - excess} characters`,
      { option: 'topic' },
    )
  }
  return {
    topic,
    create: create && settings.createTopic,
    partitions,
    partitionsAreFixed: true,
    replicationFactor: settings.replicationFactor,
    sibling: settings.topic,
    isTemporary: false,
    deleteRetentionMs: settings.deleteRetentionMs,
    needsAppendTime: true,
    needsSettings: false,
    growth: undefined,
    remedies: undefined,
  }
}
