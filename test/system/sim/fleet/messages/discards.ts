/** An operator who discards messages. The request is appended at once, so it can be aimed at a running `receive`. */
import { discardValue } from '../../../../../src/format/fleet/message.js'
import { stateTopic } from '../names.js'
import type { FleetWorld } from '../world.js'
import { discardKeyOf, type LoggedMessage, pendingMessages } from './log.js'

/** Returns for how many pending messages it has asked. */
export function discardWhere(world: FleetWorld, isWanted: (message: LoggedMessage) => boolean): number {
  const { cluster, clock, history } = world
  const wanted = pendingMessages(world).filter((message) => isWanted(message) && !history.discards.has(message.key))
  for (const { key, partition, letter } of wanted) {
    const request = { key: Buffer.from(discardKeyOf(key)), value: Buffer.from(discardValue) }
    cluster.append(stateTopic, partition, {
      records: [{ ...request, headers: [], timestamp: BigInt(Math.floor(clock.wallNow())) }],
    })
    history.discards.add(key)
    world.tell(`letter ${letter.number} is to be discarded`)
  }
  return wanted.length
}
