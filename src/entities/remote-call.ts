/** Sends one attempt of a call to another member. It believes only a response that is signed with the key of its request. */
import { coordinationError, thrownMessage } from '../base/errors.js'
import type { Hop } from '../fleet/routing/router.js'
import {
  type CallOutcome,
  type CallRequest,
  type CallResponse,
  callPath,
  decodeCallResponse,
  encodeCallRequest,
  isSignedWith,
  signatureOf,
} from '../format/fleet/call.js'
import type { CallAccess } from '../format/fleet/member.js'
import type { Flight, Network, WireResponse } from './network.js'

interface Target {
  readonly fleet: string
  readonly network: Network
  readonly secrets: readonly string[]
}

/** Undefined if nothing was sent. @throws `CONFIG`, `UNAUTHORIZED`, `FORMAT` */
export async function callMember(
  target: Target,
  hop: Hop,
  request: CallRequest,
  flight: Flight,
): Promise<CallResponse | CallOutcome | undefined> {
  const { member, url, calls } = hop
  if (calls === undefined)
    return { outcome: 'retry', why: `the member '${member}' serves no definition of defineEntity` }
  const key = keyFor(target, member, calls)
  const [path, body] = [callPath(target.fleet, member), encodeCallRequest(request)]
  const signature = signatureOf(key, path, body)
  let response: WireResponse
  try {
    response = await target.network.send(hop, { path, signature, body }, flight)
  } catch (error) {
    if (!flight.isSent) return void hop.warnUnreachable(error as Error)
    return { outcome: 'unknown', why: `the request to '${member}' at ${url.origin} broke off: ${thrownMessage(error)}` }
  }
  if (isSignedWith(key, signature, response.body, response.signature ?? '')) return decodeCallResponse(response.body)
  // A token changes when its member restarts, so the next row has the right one.
  if (response.refusal === 'signature' && calls.token === undefined) {
    flight.isSent = false
    const message = `The member '${member}' of '${target.fleet}' has refused the secret; the first secret of a caller must be among those of each member`
    throw coordinationError('UNAUTHORIZED', message, { operation: 'Call', resource: target.fleet })
  }
  const why = `${url.origin} has responded with the status ${response.status} and without the signature of '${member}'; check its address, and with listen: false that its handler is mounted first`
  hop.warnUnreachable(new Error(why))
  // A proxy may have passed the request on.
  return { outcome: 'unknown', why }
}

function keyFor({ fleet, network, secrets }: Target, member: string, { host, token }: CallAccess): string {
  if (host !== undefined && host !== network.host) {
    const message = `The member '${member}' of '${fleet}' listens only on loopback of the host '${host}', and this process runs on '${network.host}'; give serve() an address and a secret`
    throw coordinationError('CONFIG', message, { option: 'address' })
  }
  const key = token ?? secrets[0]
  if (key !== undefined) return key
  const message = `The member '${member}' of '${fleet}' takes only signed calls; give this process the same secret`
  throw coordinationError('CONFIG', message, { option: 'secret' })
}
