/** What can go wrong around the service of `world.ts`, and how an operator ends it. */
import { memberIds, type ProcessName, processNames, type World } from './world.js'

export interface Trouble {
  readonly name: string
  /** What some health has to say when this is the only trouble. */
  readonly says: RegExp
  /** Begins the trouble, and returns how to end it. */
  begin(world: World): () => void
}

const topicAuthorizationFailed = 29
const notEnoughReplicas = 19
const transactionalIdAuthorizationFailed = 53
const ignore = (): void => undefined

function network(how: 'silence' | 'cut', names: readonly ProcessName[], says: RegExp): Trouble {
  return {
    name: `${how} of the connections of ${names.join(' and ')}`,
    says,
    begin(world) {
      const processes = names.map((name) => world.process(name))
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
    begin(world) {
      const heal = network(how, ['gateway'], /./).begin(world)
      world.servers = 'refuse'
      return () => {
        world.servers = 'answer'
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
    begin(world) {
      const mentions = (request: object): boolean =>
        JSON.stringify(request, ['topics', 'topic', 'transactionalId']).includes(about)
      const rule = world.cluster.rule(
        { api, when: ({ request }) => mentions(request), times: Number.POSITIVE_INFINITY },
        { do: 'answer', errorCode },
      )
      return () => {
        rule.remove()
        if (!about.includes('"topic":"orders"')) restartAll(world)
      }
    },
  }
}

function deletion(topic: string, says: RegExp): Trouble {
  return {
    name: `the topic ${topic} is deleted`,
    says,
    begin(world) {
      world.cluster.deleteTopic(topic)
      return () => (topic === 'orders' ? world.cluster.createTopic(topic) : restartAll(world))
    },
  }
}

function setting<Key extends 'start' | 'servers'>(key: Key, value: World[Key], says: RegExp): Trouble {
  return {
    name: `${key}: ${value}`,
    says,
    begin(world) {
      const before = world[key]
      world[key] = value
      return () => {
        if (key === 'start') world.start = 'works'
        else world.servers = 'answer'
        if (before !== value) world.endHangs()
      }
    },
  }
}

function ofAllMembers(name: string, says: RegExp, begin: (world: World, member: 'one' | 'two') => void): Trouble {
  return {
    name: `all members are ${name}`,
    says,
    begin(world) {
      for (const member of memberIds) begin(world, member)
      return () => {
        for (const member of memberIds) {
          if (name === 'barred') world.ids[member] += '-new'
          world.restart(member)
        }
      }
    },
  }
}

const overload: Trouble = {
  name: 'all members are overloaded, and sends time out',
  says: /sends to 'orders' have failed/,
  begin(world) {
    world.isLoaded = true
    const rule = world.cluster.rule(
      {
        when: ({ request }) => request.api === 'Produce' && request.topics.some(({ topic }) => topic === 'orders'),
        times: Number.POSITIVE_INFINITY,
      },
      { do: 'delay', ms: 6_000 },
    )
    return () => {
      world.isLoaded = false
      rule.remove()
    }
  },
}

function restartAll(world: World): void {
  for (const name of processNames) world.restart(name)
}

const orders = '"topic":"orders"'

export const troubles: readonly Trouble[] = [
  ...(['silence', 'cut'] as const).flatMap((how) => [
    blindGateway(how),
    network(how, memberIds, /lease of this member has expired/),
    network(how, ['leader', 'job'], /has failed for|has not answered|lease expired/),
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
  ofAllMembers('drained', /Nobody serves/, (world, id) => void world.operator.drain(world.ids[id]).catch(ignore)),
  ofAllMembers('barred', /barred/, (world, id) => {
    world.operator.drain(world.ids[id], { forGood: true }).catch(ignore)
  }),
  ofAllMembers('killed', /Dead members|lease of every member/, (world, id) => world.kill(id)),
  overload,
]
