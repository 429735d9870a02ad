/** The promises of what the command line prints and the console answers: JSON fields, exit codes and variables. */
import { setTimeout as delay } from 'node:timers/promises'
import { patientFlags } from '../../support/patient-flags.js'
import { fieldsOf } from './json-fields.js'
import { given, type PromiseLine } from './promise-line.js'
import { Showcase } from './showcase.js'

/** A new route gets its place here. */
const routes = [
  '/healthz',
  '/api/roles',
  '/api/roles/orders',
  '/api/roles?role=orders',
  '/api/roles/nobody',
  '/api/runs?role=backup',
  '/api/fleet/members?fleet=tenants',
  '/api/fleet/members?fleet=nobody',
  '/api/fleet/entities?fleet=tenants',
  '/api/fleet/entity?fleet=tenants&entity=tenant-1',
  '/api/fleet/history?fleet=tenants&entity=tenant-1',
  '/api/fleet/messages?fleet=seats&entity=a1',
]

/** A new subcommand with JSON gets its place in one of these. Questions change nothing, so they run side by side. */
const questions = [
  'describe orders backup -o json',
  'describe orders -o ndjson',
  'describe orders --notes -o json',
  'roles -o json',
  'history orders -o json',
  'history orders -o ndjson',
  'check-token orders TOKEN -o json',
  'doctor -o json',
  'doctor -o ndjson',
  'doctor --prove -o json',
  'doctor --prove -o ndjson',
  'fleet show tenants -o json',
  'fleet show tenants -o ndjson',
  'fleet show tenants tenant-1 -o json',
  'fleet state accounts acme -o json',
  'fleet state accounts -o ndjson',
  'fleet messages seats -o json',
  'fleet list -o json',
  'fleet messages seats a1 -o ndjson',
  'fleet plan tenants -o json',
  'fleet plan tenants -o ndjson',
]
const watches = ['watch orders -o ndjson', 'fleet watch tenants tenant-1 -o ndjson', 'read commands -o ndjson']
const changes = [
  'init --durable wallets -o json',
  'depose billing --yes -o json',
  'fleet call counters a add 1 -o json',
  'fleet retry counters a --wait-ms 300000 -o json',
  'fleet discard seats a1 first -o json',
  'fleet discard counters a --all --keep-timers -o json',
  'fleet forget seats nobody --wait-ms 0 -o json',
  'fleet weight tenants pod-1 2 -o json',
  'fleet move tenants tenant-1 pod-2 --wait-ms 300000 -o json',
  'fleet move tenants tenant-0 pod-2 --wait-ms 0 -o json',
]
/** These run in turn, and last: orders to one job replace each other, a drained member refuses the moves, and a decommissioned id is the leftover to list and prune. */
const removals = [
  'pause nightly -o json',
  'trigger nightly -o json',
  'trigger nightly --due failed -o json',
  'resume nightly -o json',
  'fleet drain tenants pod-2 --wait-ms 300000 -o json',
  'fleet drain tenants pod-9 --for-good -o json',
  'fleet leftovers tenants -o json',
  'fleet prune tenants --bars -o json',
]

/** Whether these appear depends on timing, or on the findings. The types of the library promise them. */
const unsteady = /^json .*\.(expiresInMs|leader|isUnconfirmed)$|^json doctor .*\.topic$/
/** A role lacks this field until the console has read its partition. So it is optional even if a sample has it for every role. */
const countedLate = given('console /api/roles.roles[].recentTerms', 'number | undefined')

export async function promisesOfOutput(): Promise<readonly PromiseLine[]> {
  const showcase = new Showcase()
  const lines: PromiseLine[] = []

  async function sample(command: string, token = ''): Promise<void> {
    const { code, stdout } = await showcase.run(`${command.replace('TOKEN', token)} --timeout-ms 300000`.split(' '))
    const documents = command.endsWith('ndjson') ? stdout.split('\n') : [stdout]
    const parsed = documents.filter((text) => text !== '').map((text): unknown => JSON.parse(text))
    lines.push(given(`exit code of ${command}`, String(code)), ...fieldsOf(`json ${command}`, parsed))
  }

  async function sampleWatch(command: string): Promise<void> {
    const line = await showcase.firstLine(command.split(' '))
    if (line !== undefined) lines.push(...fieldsOf(`json ${command}`, [JSON.parse(line)]))
  }

  try {
    await sample('init --fleet --notes -o json')
    // The console tells more of a role that it saw change.
    const url = await openConsole(showcase)
    const [{ token }, variables] = await Promise.all([
      showcase.populate(() => untilListed(url, /"orders"/)),
      promisesOfRun(showcase),
    ])
    // A member reports its messages only some seconds after it has joined. Nothing changes after that.
    await untilListed(url, /"messages":\{/)
    await Promise.all([...questions.map((command) => sample(command, token)), ...watches.map(sampleWatch)])
    lines.push(...variables, ...(await promisesOfConsole(url)))
    await Promise.all(changes.map((command) => sample(command)))
    for (const command of removals) await sample(command)
    return lines
      .filter(({ name }) => !unsteady.test(name))
      .map((line) => (line.name === countedLate.name && line.type === 'number' ? countedLate : line))
  } finally {
    await showcase.close()
  }
}

/** The variables that `run` sets for a job, and its exit code when the job has run already. */
async function promisesOfRun(showcase: Showcase): Promise<readonly PromiseLine[]> {
  const words = ['run', 'backup', '--once-per', '1h', ...patientFlags, '--', 'env']
  const { stdout, code: first } = await showcase.run(words)
  // A report without these variables would silently stop guarding them.
  if (first !== 0) throw new Error(`mandate ${words.join(' ')} exited with ${first}, wanted 0`)
  const { code } = await showcase.run(words)
  return [
    ...(stdout.match(/^MANDATE_\w+/gm) ?? []).map((name) => given(`environment ${name}`, 'string')),
    given('exit code of a second run --once-per', String(code)),
  ]
}

async function openConsole(showcase: Showcase): Promise<string> {
  const url = await showcase.firstLine(['console', '--port', '0'])
  if (url === undefined) throw new Error('mandate console ended without printing its URL')
  await (await fetch(new URL('/api/roles', url))).text()
  return url
}

/** The console reuses its list for a moment. After a minute the samples are taken anyway, to name what is gone. */
async function untilListed(url: string, wanted: RegExp): Promise<void> {
  for (let tries = 0; tries < 600; tries++) {
    const response = await fetch(new URL('/api/roles', url))
    if (!response.ok || wanted.test(await response.text())) return
    await delay(100)
  }
}

async function promisesOfConsole(url: string): Promise<readonly PromiseLine[]> {
  const lines: PromiseLine[] = []
  for (const route of routes) {
    const response = await fetch(new URL(route, url))
    lines.push(
      given(`console ${route}`, String(response.status)),
      ...fieldsOf(`console ${route}`, [await response.json()]),
    )
  }
  return lines
}
