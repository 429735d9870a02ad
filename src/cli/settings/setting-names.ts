/** Replaces the client's options in a message with the variables and properties that set them on the command line. */

const protocol = 'KAFKA_SECURITY_PROTOCOL (security.protocol)'
const names: Readonly<Record<string, string>> = {
  'kafka.brokers': '--brokers (KAFKA_BROKERS, bootstrap.servers)',
  'kafka.ssl.ca': 'KAFKA_SSL_CA (ssl.ca.location)',
  'kafka.ssl.cert': 'KAFKA_SSL_CERT (ssl.certificate.location)',
  'kafka.ssl.key': 'KAFKA_SSL_KEY (ssl.key.location)',
  'kafka.sasl.mechanism': 'KAFKA_SASL_MECHANISM (sasl.mechanism)',
  'kafka.sasl.username': 'KAFKA_SASL_USERNAME (sasl.username)',
  'kafka.sasl.password': 'KAFKA_SASL_PASSWORD (sasl.password)',
  'set kafka.ssl': `set ${protocol} to SSL or SASL_SSL`,
  'set kafka.sasl': 'set KAFKA_SASL_MECHANISM, KAFKA_SASL_USERNAME and KAFKA_SASL_PASSWORD (sasl.*)',
  'remove kafka.ssl': `remove KAFKA_SSL_* (ssl.*), and set ${protocol} to PLAINTEXT or SASL_PLAINTEXT`,
  'remove kafka.sasl': `remove KAFKA_SASL_* (sasl.*), and set ${protocol} to PLAINTEXT or SSL`,
  '(connectionTimeout)': '(socket.connection.setup.timeout.ms)',
}
/** A host or a topic may have such a name too, but stands in quotes or before a port. An option may end a sentence. */
const options =
  /(?:set|remove) kafka\.(?:ssl|sasl)(?!\.?\w)|(?<= )kafka(?:\.[a-z]+)+(?=\.?(?:[ ,;]|$))|\(connectionTimeout\)/g

export function withCommandLineNames(message: string): string {
  return message.replace(options, (name) => names[name] ?? name)
}

const fields = /(?<=^| )kafka\.((?:brokers|ssl|sasl|clientId|connectionTimeout)(?:\.[a-zA-Z]+)?)(?=\.?(?:[ ,;]|$))/g

/** The same for the user of `--kafka-module`, who has written these options in the file `path`. */
export function withModuleNames(message: string, path: string): string {
  return message
    .replace(fields, (_, field: string) => `${field} in ${path}`)
    .replaceAll('(connectionTimeout)', () => `(connectionTimeout in ${path})`)
}
