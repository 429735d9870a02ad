/** SIGTERM closes the client of a member in the middle of its work. */
import { isCoordinationError } from '../../../../src/index.js'
import { client } from './client.js'

export let isClosing = false

process.once('SIGTERM', () => {
  isClosing = true
  void client.close().then(() => process.exit(0))
})

export function throwUnlessClosed(error: unknown): void {
  if (!(isClosing && isCoordinationError(error, 'CLOSED'))) throw error
}
