/** Makes the library's option `kafka` from flags, variables and the file of `--config`. */
import type { KafkaSettings, TlsSettings } from './configuration.js'
import { withCommandLineNames } from './setting-names.js'

/** How a subcommand reaches Kafka. */
export interface KafkaSource {
  /** If the addresses are not known, one name for messages. */
  readonly brokers: readonly string[]
  readonly connectionTimeoutMs: number
  /** What looks like a mistake, in sentences for the user. */
  readonly warnings: readonly string[]
  /** The option `kafka` of a client that asks the brokers in this order. */
  readonly optionFor: (brokers: readonly string[]) => object
  /** Replaces the library's options in a message with the settings that this user can change. */
  readonly withOwnNames: (message: string) => string
}

/** The library reads the fields of `ssl` and `sasl` anew for each connection and log-in, so they are getters. */
export function sourceOfSettings(current: () => KafkaSettings): KafkaSource {
  const { brokers, clientId, connectionTimeoutMs, tls, sasl, warnings } = current()
  const option = {
    clientId,
    connectionTimeout: connectionTimeoutMs,
    ssl: tls && withLiveFields(() => sslOf(current().tls ?? tls)),
    sasl: sasl && withLiveFields(() => current().sasl ?? sasl),
  }
  return {
    brokers,
    connectionTimeoutMs,
    warnings,
    optionFor: (order) => ({ ...option, brokers: order }),
    withOwnNames: withCommandLineNames,
  }
}

function sslOf({ checksHost, ca, cert, key, passphrase }: TlsSettings): object {
  // Kafka's own tools trust each certificate of a truststore, also an intermediate CA without its root.
  const ssl = { ca, cert, key, passphrase, allowPartialTrustChain: ca !== undefined }
  return checksHost ? ssl : { ...ssl, checkServerIdentity: () => undefined }
}

function withLiveFields(current: () => object): object {
  return withGetters(Object.keys(current()), (name) => Reflect.get(current(), name))
}

export function withGetters(names: readonly string[], read: (name: string) => unknown): object {
  const fieldOf = (name: string) => [name, { enumerable: true, get: () => read(name) }]
  return Object.defineProperties({}, Object.fromEntries(names.map(fieldOf)))
}
