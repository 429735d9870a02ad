/**
 * Turns the settings of a connection into what a Kafka client needs: brokers, TLS and SASL, complete and checked.
 *
 * Contradictory settings are errors. An error names the setting, and never shows a value that may be secret. There is
 * no flag for a password, because everybody on the machine can read the flags of a process.
 */

import { join } from 'node:path'
import { brokerListOf, defaultConnectionTimeoutMs, type Protocol, protocols } from '../../base/broker-list.js'
import { convertToPem } from '../../base/certificate-formats.js'
import { passes } from '../../base/passes.js'
import { usageError } from '../exit-codes.js'
import { certificatesIn, keyIn, pemIn } from './pem.js'
import {
  type Environment,
  type Files,
  gatherSettings,
  type KafkaFlags,
  readTextOf,
  type Setting,
  type SettingName,
  type SourcedSettings,
  systemFiles,
} from './setting-sources.js'

export interface KafkaSettings {
  readonly brokers: readonly string[]
  readonly clientId: string
  /** How long a connection may take to be made, TLS included. */
  readonly connectionTimeoutMs: number
  readonly tls: TlsSettings | undefined
  readonly sasl: SaslSettings | undefined
  /** What looks like a mistake, in sentences for the user. */
  readonly warnings: readonly string[]
}

/** PEM texts. Without `ca`, Node's own authorities count; without `cert`, the client has no certificate. */
export interface TlsSettings {
  readonly ca?: string
  readonly cert?: string
  readonly key?: string
  readonly passphrase?: string
  /** Whether the broker's certificate must name the host that was connected to. */
  readonly checksHost: boolean
}

export interface SaslSettings {
  readonly mechanism: Mechanism
  readonly username: string
  readonly password: string
}

type Mechanism = 'plain' | 'scram-sha-256' | 'scram-sha-512'

const saslMechanisms: Readonly<Record<string, Mechanism>> = {
  PLAIN: 'plain',
  'SCRAM-SHA-256': 'scram-sha-256',
  'SCRAM-SHA-512': 'scram-sha-512',
}

/** Where librdkafka looks for the authorities of the system with `ssl.ca.location=probe`. */
const systemAuthorities = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/cert.pem',
]

/** The settings that flags, environment and file make together. @throws a usage error. */
export function kafkaSettingsOf(
  flags: KafkaFlags,
  environment: Environment,
  files: Files = systemFiles,
): KafkaSettings {
  const { settings, warnings } = gatherSettings(flags, environment, files)
  const { brokers, protocol } = brokersOf(settings.get('brokers'), warnings)
  const { tls, sasl } = protocolOf(settings, protocol)
  return {
    brokers,
    clientId: settings.get('clientId')?.value ?? 'mandate',
    connectionTimeoutMs: timeoutOf(settings.get('connectionTimeout')),
    tls: tls ? tlsOf(settings, files) : undefined,
    sasl: sasl ? saslOf(settings) : undefined,
    warnings,
  }
}

/** The brokers as `host:port`, and the protocol if the addresses begin with one, such as `SASL_SSL://`. */
function brokersOf(
  setting: Setting | undefined,
  warnings: readonly string[],
): { readonly brokers: readonly string[]; readonly protocol: Setting | undefined } {
  if (setting === undefined) {
    const missing =
      'No brokers are configured; pass --brokers host:port, set KAFKA_BROKERS, or set bootstrap.servers in the --config file'
    throw usageError([missing, ...warnings].join('. '))
  }
  const { source } = setting
  const { brokers, protocol } = brokerListOf(setting.value, (predicate) => usageError(`${source} ${predicate}`))
  return { brokers, protocol: protocol === undefined ? undefined : { value: protocol, source } }
}

/** Whether to use TLS and SASL: as the protocol says, or without one, as the other settings need. */
function protocolOf(settings: SourcedSettings, ofBrokers: Setting | undefined): Protocol {
  const firstOf = (names: readonly SettingName[]): Setting | undefined =>
    names.map((name) => settings.get(name)).find((setting) => setting !== undefined)
  const forSasl = firstOf(['mechanism', 'username', 'password'])
  const forTls = firstOf(['ca', 'cert', 'key', 'keyPassword'])
  const enabled = settings.get('tlsEnabled')
  const isEnabled = enabled === undefined ? undefined : flagOf(enabled)
  const protocol = settings.get('protocol') ?? ofBrokers
  const named = protocol === undefined ? undefined : protocols[wordOf(protocol)]
  if (protocol !== undefined && named === undefined) {
    throw usageError(
      `${protocol.source} is ${JSON.stringify(protocol.value)}, but must be one of ${Object.keys(protocols).join(', ')}`,
    )
  }
  if (isEnabled === false && forTls !== undefined) throw contradiction(forTls, enabled)
  if (protocol === undefined || named === undefined) {
    const asksForTls = forTls !== undefined || settings.has('hostCheck')
    return { tls: isEnabled ?? asksForTls, sasl: forSasl !== undefined }
  }
  if (ofBrokers !== undefined && wordOf(ofBrokers) !== wordOf(protocol)) throw contradiction(ofBrokers, protocol)
  if (!named.sasl && forSasl !== undefined) throw contradiction(forSasl, protocol)
  if (!named.tls && forTls !== undefined) throw contradiction(forTls, protocol)
  if (isEnabled !== undefined && isEnabled !== named.tls) throw contradiction(enabled, protocol)
  return named
}

