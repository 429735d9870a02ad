/** The definitions that one client serves, and their one listener. It checks each request's signature before anything runs. */
import { badValueError } from '../base/config-errors.js'
import { coordinationError, thrownMessage } from '../base/errors.js'
import type { ClientInternals } from '../client/internals.js'
import {
  type CallRequest,
  type CallResponse,
  callPath,
  decodeCallRequest,
  encodeCallResponse,
  isSignedWith,
  refusalSubject,
  signatureOf,
} from '../format/fleet/call.js'
import { traced } from '../telemetry/tracing.js'
import { httpNetwork } from './http-network.js'
import { type Network, type Responder, refused, type WireResponse } from './network.js'
import type { Done, Owner } from './owner.js'

interface ServedFleet {
  readonly fleet: string
  readonly owner: Owner
  readonly token: string
  readonly keys: readonly string[]
  /** Called for each request with a good signature. */
  reached(): void
}

const loopback = 'http://127.0.0.1:0'
const endpoints = new WeakMap<ClientInternals, Endpoint>()

/** `network` counts only at the first call for a client. */
export function endpointOf(client: ClientInternals, network?: Network): Endpoint {
  const endpoint = endpoints.get(client) ?? new Endpoint(client, network ?? httpNetwork(client))
  endpoints.set(client, endpoint)
  return endpoint
}

export class Endpoint {
  readonly network: Network
  /** By name, the entities that `turn.of` gives. */
  readonly entities: Map<string, unknown> = new Map()
  readonly #client: ClientInternals
  readonly #owners = new Map<string, Owner>()
  readonly #byPath = new Map<string, ServedFleet>()
  #listener: { readonly given: string | undefined; readonly address: Promise<string> } | undefined

  constructor(client: ClientInternals, network: Network) {
    this.network = network
    this.#client = client
  }

  /** Resolves with the address that members publish. @throws `CONFIG` */
  async listen(given: string | undefined): Promise<string> {
    this.#listener ??= { given, address: this.network.listen(given ?? loopback, this.respond) }
    const listener = this.#listener
    if (listener.given !== given) {
      throw badValueError(
        'address',
        given,
        `${listener.given ?? 'none'}, because the definitions of a client share one listener`,
      )
    }
    try {
      return await listener.address
    } catch (error) {
      this.#listener = undefined
      throw error
    }
  }

  /** @throws `CONFIG` */
  add(served: ServedFleet): void {
    const { fleet, owner } = served
    if (this.#owners.get(fleet)?.isActive === true) {
      const message = `This client serves '${fleet}' already; keep the result of the first serve(), or use connect()`
      throw coordinationError('CONFIG', message, { option: 'name' })
    }
    this.#owners.set(fleet, owner)
    this.#byPath.set(callPath(fleet, this.#client.services.settings.memberId), served)
  }

  ownerOf(fleet: string): Owner | undefined {
    return this.#owners.get(fleet)
  }

  readonly respond: Responder = async ({ path, signature, body }, connection = { cancel: undefined }) => {
    const served = this.#byPath.get(path)
    if (served === undefined) return refused(421, 'target', 'This process is not that member of that fleet.')
    const refuse = (status: number, refusal: string, text: string): WireResponse => {
      const plain = refused(status, refusal, text)
      return { ...plain, signature: signatureOf(served.token, refusalSubject(refusal, signature), plain.body) }
    }
    const key = served.keys.find((one) => isSignedWith(one, path, body, signature))
    if (key === undefined) return refuse(401, 'signature', 'The signature fits no secret of this member.')
    let request: CallRequest
    try {
      request = decodeCallRequest(body)
    } catch (error) {
      return refuse(400, 'format', thrownMessage(error))
    }
    const { diagnostics, settings } = this.#client.services
    const { entity, method, trace: headers = {} } = request
    const fields = {
      member: settings.memberId,
      fleet: served.fleet,
      entity,
      method: method ?? 'forget',
      isIncoming: true,
      headers,
    }
    const { owner } = served
    const run = () =>
      new Promise<CallResponse>((resolve) => {
        const done: Done = (ended) => resolve({ ended, now: owner.now, callMs: owner.callMs })
        const work = owner.begin(request, done, true)
        connection.cancel =
          work &&
          (() => {
            owner.withdraw(work, done)
            done({ outcome: 'unknown', why: 'its caller has stopped waiting' })
          })
      })
    served.reached()
    const response = encodeCallResponse(await traced(diagnostics, 'call', fields, run))
    return { status: 200, signature: signatureOf(key, signature, response), body: response }
  }
}
