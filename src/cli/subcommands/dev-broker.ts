/** `mandate dev-broker`: serves a Kafka for development from the memory of this process until a signal ends it. */
import { thrownMessage } from '../../base/errors.js'
import { whenAborted } from '../../base/linked-signal.js'
import { startDevBroker } from '../../testing/index.js'
import { exitCodes, usageError } from '../exit-codes.js'
import { printMessage } from '../output/print-message.js'
import { errorWritten } from '../output/standard-error.js'
import { writeOutput } from '../output/standard-output.js'
import { Signals } from '../run/signals.js'

export interface DevBrokerFlags {
  readonly topic?: readonly string[]
  readonly port: number
  readonly brokers: number
  readonly transactionVersion: number
}

const stalledReaderMs = 1_000

/** Prints `KAFKA_BROKERS=...` when clients can connect. Ends with 0 when a signal asks for it. */
export async function openDevBroker(flags: DevBrokerFlags): Promise<number> {
  const { port, brokers, transactionVersion } = flags
  if (transactionVersion !== 0 && transactionVersion !== 2) {
    throw usageError(`--transaction-version is ${transactionVersion}, expected 0 or 2`)
  }
  const topics = (flags.topic ?? []).map(parseTopic)
  const { endRequested } = Signals.take()
  const logger = { info: printLine, warn: printLine }
  const devBroker = await startDevBroker({ port, brokers, transactionVersion, logger })
  try {
    for (const { name, partitions } of topics) devBroker.cluster.createTopic(name, { partitions })
  } catch (error) {
    await devBroker.close()
    throw usageError(`${thrownMessage(error)}; change or remove that --topic`)
  }
  // A thread writes standard error, so the line below could overtake the broker's first message.
  await errorWritten(stalledReaderMs)
  writeOutput(`KAFKA_BROKERS=${devBroker.bootstrap.join(',')}\n`)
  // A shell that starts it by `npm run` knows the process of npm alone, whose end does not end this one.
  printMessage(`The dev broker is process ${process.pid}. Stop it with Ctrl-C, or with: kill ${process.pid}`)
  if (!endRequested.aborted) await new Promise<void>((resolve) => whenAborted(endRequested, resolve))
  await devBroker.close()
  return exitCodes.ok
}

function parseTopic(typed: string): { readonly name: string; readonly partitions: number } {
  const [, name, partitions = '1'] = /^([\w.-]{1,249})(?::([1-9]\d{0,8}))?$/.exec(typed) ?? []
  if (name !== undefined) return { name, partitions: Number(partitions) }
  throw usageError(
    `--topic is ${JSON.stringify(typed)}: give NAME or NAME:PARTITIONS, such as orders:12, and repeat the flag for each topic. A name has 1 to 249 of a-z A-Z 0-9 . _ -`,
  )
}

function printLine(_fields: object, message: string): void {
  printMessage(message)
}
