/**
 * The manifests against Kubernetes's OpenAPI schemas, which Python's `kubernetes-validate` bundles, and the references
 * between their fields, which no schema checks.
 */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { expect, test } from 'vitest'
import { describeUnless } from '../../../support/describe-unless.js'
import { projectPath } from '../../../support/project-root.js'
import { manifestOf, proxyLagSeconds, textOfManifest } from './manifests.js'

const packages = projectPath('build/kubernetes')
const missing = existsSync(packages)
  ? undefined
  : 'run: python3 -m pip install --target build/kubernetes -r test/project/examples/kubernetes/requirements.txt'

/** One line for each document. An unknown kind only warns, so the exit code would not do. */
function verdicts(input: string, version: string): readonly string[] {
  const command = ['-m', 'kubernetes_validate', '--strict', '--kubernetes-version', version, '-']
  const env = { ...process.env, PYTHONPATH: packages }
  const { stdout, stderr } = spawnSync('python3', command, { input, env, encoding: 'utf8' })
  return (stdout + stderr).trimEnd().split('\n')
}

describeUnless(missing, "Kubernetes's schemas", () => {
  test.each(['1.30', '1.37'])('of version %s accept the manifests', (version) => {
    const resources = [
      'deployment/copier',
      'poddisruptionbudget/copier',
      'deployment/counters',
      'poddisruptionbudget/counters',
      'service/counters',
    ]
    expect(verdicts(`${textOfManifest('role')}---\n${textOfManifest('fleet')}`, version)).toEqual(
      resources.map((resource) =>
        expect.stringContaining(`passed for resource ${resource} against version ${version}`),
      ),
    )
  })

  test.each([
    ['preStop:', 'prestop:', /'prestop' was unexpected/],
    ['targetPort:', 'targetPorts:', /'targetPorts' was unexpected/],
    ['value: "15000"', 'value: 15000', /15000 is not of type 'string'/],
    ['policy/v1', 'policy/v1beta1', /find schema for kind PodDisruptionBudget/],
  ])('refuse a mistake in %s', (right, wrong, reason) => {
    const lines = verdicts(textOfManifest('fleet').replace(right, wrong), '1.37')
    expect(lines.filter((line) => !line.includes(' passed for '))).toEqual([expect.stringMatching(reason)])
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
  expect(spec.topologySpreadConstraints).toMatchObject([
    { labelSelector: Deployment.selector, matchLabelKeys: ['pod-template-hash'] },
  ])

  const probed = [startupProbe, livenessProbe, readinessProbe].map(({ httpGet }) => httpGet.port)
  for (const port of [...probed, ...(Service?.ports.map(({ targetPort }) => targetPort) ?? [])])
    expect(ports).toContainEqual({ name: port, containerPort: numberOf('PORT') })

  const hookSeconds = lifecycle?.preStop.sleep.seconds ?? 0
  if (Service !== undefined) expect(hookSeconds).toBeGreaterThan(proxyLagSeconds)
  const stopSeconds = hookSeconds + numberOf('STOP_MS') / 1_000
  expect(spec.terminationGracePeriodSeconds).toBeGreaterThan(stopSeconds)
})
