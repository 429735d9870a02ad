/** Puts a definition on a fleet, for a member or for a process that only calls. */
import { badValueError } from '../base/config-errors.js'
import { noOptions } from '../base/option-checks.js'
import { internalsOf } from '../client/internals.js'
import { Fleet } from '../fleet/index.js'
import { internalsOfFleet } from '../fleet/internals.js'
import { parseEntityName } from '../format/fleet/names.js'
import type { Behaviour } from './behaviour.js'
import { Caller } from './caller.js'
import { endpointOf } from './endpoint.js'
import { callHandler } from './http-handler.js'
import { checkListening, checkOptionsOf, secretsOf } from './options.js'
import { Owner } from './owner.js'
import { stubOf } from './stubs.js'
import type { CallOptions, ConnectOptions, Entities, ServedEntities, ServeOptions } from './types.js'

const tokenBytes = 24

export async function serve(
  behaviour: Behaviour,
  options: ServeOptions,
): Promise<ServedEntities<unknown, unknown, unknown>> {
  checkOptionsOf.serve(options)
  checkListening(options)
  const { secret: _secret, listen = true, signal, ...fleetOptions } = options
  const { fleet: name, durable, settings } = behaviour
  const [client, secrets] = [internalsOf(options.client), secretsOf(options)]
  const { runtime } = client.services
  const leastIdMs = 4 * client.services.settings.policy.leaseMs
  if (settings.idMs < leastIdMs) {
    throw badValueError(
      'idMs',
      settings.idMs,
      `at least ${leastIdMs}, which is four leases, so that calls outlast a failover`,
    )
  }
  const endpoint = endpointOf(client)
  const address = listen ? await endpoint.listen(options.address) : options.address
  const fleet = new Fleet({ ...fleetOptions, name, address, durable })
  const { participation } = internalsOfFleet(fleet)
  const token = Buffer.from(runtime.randomBytes(tokenBytes)).toString('base64url')
  const needsSecret = secrets.length > 0
  const host = options.address === undefined ? endpoint.network.host : undefined
  participation.callAccess = { host, token, needsSecret }
  const owner = new Owner(client.services, behaviour, participation)
  endpoint.add({ fleet: name, owner, token, keys: needsSecret ? secrets : [token] })
  await fleet.join({ signal })
  return { ...entitiesOf(fleet, options, behaviour), handler: callHandler(runtime, endpoint.respond) }
}

export function entitiesOf(
  fleet: Fleet<undefined, unknown>,
  options: ConnectOptions,
  behaviour?: Behaviour,
): Entities<unknown, unknown, unknown> {
  const internals = internalsOfFleet(fleet)
  const caller = new Caller(internalsOf(options.client), internals, secretsOf(options), behaviour)
  const isDefined = (name: string): boolean =>
    behaviour?.methods.has(name) === true || behaviour?.reads.has(name) === true
  return {
    fleet,
    feed: (topic, toMessages, feedOptions) => fleet.feed(topic, toMessages, feedOptions),
    get(name) {
      const entity = parseEntityName(internals.settings.fleet, name)
      const callOf =
        (method: string) =>
        (input: unknown, callOptions: CallOptions = noOptions) =>
          caller.call(entity, method, input, callOptions)
      return stubOf(callOf, isDefined)
    },
    async forget(name, callOptions = noOptions) {
      await caller.call(parseEntityName(internals.settings.fleet, name), null, undefined, callOptions)
    },
  }
}
