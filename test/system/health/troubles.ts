/** What can go wrong around the service of `service.ts`, and how an operator ends it. */

import { cluster } from '../../support/memory.js'
import { memberIds, type ProcessName, processNames, type Service } from './service.js'

export interface Trouble {
  readonly name: string
  /** What some health has to say when this is the only trouble. */
  readonly says: RegExp
  /** Begins the trouble, and returns how to end it. */
  begin(service: Service): () => void
}

const topicAuthorizationFailed = 29
const notEnoughReplicas = 19
const transactionalIdAuthorizationFailed = 53
const ignore = (): void => undefined

function network(how: 'silence' | 'cut', names: readonly ProcessName[], says: RegExp): Trouble {
  return {
    name: `${how} of the connections of ${names.join(' and ')}`,
    says,
    begin(service) {
      const processes = names.map((name) => service.process(name))
      for (const { link, isKilled } of processes) if (!isKilled) link[how]()
      return () => {
        for (const { link, isKilled } of processes) if (!isKilled) link.heal()
      }
    },
  }
}

/** The gateway does not learn that the members were replaced by others at other addresses. */
function blindGateway(how: 'silence' | 'cut'): Trouble {
  return {
    name: `${how} of the gateway's connections, and the owners that it knows are gone`,
    says: /view of the fleet is \d+ ms old/,
    begin(service) {
      const heal = network(how, ['gateway'], /./).begin(service)
      service.servers = 'refuse'
      return () => {
        service.servers = 'answer'
        heal()
      }
    },
  }
}

/** Some errors end `lead` and `join` for good, so the operator restarts the processes afterwards. */
function refusal(
  name: string,
  api: 'Produce' | 'Fetch' | 'AddPartitionsToTxn',
  about: string,
  errorCode: number,
  says: RegExp,
): Trouble {
  return {
    name,
    says,
    begin(service) {
      const mentions = (request: object): boolean =>
        JSON.stringify(request, ['topics', 'topic', 'transactionalId']).includes(about)
      const rule = cluster.rule(
        { api, when: ({ request }) => mentions(request), times: Number.POSITIVE_INFINITY },
        { do: 'answer', errorCode },
      )
      return () => {
        rule.remove()
        if (!about.includes('"topic":"orders"')) restartAll(service)
      }
    },
  }
}

function deletion(topic: string, says: RegExp): Trouble {
  return {
    name: `the topic ${topic} is deleted`,
    says,
    begin(service) {
      cluster.deleteTopic(topic)
      return () => (topic === 'orders' ? cluster.createTopic(topic) : restartAll(service))
    },
  }
}

function setting<Key extends 'start' | 'servers'>(key: Key, value: Service[Key], says: RegExp): Trouble {
  return {
    name: `${key}: ${value}`,
    says,
    begin(service) {
      const before = service[key]
      service[key] = value
      return () => {
        if (key === 'start') service.start = 'works'
        else service.servers = 'answer'
        if (before !== value) service.endHangs()
      }
    },
  }
}

function ofAllMembers(name: string, says: RegExp, begin: (service: Service, member: 'one' | 'two') => void): Trouble {
  return {
    name: `all members are ${name}`,
    says,
    begin(service) {
      for (const member of memberIds) begin(service, member)
      return () => {
        for (const member of memberIds) {
          if (name === 'barred') service.ids[member] += '-new'
          service.restart(member)
        }
      }
    },
  }
}

const overload: Trouble = {
  name: 'all members are overloaded, and sends time out',
  says: /sends to 'orders' have failed/,
  begin(service) {
    service.isLoaded = true
    const rule = cluster.rule(
      {
        when: ({ request }) => request.api === 'Produce' && request.topics.some(({ topic }) => topic === 'orders'),
        times: Number.POSITIVE_INFINITY,
      },
      { do: 'delay', ms: 6_000 },
    )
    return () => {
      service.isLoaded = false
      rule.remove()
    }
  },
}

function restartAll(service: Service): void {
  for (const name of processNames) service.restart(name)
}

const orders = '"topic":"orders"'

export const troubles: readonly Trouble[] = [
  ...(['silence', 'cut'] as const).flatMap((how) => [
    blindGateway(how),
    network(how, memberIds, /lease of this member has expired/),
    network(how, ['leader', 'job'], /requests have failed for|has not answered|lease expired/),
    network(how, ['store'], /heartbeat of 'workers' have failed/),
  ]),
  refusal(
    'no permission to write orders',
    'AddPartitionsToTxn',
    orders,
    topicAuthorizationFailed,
    /sends to 'orders' have failed/,
  ),
  refusal('orders lacks replicas', 'Produce', orders, notEnoughReplicas, /sends to 'orders' have failed/),
  refusal('no permission to write notes', 'AddPartitionsToTxn', '_notes', topicAuthorizationFailed, /_notes/),
  refusal('the notes lack replicas', 'Produce', '_notes', notEnoughReplicas, /library's topics have failed|_notes/),
  refusal('no permission to write the fleet topic', 'AddPartitionsToTxn', '_fleet', topicAuthorizationFailed, /_fleet/),
  refusal('no permission to read the fleet topic', 'Fetch', '_fleet', topicAuthorizationFailed, /_fleet|cannot read/),
  refusal(
    'no permission on any transactional id',
    'AddPartitionsToTxn',
    '',
    transactionalIdAuthorizationFailed,
    /transactional/i,
  ),
  deletion('orders', /sends to 'orders' have failed/),
  deletion('__coordination_fleet', /__coordination_fleet/),
  deletion('__coordination_notes', /__coordination_notes/),
  deletion('__coordination_state', /__coordination_state/),
  setting('start', 'throws', /open\('acme'\) have failed .* the database is away/),
  setting('start', 'hangs', /'acme' has waited/),
  setting('servers', 'refuse', /cannot be reached/),
  setting('servers', 'reset', /broke off/),
  setting('servers', 'hang', /timed out/),
  ofAllMembers(
    'drained',
    /Nobody serves/,
    (service, id) => void service.operator.drain(service.ids[id], { keepServing: false }).catch(ignore),
  ),
  ofAllMembers('barred', /decommissioned/, (service, id) => {
    service.operator.drain(service.ids[id], { forGood: true, keepServing: false }).catch(ignore)
  }),
  ofAllMembers('killed', /Dead members|every eligible member has lost its lease/, (service, id) => service.kill(id)),
  overload,
]
