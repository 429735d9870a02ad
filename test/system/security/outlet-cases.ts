/** The command line and the console with credentials, and the control of the search that ends every test. */
import { expect, test } from 'vitest'
import { exitCodes } from '../../../src/cli/exit-codes.js'
import { defineEntity } from '../../../src/entities/index.js'
import { endRunningAfterEach, startMandate } from '../../cli/mandate.js'
import { eventually } from '../../support/eventually.js'
import { freshName } from '../../support/kafka-suites.js'
import { patientFlags } from '../../support/patient-flags.js'
import { Audit } from './audit.js'
import { rightsOf } from './documented-acls.js'
import { placesOf } from './search.js'
import { password, type SecuredBroker, wrongPassword } from './secured-broker.js'

function start({ broker }: Audit, [subcommand = '', ...words]: readonly string[], secret = password) {
  const environment = {
    KAFKA_BROKERS: broker.address,
    KAFKA_SASL_MECHANISM: 'SCRAM-SHA-512',
    KAFKA_SASL_USERNAME: 'app',
    KAFKA_SASL_PASSWORD: secret,
    KAFKA_SSL_CA: broker.ssl.ca,
    KAFKA_SSL_CERT: broker.ssl.cert,
    KAFKA_SSL_KEY: broker.ssl.key,
    KAFKA_SSL_KEY_PASSWORD: broker.ssl.passphrase,
  }
  const flags = ['--log-level', 'debug', ...patientFlags]
  return startMandate([...subcommand.split(' '), ...flags, ...words], { environment })
}

async function exitCodeOf(audit: Audit, words: readonly string[], secret?: string): Promise<number | null> {
  const finished = await start(audit, words, secret).finished
  audit.emitted.commands.push(finished)
  return finished.code
}

async function browse(audit: Audit): Promise<void> {
  const { role, fleet } = audit.names
  const running = start(audit, ['console', '--port', '0'])
  const url = await running.line((line) => line.startsWith('http'))
  const ofFleet = ['members', 'entities', 'entity', 'history'].map(
    (view) => `api/fleet/${view}?fleet=${fleet}&entity=acme`,
  )
  for (const path of ['', 'api/roles', `api/roles/${role}`, `api/runs?role=${role}`, ...ofFleet, 'healthz']) {
    await eventually(async () => {
      const response = await fetch(url + path)
      audit.emitted.console.push([...response.headers], await response.text())
      expect([path, response.status]).toEqual([path, 200])
    })
  }
  const events = await fetch(`${url}api/events`)
  running.process.kill()
  audit.emitted.console.push(await events.text())
  audit.emitted.commands.push(await running.finished)
}

export function outletCases(broker: () => SecuredBroker): void {
  endRunningAfterEach()

  test('the search finds a planted secret in every outlet, and no credential in any', async () => {
    const planted = freshName('planted-secret')
    const audit = new Audit(broker(), { role: planted })
    const config = await audit.userWith([...rightsOf('job observer'), ...rightsOf('fleet observer')], 'app')
    const leader = audit.client()
    await leader.acquire(planted)
    await audit.failure(audit.client({ ...config, clientId: planted }).depose(planted))
    await audit.owner()
    await browse(audit)
    expect(await exitCodeOf(audit, ['describe', planted])).toBe(0)
    expect(await exitCodeOf(audit, ['describe', planted, '--notes'])).toBe(0)
    expect(await exitCodeOf(audit, ['history', planted])).toBe(0)
    audit.emitted.health.push(leader.health())
    const silent = Object.entries(audit.emitted).filter(([, emitted]) => placesOf([planted], emitted).length === 0)
    expect(silent.map(([outlet]) => outlet)).toEqual([])
  })

  test('fleet list shows no count that it does not know, and names the permission that finds a fleet without members', async () => {
    const audit = new Audit(broker(), { topic: freshName('state') })
    const { fleet: name, role, topic = '' } = audit.names
    const fail = (): never => {
      throw new Error('down')
    }
    const Hook = defineEntity({ name, partitions: 1, initial: () => ({}), methods: { fail } })
    const { fleet } = await Hook.serve({ client: audit.client(undefined, { memberId: 'pod' }) })
    await (await audit.client().acquire(role)).send(Hook.message('acme').fail())
    await eventually(async () => (await fleet.backlog()).stuck === 1)
    async function list(format = 'table'): Promise<string> {
      const { code, stdout, stderr } = await start(audit, ['fleet list', '--topic', topic, '-o', format]).finished
      expect(code, stderr).toBe(0)
      return stdout
    }
    await audit.userWith(rightsOf('fleet observer'), 'app')
    expect(await list()).toMatch(new RegExp(`\\n${name} +pod +\\d.* 1: acme\\n`))
    await fleet.leave()
    expect(await list()).toMatch(/^Found no fleet.* DESCRIBE permission on its state topic/)
    await audit.userWith([{ operation: 'DESCRIBE', type: 'Topic', name: '__coordination_fleet-*FLEET*' }], 'app')
    expect(await list()).toMatch(new RegExp(`\\n${name} +- +unknown +unknown\\n`))
    expect(JSON.parse(await list('json')).fleets).toMatchObject([{ fleet: name, stuck: 0, isComplete: false }])
  })

  test('commands show no credential when they succeed, lack a right or are refused', async () => {
    const audit = new Audit(broker())
    const { role, fleet } = audit.names
    await audit.userWith([...rightsOf('member'), ...rightsOf('fleet operator')], 'app')
    await audit.owner()
    expect(await exitCodeOf(audit, ['run', role, '--', 'true'])).toBe(0)
    expect(await exitCodeOf(audit, ['fleet drain', fleet, 'owner', '--stop-serving', '--wait-ms', '120000'])).toBe(0)
    expect(await exitCodeOf(audit, ['doctor'])).toBe(exitCodes.warnings)
    expect(await exitCodeOf(audit, ['describe', 'foreign'])).toBe(exitCodes.refused)
    expect(await exitCodeOf(audit, ['roles'], wrongPassword)).toBe(exitCodes.refused)
  })
}
