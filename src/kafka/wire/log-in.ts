/**
 * Corrects the SASL log-in of kafkajs on one connection: a refused token is a failure, and no credential reaches a log
 * or an error.
 */
import { fieldOf, hideCredentials, thrownStack, thrownText } from '../../base/thrown.js'
import type { KafkajsConnection } from './kafkajs-internals.js'

/** kafkajs puts their size in front of the bytes of a SASL response. */
const sizeBytes = 4
const longestReasonBytes = 500

export function guardLogIn(connection: KafkajsConnection): void {
  const { ssl, sasl, logDebug, send, authenticate } = connection
  const keys = [ssl, fieldOf(ssl, 'key'), fieldOf(ssl, 'pfx')].flat()
  hideCredentials('tls', ...keys.map((key) => fieldOf(key, 'passphrase')))
  if (!sasl) return
  hideCredentials('sasl', ...['password', 'secretAccessKey', 'sessionToken'].map((name) => fieldOf(sasl, name)))
  // The responses of SCRAM hold the salt and a signature, with which a reader of the log could test guessed passwords.
  connection.logDebug = (message, extra) => logDebug(message, message.includes('SaslAuthenticate') ? {} : extra)
  connection.authenticate = () =>
    authenticate.call(connection).catch((error: unknown) => {
      throw withoutAttachments(error)
    })
  if (String(sasl.mechanism).toUpperCase() !== 'OAUTHBEARER') return
  // A broker refuses a token by a challenge without an error code (RFC 7628, 3.2.2), which kafkajs takes for success.
  connection.send = async (request) => {
    const bytes = await request.request?.encode()
    hideCredentials('sasl token', /auth=Bearer ([!-~]+)/.exec(String(bytes?.buffer))?.[1])
    const response = await send.call(connection, request)
    const reason = response?.authBytes?.toString('utf8', sizeBytes, longestReasonBytes)
    if (reason) throw new Error(`the OAuth token was refused: ${reason}`)
    return response
  }
}

/**
 * Whether a broker's refusal of a log-in says nothing against the credentials. MSK's IAM gives these reasons the error
 * code of a wrong password: a limit on the rate of log-ins, credentials just before their rotation, and its own fault.
 */
export function isPassingRefusal(reason: string): boolean {
  return /too many connects|session too short|\]: internal error/i.test(reason)
}

/**
 * The error of a token provider often comes from an HTTP client, which attaches the request with the client's secret.
 */
function withoutAttachments(error: unknown): Error {
  const [name = 'Error', code] = [fieldOf(error, 'name'), fieldOf(error, 'code')]
  const copy = new Error(thrownText(error))
  return Object.assign(copy, { name, stack: thrownStack(error) }, code !== undefined && { code })
}
