/** Reads the manifests of `examples/kubernetes`. The types hold only the fields that the tests use. */
import { parseAllDocuments } from 'yaml'
import { textOf } from '../../docs/pages.js'

/** How long the tests assume that a Service goes on sending requests to a deleted pod. */
export const proxyLagSeconds = 2

type Labels = Readonly<Record<string, string>>

export interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string }
  readonly periodSeconds: number
  readonly timeoutSeconds: number
  readonly failureThreshold: number
}

export interface Container {
  readonly command: readonly string[]
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[]
  readonly env: readonly {
    readonly name: string
    readonly value?: string
    readonly valueFrom?: { readonly fieldRef?: { readonly fieldPath: string } }
  }[]
  readonly startupProbe: Probe
  readonly livenessProbe: Probe
  readonly readinessProbe: Probe
  readonly lifecycle?: { readonly preStop: { readonly sleep: { readonly seconds: number } } }
}

export interface Manifest {
  readonly Deployment: {
    readonly replicas: number
    readonly minReadySeconds: number
    readonly strategy: { readonly rollingUpdate: { readonly maxSurge: number; readonly maxUnavailable: number } }
    readonly selector: { readonly matchLabels: Labels }
    readonly template: {
      readonly metadata: { readonly labels: Labels }
      readonly spec: {
        readonly terminationGracePeriodSeconds: number
        readonly containers: readonly [Container]
        readonly topologySpreadConstraints: readonly object[]
      }
    }
  }
  readonly PodDisruptionBudget: { readonly selector: { readonly matchLabels: Labels } }
  readonly Service?: { readonly selector: Labels; readonly ports: readonly { readonly targetPort: string }[] }
}

export function textOfManifest(name: string): string {
  return textOf(`examples/kubernetes/${name}.yaml`)
}

/** The `spec` of each document, by its kind. */
export function manifestOf(name: string): Manifest {
  const documents = parseAllDocuments(textOfManifest(name)).map((document) => document.toJS())
  return Object.fromEntries(documents.map(({ kind, spec }) => [kind, spec])) as Manifest
}

/** The settings that decide the course of a rolling deploy. */
export function rolloutOf(
  name: string,
): Record<'replicas' | 'minReadyMs' | 'preStopMs' | 'stopMs' | 'leaseMs', number> {
  const { replicas, minReadySeconds, template } = manifestOf(name).Deployment
  const [{ env, lifecycle }] = template.spec.containers
  const numberOf = (variable: string): number => Number(env.find((entry) => entry.name === variable)?.value)
  return {
    replicas,
    minReadyMs: minReadySeconds * 1_000,
    preStopMs: (lifecycle?.preStop.sleep.seconds ?? 0) * 1_000,
    stopMs: numberOf('STOP_MS'),
    leaseMs: numberOf('LEASE_MS'),
  }
}
