/** `mandate init`: makes the coordination topic and that of fleets, and lengthens new ones until their terms are above those of old ones. */
import { exitCodes, usageError } from '../exit-codes.js'
import { showProgress } from '../output/progress.js'
import { openOutput } from '../output/results.js'
import { type ClusterFlags, withSession } from '../session.js'

export interface InitFlags extends ClusterFlags {
  readonly output?: string
  readonly minOffset?: string
  readonly partitions?: number
  readonly replicationFactor?: number
  readonly fleet?: boolean
  readonly notes?: boolean
  readonly durable?: readonly string[]
  readonly statePartitions?: number
  readonly placement?: 'partition'
  readonly timeoutMs: number
}

/** Printed after each `init`. */
const runbook = `When a coordination topic was deleted and made again, or the service moves to another cluster:

 1. Stop every member, and keep it from restarting: a member that starts makes the topics, with low terms.
 2. Find a number that no term has passed: the greatest value of your term columns and devices, or, while the old topics are
    still there, the greatest offset that kafka-get-offsets.sh shows for the coordination topic and the fleet topic.
 3. mandate init --min-offset THAT_TERM --fleet
    Every term that begins later is greater, so fences that compare terms go on working.
    Leave out --fleet only if you use no fleets, shards or lease store. Repeat your --topic, if you have one.
 4. mandate doctor, then start the members.

If nothing compares terms, not even a StaleTermGuard, steps 2 and 3 may be left out. If more than 10 million records a
partition would be needed, lead under new role names instead: their terms begin anew, and so must the fences.`

export async function init(flags: InitFlags): Promise<number> {
  const output = openOutput(flags.output, 'json')
  const aboveTerm = minOffsetOf(flags.minOffset)
  const { partitions, replicationFactor, durable, statePartitions, placement } = flags
  if (statePartitions !== undefined && durable === undefined)
    throw usageError('--state-partitions needs --durable FLEET')
  if (placement !== undefined && durable === undefined) throw usageError('--placement needs --durable FLEET')
  const topicOptions = {
    ...(partitions === undefined ? {} : { partitions }),
    ...(replicationFactor === undefined ? {} : { replicationFactor }),
  }
  return await withSession(flags, { client: { createTopic: true, ...topicOptions } }, async ({ client }) => {
    let written = 'making the topic'
    const stop = showProgress(() => written)
    const prepared = await client
      .prepareTopic({
        timeoutMs: flags.timeoutMs,
        fleet: flags.fleet,
        notes: flags.notes,
        durable,
        statePartitions,
        placement,
        ...(aboveTerm === undefined ? {} : { aboveTerm }),
        onProgress: ({ writtenRecords, wantedRecords }) => {
          written = `lengthening the partitions: ${writtenRecords} of ${wantedRecords} records`
        },
      })
      .finally(stop)
    const { topic, partitions: count, fleetTopic, notesTopic, stateTopics = [], paddingRecords } = prepared
    const withFleet = fleetTopic === undefined ? '' : ` So is '${fleetTopic}', the fleet topic.`
    const withNotes = notesTopic === undefined ? '' : ` So is '${notesTopic}', the notes topic.`
    const withStates = stateTopics
      .map(
        (state) =>
          ` So is '${state.topic}', the state topic of '${state.fleet}', with its state in ${state.partitions} partitions, owned by ${state.ownedBy}.`,
      )
      .join('')
    const scope = fleetTopic !== undefined ? '' : ' That holds for roles only: for fleets, run this again with --fleet.'
    const padded =
      aboveTerm === undefined ? '' : ` Every later term is above ${aboveTerm} (${paddingRecords} records).${scope}`
    output.print({
      document: prepared,
      text: `Topic '${topic}' is there, with ${count} partitions and the settings that it needs.${withFleet}${withNotes}${withStates}${padded}\n\n${runbook}`,
    })
    return exitCodes.ok
  })
}

function minOffsetOf(text: string | undefined): bigint | undefined {
  if (text === undefined) return undefined
  if (!/^\d{1,19}$/.test(text)) throw usageError(`--min-offset is ${JSON.stringify(text)}, wanted a term, such as 4711`)
  return BigInt(text)
}