function contradiction(asks: Setting | undefined, denies: Setting | undefined): Error {
  return usageError(
    `${asks?.source} is set, but ${denies?.source} is ${denies?.value}: they contradict each other; remove one`,
  )
}

function saslOf(settings: SourcedSettings): SaslSettings {
  const username = settings.get('username')
  const password = settings.get('password')
  const named = settings.get('mechanism')
  if (named === undefined) throw usageError('SASL needs a mechanism; set KAFKA_SASL_MECHANISM or sasl.mechanism')
  const mechanism = saslMechanisms[wordOf(named)]
  if (mechanism === undefined) {
    throw usageError(
      `${named.source} is ${JSON.stringify(named.value)}, but must be one of ${Object.keys(saslMechanisms).join(', ')}; for OAUTHBEARER or MSK's IAM, use --kafka-module`,
    )
  }
  if (username === undefined) throw usageError('SASL needs a username; set KAFKA_SASL_USERNAME or sasl.username')
  if (password === undefined) {
    throw usageError('SASL needs a password; set KAFKA_SASL_PASSWORD_FILE, KAFKA_SASL_PASSWORD or sasl.password')
  }
  return { mechanism, username: username.value, password: password.value }
}

function tlsOf(settings: SourcedSettings, files: Files): TlsSettings {
  const [ca, cert, key] = [settings.get('ca'), settings.get('cert'), settings.get('key')]
  if ((cert === undefined) !== (key === undefined)) {
    throw usageError(
      `${(cert ?? key)?.source} is set alone; set both the client certificate (KAFKA_SSL_CERT) and its key (KAFKA_SSL_KEY)`,
    )
  }
  const passphrase = settings.get('keyPassword')?.value
  const hostCheck = settings.get('hostCheck')
  if (hostCheck !== undefined && !/^(?:HTTPS|NONE|)$/.test(wordOf(hostCheck))) {
    throw usageError(`${hostCheck.source} is ${JSON.stringify(hostCheck.value)}, but must be https, none or empty`)
  }
  const certificateCheck = settings.get('certificateCheck')
  if (certificateCheck !== undefined && !flagOf(certificateCheck)) {
    throw usageError(
      `${certificateCheck.source} is false, but certificates are always checked; remove it, and set ssl.ca.location to the certificate of the broker's CA`,
    )
  }
  const authorities = ca === undefined ? undefined : authoritiesOf(ca, files)
  return {
    ...(authorities === undefined ? {} : { ca: authorities }),
    ...(cert === undefined ? {} : { cert: certificatesIn(pemTextOf(cert, files), cert.source) }),
    ...(key === undefined ? {} : { key: keyIn(pemTextOf(key, files), passphrase, key.source) }),
    ...(passphrase === undefined ? {} : { passphrase }),
    checksHost: hostCheck === undefined || wordOf(hostCheck) === 'HTTPS',
  }
}

/** The PEM in a setting, or in the file that it names. */
function pemTextOf({ value, source }: Setting, files: Files): string {
  return pemIn(value) ?? readTextOf(files, value.trim(), source, { otherwise: `Only PEM is read: ${convertToPem}` })
}

/** The authorities that a setting names: as text, as a file, as a folder of files, or those of the system (`probe`). */
function authoritiesOf(setting: Setting, files: Files): string | undefined {
  const { value, source } = setting
  // The user has not named these files and may be unable to convert them. Only their comments can be other than ASCII.
  const textAt = (path: string): string => new TextDecoder().decode(files.read(path))
  if (value === 'probe') {
    const found = systemAuthorities.find((path) => passes(() => files.read(path)))
    return found === undefined ? undefined : certificatesIn(textAt(found), found)
  }
  const folder = pemIn(value) === undefined ? value.trim() : undefined
  const names = folder === undefined ? undefined : files.list(folder)
  if (folder === undefined || names === undefined) return certificatesIn(pemTextOf(setting, files), source)
  const certificates = names.flatMap((name) => {
    try {
      return [certificatesIn(textAt(join(folder, name)), name)]
    } catch {
      // Such folders hold other files too.
      return []
    }
  })
  if (certificates.length === 0) throw usageError(`${source} is a folder without a PEM certificate; name the CA's file`)
  return certificates.join('')
}

function timeoutOf(setting: Setting | undefined): number {
  if (setting === undefined) return defaultConnectionTimeoutMs
  const timeoutMs = Number(setting.value)
  if (Number.isInteger(timeoutMs) && timeoutMs >= 1 && timeoutMs <= 300_000) return timeoutMs
  throw usageError(
    `${setting.source} is ${JSON.stringify(setting.value)}, but must be a number of milliseconds from 1 to 300000`,
  )
}

function flagOf(setting: Setting): boolean {
  const word = wordOf(setting)
  if (word === 'TRUE' || word === '1') return true
  if (word === 'FALSE' || word === '0') return false
  throw usageError(`${setting.source} is ${JSON.stringify(setting.value)}, but must be true or false`)
}

/** The value as one of a few known words: upper case, without blanks around it. */
function wordOf({ value }: Setting): string {
  return value.trim().toUpperCase()
}
