/** Permissions that are missing for a while: when and for whom, what brokers then respond, and who may be told. */
import { isCoordinationError } from '../../../../src/index.js'
import { refusalOf } from '../../../../src/testing/memory/refusal.js'
import type { ServedOutcome, ServedRequest } from '../../../../src/testing/memory/served.js'
import { seededRandom } from '../../../../src/testing/seeded-random.js'
import { coordinationTopic, fleetTopic, stateTopic } from './names.js'
import type { FleetWorld } from './world.js'

type Api = ServedRequest['api']
type Serve = (request: ServedRequest) => Promise<ServedOutcome>

interface Permission {
  readonly name: string
  /** The requests that need it. */
  readonly apis: readonly Api[]
  /** Without a topic, the permission is on all transactional ids. */
  readonly topic?: string
}

interface Denial extends Permission {
  /** Undefined if all processes lack the permission. */
  readonly member: string | undefined
}

const topicAuthorizationFailed = 29
const transactionalIdAuthorizationFailed = 53
const operationNotAttempted = 55

const writes: readonly Api[] = ['AddPartitionsToTxn', 'Produce']
const transacts: readonly Api[] = [...writes, 'InitProducerId', 'EndTxn']
/** READ and WRITE each imply DESCRIBE, so these fail only if no permission is left. */
const describes: readonly Api[] = ['Metadata', 'ListOffsets']

const onTopic = (topic: string, name: string): readonly Permission[] => [
  { name: `WRITE on ${name}`, apis: writes, topic },
  { name: `READ on ${name}`, apis: ['Fetch'], topic },
  { name: `all on ${name}`, apis: [...writes, 'Fetch', ...describes], topic },
]

const ofMembers: readonly Permission[] = [
  { name: 'WRITE on the transactional ids', apis: transacts },
  {
    name: 'all on the transactional ids',
    apis: [...transacts, 'FindCoordinator', 'FindCoordinators', 'DescribeTransactions'],
  },
  ...onTopic(coordinationTopic, 'the coordination topic'),
  ...onTopic(fleetTopic, 'the fleet topic'),
]
const ofDurableMembers: readonly Permission[] = [...ofMembers, ...onTopic(stateTopic, 'the state topic')]

/** A refused member tries again within this time. */
const longestPauseMs = 5_000

export class Denials {
  readonly #world: FleetWorld
  readonly #active = new Set<Denial>()
  readonly #met = new Set<Denial>()
  #hasRefused = false
  /** When the last denial and all other faults had ended. Any of those can delay a member's next term. */
  #overAt = Number.POSITIVE_INFINITY

  constructor(world: FleetWorld) {
    this.#world = world
  }

  /**
   * Sets the denials of every fifth seed. They have their own random stream, so other seeds do not depend on them.
   * Returns the time until the last one ends, which may be long after the other faults.
   */
  schedule(): number {
    const { setting, clock } = this.#world
    if (setting.seed % 5 !== 4) return 0
    const random = seededRandom(setting.seed ^ 0x428a2f98)
    const oneOf = <T>(choices: readonly T[]): T => choices[Math.floor(random() * choices.length)] as T
    const endsMs = Array.from({ length: oneOf([1, 2, 3]) }, () => {
      const permission = oneOf(setting.isDurable ? ofDurableMembers : ofMembers)
      const atMs = 500 + random() * (setting.faultMs - 1_000)
      const ms = random() * oneOf([300, 1_500, 6_000, 6_000, 12_000, 12_000, 60_000])
      clock.setTimer(atMs, () => {
        const members = this.#world.living.map(({ client }) => client.memberId)
        this.#deny({ ...permission, member: random() < 0.5 ? oneOf(members) : undefined }, ms)
      })
      return atMs + ms
    })
    return Math.max(...endsMs)
  }

  /** Records that a broker has refused a request for want of a permission. */
  trackRefusal(): void {
    this.#hasRefused = true
  }

  trackWhole(): void {
    this.#overAt = this.#world.clock.monotonicNow()
  }

