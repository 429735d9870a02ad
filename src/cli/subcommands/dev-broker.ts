/** `mandate dev-broker`: serves a Kafka for development from the memory of this process until a signal ends it. */
import { whenAborted } from '../../base/linked-signal.js'
import { startDevBroker } from '../../testing/index.js'
import { exitCodes, usageError } from '../exit-codes.js'
import { printMessage } from '../output/print-message.js'
import { errorWritten } from '../output/standard-error.js'
import { writeOutput } from '../output/standard-output.js'
import { Signals } from '../run/signals.js'

export interface DevBrokerFlags {
  readonly port: number
  readonly brokers: number
  readonly transactionVersion: number
}

const stalledReaderMs = 1_000

/** Prints `KAFKA_BROKERS=...` when clients can connect. Ends with 0 when a signal asks for it. */
export async function openDevBroker({ port, brokers, transactionVersion }: DevBrokerFlags): Promise<number> {
  if (transactionVersion !== 0 && transactionVersion !== 2) {
    throw usageError(`--transaction-version is ${transactionVersion}: give 0 or 2`)
  }
  const { endRequested } = Signals.take()
  const logger = { info: printLine, warn: printLine }
  const devBroker = await startDevBroker({ port, brokers, transactionVersion, logger })
  // A thread writes standard error, so the line below could overtake the broker's first message.
  await errorWritten(stalledReaderMs)
  writeOutput(`KAFKA_BROKERS=${devBroker.bootstrap.join(',')}\n`)
  // A shell that starts it by `npm run` knows the process of npm alone, whose end does not end this one.
  printMessage(`The dev broker is process ${process.pid}. End it by Ctrl-C, or by: kill ${process.pid}`)
  if (!endRequested.aborted) await new Promise<void>((resolve) => whenAborted(endRequested, resolve))
  await devBroker.close()
  return exitCodes.ok
}

function printLine(_fields: object, message: string): void {
  printMessage(message)
}
