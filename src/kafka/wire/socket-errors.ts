/** Puts into the error of a socket what Node.js and OpenSSL leave out of its message. */
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { thrownMessage } from '../../base/errors.js'
import { dateOf, parseTime } from '../../base/runtime.js'

/** Why a broker would refuse the socket's client certificate at the time `now`. Call it before the socket is destroyed. */
export function certificateProblemOf(socket: Socket, now: number): string | undefined {
  // Not every runtime has this method.
  const certificate = socket instanceof TLSSocket ? socket.getX509Certificate?.() : undefined
  if (certificate === undefined) return undefined
  const from = parseTime(certificate.validFrom)
  const to = parseTime(certificate.validTo)
  if (now > to) return `the client certificate expired at ${dateOf(to).toISOString()}: renew it`
  if (now < from) return `the client certificate is not valid before ${dateOf(from).toISOString()}: check the clock`
  return undefined
}

/** Changes the error itself, because kafkajs logs the same object, and the command line reports that log line. */
export function explained(error: Error, certificateProblem: string | undefined): Error {
  // For a name with several addresses, Node.js gives an AggregateError without a message.
  const causes: readonly unknown[] = 'errors' in error && Array.isArray(error.errors) ? error.errors : []
  const reasons = [error.message.trim(), ...causes.map(thrownMessage), certificateProblem ?? '']
  Reflect.set(error, 'message', reasons.filter((reason) => reason !== '').join('; '))
  return error
}
