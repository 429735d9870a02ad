/** Sends chosen messages, for the orders of events that chance gives too seldom. */
import type { FleetLife } from '../life.js'
import { effectsTopic } from '../names.js'
import type { FleetWorld } from '../world.js'
import type { SentLetter } from './history.js'

export type ChosenLetter = Pick<
  SentLetter,
  'entity' | 'kind' | 'afterMs' | 'pauseMs' | 'vice' | 'viceCalls' | 'lateTopic'
>

/** Sends with an update of `sender`. Resolves with its owner, or with undefined after an error or the owner's death. */
export async function sendAs(
  world: FleetWorld,
  sender: string,
  letters: readonly ChosenLetter[],
): Promise<FleetLife | undefined> {
  const owner = world.ownerOf(sender)
  if (owner === undefined) return undefined
  // An update from before the end of the faults may still be queued, and kill the process.
  const isSent = await Promise.race([sendAt(owner, world, sender, letters), owner.process.ended])
  return isSent === true ? owner : undefined
}

async function sendAt(
  owner: FleetLife,
  world: FleetWorld,
  sender: string,
  letters: readonly ChosenLetter[],
): Promise<boolean> {
  const handle = await owner.open(sender)
  if (handle instanceof Error) return false
  const update = handle.update((_, turn) => {
    const cause = `chosen ${world.history.events++}`
    turn.send({ topic: effectsTopic, messages: [{ value: cause }] })
    for (const letter of letters) turn.send(owner.post.write({ ...letter, sender, cause, copies: 1, failsUntil: 0 }))
  })
  const answer = await owner.call('letters', update)
  await handle.close()
  return !(answer instanceof Error)
}
