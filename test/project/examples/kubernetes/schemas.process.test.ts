/** The manifests against the types of `k8s.io/api`, and the references between their fields, which no schema checks. */
import { execFileSync, spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { describeUnless } from '../../../support/describe-unless.js'
import { projectPath } from '../../../support/project-root.js'
import { manifestOf, textOfManifest } from './manifests.js'

function decoded(input: string): readonly string[] {
  const cwd = projectPath('test/project/examples/kubernetes/schemas')
  return execFileSync('go', ['run', '.'], { cwd, input, encoding: 'utf8' }).trimEnd().split('\n')
}

describeUnless(spawnSync('go', ['version']).status === 0 ? undefined : 'needs go', "Kubernetes's decoder", () => {
  test('accepts the manifests', () => {
    expect(decoded(textOfManifest('role'))).toEqual(['Deployment', 'PodDisruptionBudget'])
    expect(decoded(textOfManifest('fleet'))).toEqual(['Deployment', 'PodDisruptionBudget', 'Service'])
  })

  test.each([
    ['preStop:', 'prestop:', /unknown field .*lifecycle\.prestop/],
    ['targetPort:', 'targetPorts:', /unknown field .*targetPorts/],
    ['value: "15000"', 'value: 15000', /cannot unmarshal number/],
    ['replicas: 3', 'replicas: 3\n  replicas: 4', /replicas.* already set/],
    ['policy/v1', 'policy/v1beta1', /no kind .*PodDisruptionBudget/],
  ])('refuses a mistake in %s', (right, wrong, reason) => {
    const lines = decoded(textOfManifest('fleet').replace(right, wrong))
    expect(lines.filter((line) => line.startsWith('refused'))).toEqual([expect.stringMatching(reason)])
  })
})

test.each(['role', 'fleet'])('the selectors, ports and times of the %s fit together', (name) => {
  const { Deployment, PodDisruptionBudget, Service } = manifestOf(name)
  const { metadata, spec } = Deployment.template
  const [{ env, ports, lifecycle, startupProbe, livenessProbe, readinessProbe }] = spec.containers
  const numberOf = (variable: string): number => Number(env.find((entry) => entry.name === variable)?.value)

  for (const { matchLabels } of [Deployment.selector, PodDisruptionBudget.selector])
    expect(metadata.labels).toMatchObject(matchLabels)
  expect(metadata.labels).toMatchObject(Service?.selector ?? {})

  const probed = [startupProbe, livenessProbe, readinessProbe].map(({ httpGet }) => httpGet.port)
  for (const port of [...probed, ...(Service?.ports.map(({ targetPort }) => targetPort) ?? [])])
    expect(ports).toContainEqual({ name: port, containerPort: numberOf('PORT') })

  const stopSeconds = (lifecycle?.preStop.sleep.seconds ?? 0) + numberOf('STOP_MS') / 1_000
  expect(spec.terminationGracePeriodSeconds).toBeGreaterThan(stopSeconds)
})