  /** Records a violation if `error` is an `UNAUTHORIZED` that no recent denial explains. */
  judge(caller: string, error: unknown): void {
    if (!isCoordinationError(error, 'UNAUTHORIZED')) return
    const { clock, counts, history, setting } = this.#world
    counts.note('denial: a caller was told')
    const sinceMs = clock.monotonicNow() - this.#overAt
    if (this.#hasRefused && sinceMs <= longestPauseMs + 2 * setting.leaseMs) return
    const when = this.#hasRefused ? `${sinceMs.toFixed(0)} ms after the last fault` : 'before any denial'
    history.violations.push(`${caller} got UNAUTHORIZED ${when}: ${error.message}`)
  }

  /** Responds as a broker with an authorizer does. `serve` gets the part of the request that `member` may make. */
  authorize(member: string, request: ServedRequest, serve: Serve): Promise<ServedOutcome> {
    if (this.#active.size === 0) return serve(request)
    const denials = [...this.#active].filter(
      (denial) => (denial.member ?? member) === member && denial.apis.includes(request.api),
    )
    const ofIds = denials.find(({ topic }) => topic === undefined)
    if (ofIds !== undefined && !('transactionalId' in request && request.transactionalId === null)) {
      this.#count([ofIds])
      return Promise.resolve({ kind: 'response', response: refusalOf(request, transactionalIdAuthorizationFailed) })
    }
    const asked = topicsOf(request).map(nameOf)
    const met = denials.filter(({ topic }) => topic !== undefined && asked.includes(topic))
    if (met.length === 0) return serve(request)
    this.#count(met)
    return withoutTopics(request, (name) => met.some(({ topic }) => topic === name), serve)
  }

  #deny(denial: Denial, ms: number): void {
    const world = this.#world
    const who = denial.member ?? 'everyone'
    this.#active.add(denial)
    world.tell(`${who} lacks ${denial.name} for ${ms.toFixed(0)} ms`)
    world.counts.note(`denial: for ${denial.member === undefined ? 'all members' : 'one member'}`)
    world.counts.note(`denial: ${ms > world.setting.leaseMs ? 'longer' : 'shorter'} than a lease`)
    world.clock.setTimer(ms, () => {
      this.#active.delete(denial)
      world.tell(`${who} has ${denial.name} again`)
    })
  }

  /** A denial counts once, at its first refusal. */
  #count(denials: readonly Denial[]): void {
    this.trackRefusal()
    for (const denial of denials) {
      if (!this.#met.has(denial)) this.#world.counts.note(`denial: ${denial.name}`)
      this.#met.add(denial)
    }
  }
}

/** Metadata names a topic by a string, and all else by an object. */
type TopicEntry = string | { readonly topic: string }

const nameOf = (entry: TopicEntry): string => (typeof entry === 'string' ? entry : entry.topic)

function topicsOf(message: object): readonly TopicEntry[] {
  return (message as { readonly topics?: readonly TopicEntry[] | null }).topics ?? []
}

/** A broker serves the other topics of a request, except that it adds all partitions to a transaction or none. */
async function withoutTopics(
  request: ServedRequest,
  isDenied: (topic: string) => boolean,
  serve: Serve,
): Promise<ServedOutcome> {
  const part = (denied: boolean): ServedRequest =>
    Object.assign({}, request, { topics: topicsOf(request).filter((entry) => isDenied(nameOf(entry)) === denied) })
  const [refusal, rest] = [refusalOf(part(true), topicAuthorizationFailed), part(false)]
  // Metadata still names the brokers.
  if (topicsOf(rest).length === 0 && request.api !== 'Metadata') return { kind: 'response', response: refusal }
  const outcome: ServedOutcome =
    request.api === 'AddPartitionsToTxn'
      ? { kind: 'response', response: refusalOf(rest, operationNotAttempted) }
      : await serve(rest)
  if (outcome.kind !== 'response') return outcome
  const topics = [...topicsOf(outcome.response), ...topicsOf(refusal)]
  return { kind: 'response', response: Object.assign({}, outcome.response, { topics }) }
}
