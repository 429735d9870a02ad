/** Connects clients to a registry. A registry takes each name once, so its clients share the metrics. */

import type { Registry, RegistryContentType } from 'prom-client'
import { badValueError } from '../base/config-errors.js'
import { coordinationError } from '../base/errors.js'
import { whenAborted } from '../base/linked-signal.js'
import { optionChecker } from '../base/option-checks.js'
import { aClient, aFunction, required, withMethods } from '../base/option-rules.js'
import { WarningLimit } from '../base/warning-limit.js'
import { internalsOf, type Services } from '../client/internals.js'
import type { CoordinationClient } from '../index.js'
import { type GaugeSource, registerGauges } from './gauges.js'
import { type AnyRegistry, type Instruments, registerInstruments, zeroFleet, zeroRole } from './instruments.js'
import { observerFor } from './observer.js'

/** Options of `collectMetrics`. */
export interface MetricsOptions {
  /** The client to report on. Its fleets are included. */
  readonly client: CoordinationClient
  /** The application's `Registry` of prom-client. */
  readonly registry: Registry<RegistryContentType>
  /**
   * Maps a role's name to its label, so that many roles can share one time series, such as `tenant` for every
   * `tenant-N`. Default: the role's name.
   */
  readonly roleLabel?: ((role: string) => string) | undefined
}

interface Registered extends KnownLabels {
  readonly instruments: Instruments
  readonly sources: Map<CoordinationClient, GaugeSource>
}

/** By one of the metrics and not by the registry, which `clear` may empty. */
const registered = new WeakMap<object, Registered>()
const keyMetric = 'mandate_held'
const checkOptions = optionChecker<MetricsOptions>('collectMetrics', {
  client: aClient,
  registry: required(withMethods(['getSingleMetric'], 'a Registry of prom-client')),
  roleLabel: aFunction,
})

/**
 * Reports the metrics of the client and its fleets to the registry, until the client is closed. A second call with the
 * same client and registry changes nothing.
 *
 * @example
 * ```ts
 * import { createServer } from 'node:http'
 * import { collectMetrics } from 'mandate/metrics'
 * import { register } from 'prom-client'
 *
 * collectMetrics({ client, registry: register })
 * createServer(async (_request, response) => response.end(await register.metrics())).listen(9464)
 * ```
 * @throws `CONFIG` for a bad option, or if another copy of the package already uses the registry.
 */
export function collectMetrics(options: MetricsOptions): void {
  checkOptions(options)
  const { client, registry, roleLabel = (role) => role } = options
  const { services, closing, fleets } = internalsOf(client)
  const shared = registeredOn(registry, services.runtime.wallNow())
  if (closing.aborted || shared.sources.has(client)) return
  const labelOf = roleLabeller(services, shared, roleLabel)
  const { overdueRuns, pausedJobs } = services.userWork
  shared.sources.set(client, {
    roles: () =>
      client
        .health()
        .roles.map((one) => [
          labelOf(one.role),
          { ...one, isOverdue: overdueRuns.has(one.role), isPaused: pausedJobs.has(one.role) },
        ]),
    fleets: () =>
      fleets().map((stats) => {
        zeroFleet(shared.instruments, stats.fleet, stats.indexedKeys !== undefined)
        return [stats.fleet, stats]
      }),
  })
  services.diagnostics.observers.add(observerFor(shared.instruments, labelOf, services.runtime))
  whenAborted(closing, () => shared.sources.delete(client))
}

function registeredOn(registry: AnyRegistry, now: number): Registered {
  const present = registry.getSingleMetric(keyMetric)
  const known = present && registered.get(present)
  if (known !== undefined) return known
  if (present !== undefined) {
    const message = `The registry has ${keyMetric} already, perhaps from a second copy of this package; install one copy (npm dedupe), or use another registry`
    throw coordinationError('CONFIG', message, { option: 'registry' })
  }
  const sources = new Map<CoordinationClient, GaugeSource>()
  // The gauges go first: reading them introduces the roles of standbys, whose zeros then appear in the same scrape.
  registerGauges(registry, sources)
  const instruments = registerInstruments(registry, now)
  const made: Registered = { instruments, sources, labels: new Set(), introduce: (role) => zeroRole(instruments, role) }
  registered.set(registry.getSingleMetric(keyMetric) as object, made)
  return made
}

/** The values of the label `role` must stay few: Prometheus keeps a series for each, and counters never forget one. */
const maxLabels = 100
const otherRoles = '(other)'

interface KnownLabels {
  readonly labels: Set<string>
  /** Called once for each label, before it is used. */
  introduce(label: string): void
}

/** Gives a function that never throws, because it runs within renewals and writes. */
function roleLabeller(
  { settings, diagnostics }: Services,
  { labels, introduce }: KnownLabels,
  roleLabel: (role: string) => string,
): (role: string) => string {
  const ownEnd = `/${settings.memberId}`
  const limit = new WarningLimit()
  const fallBack = (role: string, why: string, err?: unknown): string => {
    if (limit.allows()) diagnostics.alert({ role, err }, `Metrics label the role '${role}' as ${otherRoles}: ${why}`)
    return otherRoles
  }
  const choose = (role: string): string => {
    // The role of a member of a fleet ends in its id, which is new with each process.
    if (role.endsWith(ownEnd)) return `${role.slice(0, -ownEnd.length)}/*`
    try {
      const label = roleLabel(role)
      if (typeof label !== 'string' || label === '') throw badValueError('the result of roleLabel', label, 'a name')
      return label
    } catch (error) {
      return fallBack(role, 'roleLabel failed; make it return a non-empty string', error)
    }
  }
  return (role) => {
    const chosen = choose(role)
    if (labels.has(chosen)) return chosen
    const label =
      labels.size < maxLabels ? chosen : fallBack(role, `${maxLabels} labels are in use; group roles with roleLabel`)
    if (!labels.has(label)) introduce(label)
    labels.add(label)
    return label
  }
}
