// The leader's work: one loop commits each command once, and one loop for each device dispatches that device's commands.
import type { Leadership, ReadMessage } from 'mandate'
import { commandsTopic, requestsTopic } from './command.js'
import { Progress } from './progress.js'
import { RecentIds } from './recent-ids.js'

/** Resolves once the device has the command, and calls `step` after each attempt. Rejects only when the term ends. */
export type Deliver = (leadership: Leadership, command: ReadMessage, step: () => void) => Promise<void>

export const role = 'control-plane'

/** If one loop fails or hangs, the term ends, and that stops the other loops. */
export async function lead(leadership: Leadership, devices: readonly string[], deliver: Deliver): Promise<void> {
  const progress = new Progress(leadership)
  const dispatching = devices.map((device) => dispatch(leadership, progress, device, deliver))
  await Promise.all([commitCommands(leadership, progress), ...dispatching])
}

/** Copies the requests to the topic of commands, without those that repeat an id. */
async function commitCommands(leadership: Leadership, progress: Progress): Promise<void> {
  let recent: RecentIds | undefined
  for await (const { messages, offsets } of leadership.read(requestsTopic, { groupId: role, from: 'earliest' })) {
    await progress.ofBatch(async (step) => {
      // Ids expire by the time of the requests, so a backlog after an outage loses none.
      const time = Number(messages[0]?.timestamp)
      recent ??= await RecentIds.load(leadership, time, step)
      recent.expire(time)
      const fresh = messages.filter((message) => recent?.add(message))
      const commands = fresh.map(({ key, value, headers, timestamp }) => ({
        key,
        value,
        headers,
        timestamp,
        partition: 0,
      }))
      // The commands and the offsets commit together, and Kafka refuses both from a former leader.
      await leadership.send({ topic: commandsTopic, messages: commands }, { offsets })
    })
  }
}

/** Each device has a consumer group of its own. So the commands of an offline device wait in Kafka, and hold up no other. */
async function dispatch(leadership: Leadership, progress: Progress, device: string, deliver: Deliver): Promise<void> {
  const options = { groupId: `${role}.${device}`, from: 'earliest', maxMessages: 500 } as const
  for await (const { messages, offsets } of leadership.read(commandsTopic, options)) {
    await progress.ofBatch(async (step) => {
      for (const command of messages) if (String(command.key) === device) await deliver(leadership, command, step)
      // After a crash before this line, the next leader sends the batch again, and the device knows its offsets.
      await leadership.send([], { offsets })
    })
  }
}
