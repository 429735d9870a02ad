/** Sends one attempt of a call to another member. It believes only a response that the member has signed. */
import { coordinationError, thrownMessage } from '../base/errors.js'
import type { Services } from '../client/internals.js'
import type { Hop } from '../fleet/routing/router.js'
import {
  type CallOutcome,
  type CallRequest,
  type CallResponse,
  callPath,
  decodeCallResponse,
  encodeCallRequest,
  isSignedWith,
  refusalSubject,
  signatureOf,
} from '../format/fleet/call.js'
import type { CallAccess } from '../format/fleet/member.js'
import type { Flight, Network, WireResponse } from './network.js'

export type CallHop = Pick<Hop, 'member' | 'url' | 'calls' | 'silence' | 'warnUnreachable'>

interface Target {
  readonly fleet: string
  readonly network: Network
  readonly secrets: readonly string[]
}

const warnEveryMs = 10_000

export class RemoteMembers {
  readonly #services: Services
  readonly #target: Target
  #warnedAt = Number.NEGATIVE_INFINITY

  constructor(services: Services, fleet: string, network: Network, secrets: readonly string[]) {
    this.#services = services
    this.#target = { fleet, network, secrets }
  }

  /** As `callMember`. It calls `silent` if the response may have been lost, and still waits for it. */
  async send(
    hop: CallHop,
    call: CallRequest,
    flight: Flight,
    callMs: number,
    silent: () => void,
  ): Promise<CallResponse | CallOutcome | undefined> {
    const { runtime, diagnostics } = this.#services
    const timer = runtime.setTimer(callMs / 2, silent)
    const reply = await callMember(this.#target, hop, call, flight).finally(() => timer.cancel())
    const isCut =
      reply !== undefined && 'why' in reply && reply.outcome === 'unknown' && !reply.why.endsWith('stopped waiting')
    if (isCut && runtime.monotonicNow() >= this.#warnedAt + warnEveryMs) {
      this.#warnedAt = runtime.monotonicNow()
      diagnostics.warn({ fleet: this.#target.fleet, member: hop.member }, `A call is retried, because ${reply.why}`)
    }
    return reply
  }
}

/** Undefined if nothing was sent. @throws `CONFIG`, `UNAUTHORIZED`, `FORMAT` */
async function callMember(
  target: Target,
  hop: CallHop,
  call: CallRequest,
  flight: Flight,
): Promise<CallResponse | CallOutcome | undefined> {
  const { member, url, calls } = hop
  if (calls === undefined)
    return { outcome: 'retry', why: `the member '${member}' serves no definition of defineEntity` }
  const key = keyFor(target, member, calls)
  const [path, body] = [callPath(target.fleet, member), encodeCallRequest(call)]
  const signature = signatureOf(key, path, body)
  let response: WireResponse
  try {
    response = await target.network.send(hop, { path, signature, body }, flight)
  } catch (error) {
    if (!flight.isSent) return void hop.warnUnreachable(error as Error, true)
    return { outcome: 'unknown', why: `the request to '${member}' at ${url.origin} broke off: ${thrownMessage(error)}` }
  }
  if (isSignedWith(key, signature, response.body, response.signature ?? '')) return decodeCallResponse(response.body)
  const { refusal = '' } = response
  if (isSignedWith(calls.token, refusalSubject(refusal, signature), response.body, response.signature ?? '')) {
    flight.isSent = false
    throw refusalError(target, member, response)
  }
  const why = `${url.origin} has responded with the status ${response.status} and without the signature of '${member}'; check its address, and with listen: false that its handler is mounted first`
  hop.warnUnreachable(new Error(why), true)
  // A proxy may have passed the request on.
  return { outcome: 'unknown', why }
}

function refusalError({ fleet }: Target, member: string, { refusal, body }: WireResponse): Error {
  const subject = `The member '${member}' of '${fleet}'`
  if (refusal === 'signature') {
    const message = `${subject} has refused the secret; the first secret of a caller must be among those of each member`
    return coordinationError('UNAUTHORIZED', message, { operation: 'Call', resource: fleet })
  }
  const message = `${subject} cannot read the call; upgrade members before their callers. ${Buffer.from(body).toString().trim()}`
  return coordinationError('FORMAT', message, { part: 'call', offset: 0 })
}

function keyFor({ fleet, network, secrets }: Target, member: string, { host, token, needsSecret }: CallAccess): string {
  if (host !== undefined && host !== network.host) {
    const message = `The member '${member}' of '${fleet}' listens only on loopback of the host '${host}', and this process runs on '${network.host}'; give serve() an address and a secret`
    throw coordinationError('CONFIG', message, { option: 'address' })
  }
  const key = needsSecret ? secrets[0] : token
  if (key !== undefined) return key
  const message = `The member '${member}' of '${fleet}' takes only signed calls; give this process the same secret`
  throw coordinationError('CONFIG', message, { option: 'secret' })
}
