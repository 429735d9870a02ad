/** Makes the options `kafka` and `logger` of a client, and records why its connections fail. It opens no connection. */
import { type Logger, standbyEvent } from '../telemetry/diagnostics.js'
import { inShellWords } from './output/shell-words.js'

/** Options of a client, and the newest reason why a connection of that client failed. */
export interface OpenedKafka {
  readonly options: { readonly kafka: object; readonly logger: Logger }
  readonly lastProblem: () => string | undefined
}

export function openKafka(kafka: object, logger: Logger): OpenedKafka {
  let problem: string | undefined
  const watching: Logger = {
    debug({ stack, ...fields }: { readonly stack?: unknown; readonly namespace?: unknown }, message) {
      // kafkajs logs each failed connection attempt. The newest one explains why no broker responds.
      if (fields.namespace === 'Connection' && stack !== undefined) problem = message.trim()
      logger.debug(fields, message)
    },
    info(fields: { readonly event?: unknown }, message) {
      // The commands explain their waits themselves.
      if (fields.event !== standbyEvent) logger.info(fields, inShellWords(message))
    },
    warn: (fields, message) => logger.warn(fields, inShellWords(message)),
    error: (fields, message) => logger.error(fields, inShellWords(message)),
  }
  return { options: { kafka, logger: watching }, lastProblem: () => problem }
}
