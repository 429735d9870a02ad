/** Turns the settings of the command line into the options `kafka` and `logger` of a client. It opens no connection. */
import type { KafkaOptions } from '../index.js'
import { type Logger, standbyEvent } from '../telemetry/diagnostics.js'
import type { KafkaSettings, TlsSettings } from './settings/configuration.js'
import { withCommandLineNames } from './settings/setting-names.js'

/** Options of a client, and the newest reason why a connection of that client failed. */
export interface OpenedKafka {
  readonly options: { readonly kafka: KafkaOptions; readonly logger: Logger }
  readonly lastProblem: () => string | undefined
}

export function openKafka(settings: Omit<KafkaSettings, 'warnings'>, logger: Logger): OpenedKafka {
  const { brokers, clientId, connectionTimeoutMs: connectionTimeout, tls, sasl } = settings
  let problem: string | undefined
  const watching: Logger = {
    debug({ stack, ...fields }: { readonly stack?: unknown; readonly namespace?: unknown }, message) {
      // kafkajs logs each failed connection attempt. The newest one explains why no broker answers.
      if (fields.namespace === 'Connection' && stack !== undefined) problem = withCommandLineNames(message.trim())
      logger.debug(fields, message)
    },
    info(fields: { readonly event?: unknown }, message) {
      // The commands explain their waits themselves.
      if (fields.event !== standbyEvent) logger.info(fields, message)
    },
    warn: (fields, message) => logger.warn(fields, withCommandLineNames(message)),
    error: (fields, message) => logger.error(fields, message),
  }
  const kafka = { brokers, clientId, connectionTimeout, ssl: tls && sslOf(tls), sasl }
  return { options: { kafka, logger: watching }, lastProblem: () => problem }
}

function sslOf({ checksHost, ...pems }: TlsSettings): object {
  // Kafka's own tools trust each certificate of a truststore, also an intermediate CA without its root.
  const ssl = pems.ca === undefined ? pems : { ...pems, allowPartialTrustChain: true }
  return checksHost ? ssl : { ...ssl, checkServerIdentity: () => undefined }
}
