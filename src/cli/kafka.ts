/**
 * Makes the kafkajs `Kafka` of the command line from its settings, and passes what kafkajs logs on to the log of the command line.
 *
 * It opens no connection. `CoordinationClient` does that.
 */
import { createSecureContext } from 'node:tls'
import type { LogEntry, SASLOptions } from 'kafkajs'
import { Kafka, logLevel } from 'kafkajs'
import type { Logger } from '../telemetry/diagnostics.js'
import { usageError } from './exit-codes.js'
import type { KafkaSettings, SaslSettings, TlsSettings } from './settings/configuration.js'

/** A kafkajs client, and the newest reason why a connection of it failed. */
export interface OpenedKafka {
  readonly kafka: Kafka
  readonly lastProblem: () => string | undefined
}

export function openKafka(settings: Omit<KafkaSettings, 'warnings'>, logger: Logger): OpenedKafka {
  const { brokers, clientId, connectionTimeoutMs, tls, sasl } = settings
  let problem: string | undefined
  const log = ({ namespace, log: entry }: LogEntry): void => {
    const { message, timestamp: _timestamp, logger: _logger, stack, ...fields } = entry
    // Failed connection attempts are logged at `debug`, because they are repeated. The newest one explains why no broker answers.
    if (namespace === 'Connection' && stack !== undefined) problem = inWordsOfFiles(message.trim())
    logger.debug({ component: 'kafkajs', namespace, ...fields }, message)
  }
  const kafka = new Kafka({
    brokers: [...brokers],
    clientId,
    connectionTimeout: connectionTimeoutMs,
    logLevel: logLevel.DEBUG,
    logCreator: () => log,
    ...(tls === undefined ? {} : { ssl: sslOf(tls) }),
    ...(sasl === undefined ? {} : { sasl: saslOf(sasl) }),
  })
  return { kafka, lastProblem: () => problem }
}

/** Names a setting of kafkajs as the file of `--config` does, where it can be changed. */
function inWordsOfFiles(message: string): string {
  return message.replace('(connectionTimeout)', '(socket.connection.setup.timeout.ms)')
}

function sslOf({ checksHost, ...pems }: TlsSettings): object {
  try {
    createSecureContext(pems)
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error)
    throw usageError(`The TLS certificates and keys that are configured cannot be used: ${reason}`)
  }
  return checksHost ? pems : { ...pems, checkServerIdentity: () => undefined }
}

/** kafkajs has a type of its own for each mechanism, so each needs a literal. */
function saslOf({ mechanism, username, password }: SaslSettings): SASLOptions {
  const credentials = { username, password }
  switch (mechanism) {
    case 'plain':
      return { mechanism, ...credentials }
    case 'scram-sha-256':
      return { mechanism, ...credentials }
    case 'scram-sha-512':
      return { mechanism, ...credentials }
  }
}
