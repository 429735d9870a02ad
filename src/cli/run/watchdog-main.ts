/**
 * The program that `watchdog.ts` leaves behind: it stops the command of a `run` that has died, or finishes its stop.
 */
import { text } from 'node:stream/consumers'
import { sleep, systemRuntime } from '../../base/runtime.js'
import { exitCodes } from '../exit-codes.js'
import { printMessage } from '../output/print-message.js'
import { endProcess } from '../process-end.js'
import { Descendants } from './descendants.js'
import { decodeOrders, type Orders } from './orders.js'

/** systemd sends SIGTERM to all processes within this time after `run` has died. The command must not get it twice. */
const supervisorMs = 200

const input = await text(process.stdin)
if (input === '') await endProcess(exitCodes.ok)
const orders = decodeOrders(input)
if (orders !== undefined) await obey(orders)
// After a failure, the shell of `watchdog.ts` stops the command.
await endProcess(orders === undefined ? exitCodes.failed : exitCodes.ok)

async function obey({ stop, graceMs }: Orders): Promise<void> {
  const descendants = new Descendants(stop)
  const family = descendants.look()
  descendants.keep(family)
  if (family.relatives.length > 0) printMessage('Stopping the command, because its mandate run has died')
  // The monotonic clock began with this process, and so at the death of `run`.
  await sleep(systemRuntime, Math.max(0, Math.min(supervisorMs, graceMs / 4) - systemRuntime.monotonicNow()))
  descendants.stopWithin(graceMs - systemRuntime.monotonicNow())
  await descendants.stopped
  await descendants.nameLeftovers()
}
