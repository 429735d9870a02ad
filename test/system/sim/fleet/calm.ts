/** A fleet after its last fault: every entity finds an owner, all members name that owner, and all calls settle. */

import { sleep } from '../../../../src/base/runtime.js'
import { isCoordinationError } from '../../../../src/index.js'
import type { FleetLife } from './life.js'
import type { FleetWorld } from './world.js'

/** Some leases, because an eviction may have to wait for another one. */
const restMs = 40_000
const stepMs = 250
const maxHops = 5

/** Notes the first step that does not come about in time as a violation. */
export async function comeToRest(world: FleetWorld): Promise<void> {
  const steps: Readonly<Record<string, (world: FleetWorld) => boolean | Promise<boolean>>> = {
    'the log names the living members and no others': hasTrueMembers,
    'every redirect ends at an owner that can write': servesAll,
    'a newcomer joins from the compacted log': admitsNewcomer,
    'all members name the owners that the log has': agreesOnOwners,
    'all clients close': closesAll,
    'every call settles': ({ running }) => running.every(({ unsettled }) => unsettled.size === 0),
  }
  for (const [goal, step] of Object.entries(steps)) {
    if (await isReached(world, () => step(world))) continue
    const calls = world.running.flatMap(({ name, unsettled }) =>
      [...unsettled].map(({ subcommand }) => `${subcommand} of ${name}`),
    )
    world.history.violations.push(`not within ${restMs} ms: ${goal} (unsettled: ${calls.join(', ')})`)
    return
  }
}

async function isReached({ clock }: FleetWorld, step: () => boolean | Promise<boolean>): Promise<boolean> {
  let isDone = false
  const repeat = async (): Promise<void> => {
    while (!(await step())) await sleep(clock, stepMs)
    isDone = true
  }
  void repeat()
  for (let waitedMs = 0; !isDone && waitedMs < restMs; waitedMs += stepMs) await clock.advance(stepMs)
  return isDone
}

function hasTrueMembers(world: FleetWorld): boolean {
  const living = new Set(world.living.map(({ client }) => client.memberId))
  const { members } = world.ledger()
  return members.length === living.size && members.every((member) => living.has(member))
}

function servesAll(world: FleetWorld): Promise<boolean> {
  return askAll(world, async (first, entity) => {
    let life: FleetLife | undefined = first
    for (let hops = 0; life !== undefined && hops <= maxHops; hops += 1) {
      const answer = await life.open(entity)
      if (!(answer instanceof Error)) return await life.send(answer).finally(() => void answer.close())
      const owner = ownerNamedBy(answer)
      life = world.living.find(({ client }) => client.memberId === owner)
    }
    return false
  })
}

async function admitsNewcomer(world: FleetWorld): Promise<boolean> {
  world.compact()
  await world.bear('newcomer').join()
  return true
}

/** The handles stay open until their signals abort, so that the owners stay. */
function agreesOnOwners(world: FleetWorld): Promise<boolean> {
  const ledger = world.ledger()
  return askAll(world, async (life, entity) => {
    const answer = await life.open(entity)
    if (!(answer instanceof Error)) answer.signal.addEventListener('abort', () => void answer.close())
    const named = answer instanceof Error ? ownerNamedBy(answer) : life.client.memberId
    return named !== undefined && named === ledger.ownerOf(entity)
  })
}

async function closesAll({ running }: FleetWorld): Promise<boolean> {
  await Promise.all(running.map((life) => life.close()))
  return true
}

async function askAll(
  { living, entities }: FleetWorld,
  holds: (life: FleetLife, entity: string) => Promise<boolean>,
): Promise<boolean> {
  const answers = await Promise.all(living.flatMap((life) => entities.map((entity) => holds(life, entity))))
  return answers.every(Boolean)
}

function ownerNamedBy(error: Error): string | undefined {
  return isCoordinationError(error, 'NOT_OWNER') ? error.owner : undefined
}
