/** Guarded records in the topic `commands`. */
import type { Leadership } from '../../../src/index.js'
import { clock, values } from '../../support/memory.js'

export async function sendCommand(leadership: Leadership, value: string): Promise<void> {
  await clock.settle(leadership.send({ topic: 'commands', messages: [{ value }] }))
}

export const commands = (): readonly string[] => values('commands')
