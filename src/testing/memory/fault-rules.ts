/**
 * Rules by which a test disturbs single requests: which requests match, and what happens to them.
 *
 * This file finds the rule for a request and counts matches; the cluster applies the fault.
 */
import { checkValue, type OptionTable, optionChecker, toleratesNameless } from '../../base/option-checks.js'
import { aFunction, msFromZero, numberFrom, oneOf, required, tolerated, unchecked } from '../../base/option-rules.js'
import { servedNames } from './refusal.js'
import type { KafkaRequest } from './served.js'

/**
 * The fault that a rule injects into a matching request, or into its answer.
 *
 * - `answer`: the broker answers with `errorCode` and applies nothing.
 * - `delay`, `drop`: the broker receives the request `ms` later, or never.
 * - `cut`: the connection is closed before the broker receives the request.
 * - `delayAnswer`, `dropAnswer`: the broker applies the request, and the answer arrives `ms` later, or never.
 * - `cutAnswer`: the broker applies the request, and the connection is closed in place of an answer.
 */
export type Fault =
  | { readonly do: 'answer'; readonly errorCode: number }
  | { readonly do: 'delay'; readonly ms: number }
  | { readonly do: 'drop' }
  | { readonly do: 'cut' }
  | { readonly do: 'dropAnswer' }
  | { readonly do: 'delayAnswer'; readonly ms: number }
  | { readonly do: 'cutAnswer' }

/** A request that reached a broker, and how it came. */
export interface ArrivedRequest {
  readonly nodeId: number
  readonly request: KafkaRequest
  readonly version: number
  readonly clientId: string | null
}

/** The requests to which a rule of `MemoryCluster.rule` applies. */
export interface RequestMatch {
  /** The name of a Kafka API, such as `Produce` or `EndTxn`. Default: every API. */
  readonly api?: KafkaRequest['api']
  /** A further condition. Default: none. */
  readonly when?: (arrived: ArrivedRequest) => boolean
  /** How many matching requests are left alone first; default 0. */
  readonly skip?: number
  /** How many matching requests then get the fault; default 1. */
  readonly times?: number
}

/** A rule that a test has set. For each request the oldest matching rule applies, and no other. */
export interface Rule {
  /** The requests that got the fault, in order of arrival. */
  readonly treated: readonly ArrivedRequest[]
  /** Resolves when the n-th request (default the first) got the fault. */
  hit(n?: number): Promise<ArrivedRequest>
  /** Ends the rule; further requests are left alone. */
  remove(): void
}

interface ActiveRule extends Rule {
  take(arrived: ArrivedRequest): Fault | undefined
}

const checkMatch = optionChecker<RequestMatch>(
  'cluster.rule',
  {
    api: oneOf(...servedNames),
    when: tolerated(aFunction),
    skip: numberFrom(0, 'how many requests pass first, 0 or more'),
    times: numberFrom(1, 'how many requests are treated, 1 or more'),
  },
  toleratesNameless,
)

const plain = { do: unchecked }
const timed = { ...plain, ms: required(msFromZero) }
const faultTables: { readonly [One in Fault as One['do']]: OptionTable<One> } = {
  answer: { ...plain, errorCode: required(numberFrom(-1)) },
  delay: timed,
  drop: plain,
  cut: plain,
  dropAnswer: plain,
  delayAnswer: timed,
  cutAnswer: plain,
}
const aFaultName = oneOf(...Object.keys(faultTables))
const faultChecks = new Map(
  Object.entries(faultTables).map(([name, table]) => [name, optionChecker<Fault>(`the fault '${name}'`, table)]),
)

export class FaultRules {
  readonly #rules = new Set<ActiveRule>()

  /** @throws `CONFIG` for an unknown API or fault, and for numbers with which the rule would never apply. */
  rule(match: RequestMatch, fault: Fault): Rule {
    checkMatch(match)
    checkValue('fault.do', fault?.do, aFaultName)
    faultChecks.get(fault.do)?.(fault)
    const treated: ArrivedRequest[] = []
    const waiting: { readonly n: number; readonly resolve: (arrived: ArrivedRequest) => void }[] = []
    let toSkip = match.skip ?? 0
    let left = match.times ?? 1
    const rule: ActiveRule = {
      treated,
      take: (arrived) => {
        if (match.api !== undefined && arrived.request.api !== match.api) return undefined
        if (match.when !== undefined && !match.when(arrived)) return undefined
        if (toSkip > 0) {
          toSkip -= 1
          return undefined
        }
        left -= 1
        if (left <= 0) this.#rules.delete(rule)
        treated.push(arrived)
        for (const { n, resolve } of waiting) if (n === treated.length) resolve(arrived)
        return fault
      },
      hit: (n = 1) => {
        const known = treated[n - 1]
        return known !== undefined ? Promise.resolve(known) : new Promise((resolve) => waiting.push({ n, resolve }))
      },
      remove: () => this.#rules.delete(rule),
    }
    this.#rules.add(rule)
    return rule
  }

  faultOf(arrived: ArrivedRequest): Fault | undefined {
    for (const rule of this.#rules) {
      const fault = rule.take(arrived)
      if (fault !== undefined) return fault
    }
    return undefined
  }
}
