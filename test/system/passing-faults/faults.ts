/** The faults of the table, and the network through which they reach a client. */
import { MemoryLink } from '../../../src/testing/memory/connection.js'
import type { KafkaRequest, ServedOutcome, ServingCluster } from '../../../src/testing/memory/served.js'
import { cluster } from '../../support/memory.js'
import { type Denial, refused } from './authorizer.js'

/** A missing ACL, or a topic that has one replica and loses the broker of a partition that is in use. */
export type Fault = Denial | { readonly leaderless: string }

type OwnTopic = 'coordination' | 'notes' | 'fleet' | 'state'

export type FaultName =
  | `no READ on ${'groups' | 'input' | OwnTopic}`
  | `no WRITE on ${'ids' | 'output' | OwnTopic}`
  | `no ACL on ${OwnTopic}`
  | `leaderless ${'input' | 'output' | OwnTopic}`

const coordination = '__coordination_state'
const notes = '__coordination_notes'
const fleet = '__coordination_fleet'
const state = '__coordination_fleet-ledgers'

const topic = (name: string, ...operations: Denial['operations']): Fault => ({ type: 'topic', name, operations })

/** READ and WRITE each include DESCRIBE, so a user loses DESCRIBE with the last of them. */
export const faults: Record<FaultName, Fault> = {
  'no WRITE on ids': { type: 'id', operations: ['WRITE', 'DESCRIBE'] },
  'no READ on groups': { type: 'group', operations: ['READ', 'DESCRIBE'] },
  'no READ on input': topic('in', 'READ', 'DESCRIBE'),
  'no WRITE on output': topic('out', 'WRITE', 'DESCRIBE'),
  'no READ on coordination': topic(coordination, 'READ'),
  'no WRITE on coordination': topic(coordination, 'WRITE'),
  'no ACL on coordination': topic(coordination, 'READ', 'WRITE', 'DESCRIBE', 'DESCRIBE_CONFIGS'),
  'no READ on notes': topic(notes, 'READ'),
  'no WRITE on notes': topic(notes, 'WRITE'),
  'no ACL on notes': topic(notes, 'READ', 'WRITE', 'DESCRIBE', 'DESCRIBE_CONFIGS'),
  'no READ on fleet': topic(fleet, 'READ'),
  'no WRITE on fleet': topic(fleet, 'WRITE'),
  'no ACL on fleet': topic(fleet, 'READ', 'WRITE', 'DESCRIBE', 'DESCRIBE_CONFIGS'),
  'no READ on state': topic(state, 'READ'),
  'no WRITE on state': topic(state, 'WRITE'),
  'no ACL on state': topic(state, 'READ', 'WRITE', 'DESCRIBE', 'DESCRIBE_CONFIGS'),
  'leaderless input': { leaderless: 'in' },
  'leaderless output': { leaderless: 'out' },
  'leaderless coordination': { leaderless: coordination },
  'leaderless notes': { leaderless: notes },
  'leaderless fleet': { leaderless: fleet },
  'leaderless state': { leaderless: state },
}

/** One fault on the running test's cluster. It creates the topics `in` and `out`. */
export class Outage {
  readonly #fault: Fault
  #isOn = false
  #partition = 0
  #stoppedBroker: number | undefined

  constructor(fault: Fault) {
    this.#fault = fault
    for (const name of ['in', 'out']) cluster.createTopic(name, { replicationFactor: this.#isFrail(name) ? 1 : 3 })
  }

  begin(): void {
    this.#isOn = true
    if (!('leaderless' in this.#fault)) return
    const { leaderless } = this.#fault
    this.#partition = cluster.committed(leaderless).at(-1)?.partition ?? 0
    this.#stoppedBroker = cluster.position(leaderless, this.#partition).leaderId
    cluster.stopBroker(this.#stoppedBroker)
  }

  end(): void {
    this.#isOn = false
    if (this.#stoppedBroker !== undefined) cluster.startBroker(this.#stoppedBroker)
  }

  /** `hit` is called for each response that shows the fault. A link without it belongs to a user with every ACL. */
  link(hit?: () => void): MemoryLink {
    const served = cluster
    const fault = this.#fault
    const serve = async (
      nodeId: number,
      asked: KafkaRequest,
      context: Parameters<ServingCluster['serve']>[2],
    ): Promise<ServedOutcome> => {
      const request = asked.api === 'CreateTopics' && this.#isFrail(asked.topic) ? frail(asked) : asked
      if (this.#isOn && hit !== undefined && 'operations' in fault) {
        const response = refused(fault, request, async (allowed) => {
          const outcome = await served.serve(nodeId, allowed, context)
          if (outcome.kind !== 'response') throw new Error(`${allowed.api} got no response`)
          return outcome.response
        })
        if (response !== undefined) {
          hit()
          return { kind: 'response', response: await response }
        }
      }
      if (this.#isOn && request.api === 'Metadata' && request.topics?.some((name) => this.#isLeaderless(name))) hit?.()
      return await served.serve(nodeId, request, context)
    }
    return new MemoryLink({
      nodes: served.nodes,
      accepts: (nodeId) => served.accepts(nodeId),
      onBrokers: (listener) => served.onBrokers(listener),
      serve: serve as ServingCluster['serve'],
    })
  }

  #isFrail(name: string): boolean {
    return 'leaderless' in this.#fault && this.#fault.leaderless === name
  }

  #isLeaderless(name: string): boolean {
    return this.#isFrail(name) && cluster.position(name, this.#partition).leaderId === -1
  }
}

function frail(request: Extract<KafkaRequest, { api: 'CreateTopics' }>): KafkaRequest {
  const configs = new Map([...request.configs].filter(([name]) => name !== 'min.insync.replicas'))
  return { ...request, replicationFactor: 1, configs }
}
