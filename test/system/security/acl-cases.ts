/** Each documented user with exactly its rights, and without each of them in turn. Only the long form also takes inherited rights away. */
import { Readable } from 'node:stream'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { defineEntity } from '../../../src/entities/index.js'
import { exportFleet } from '../../../src/fleet/backup/export.js'
import { importFleet } from '../../../src/fleet/backup/import.js'
import { storedState } from '../../../src/fleet/observe/stored-state.js'
import type { CoordinationClient } from '../../../src/index.js'
import { eventually } from '../../support/eventually.js'
import { isLongForm } from '../../support/form.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { freshName } from '../../support/kafka-suites.js'
import { kafkaHas } from '../../support/kinds.js'
import { Audit, serve } from './audit.js'
import { documentedUsers, grantOf, type Right, rightsOf } from './documented-acls.js'
import { placesOf } from './search.js'
import type { SecuredBroker } from './secured-broker.js'
import { countOnce, emptyInbox, record, uses } from './uses.js'

const isSameResource = (a: Right, b: Right): boolean => a.type === b.type && a.name === b.name
const includesDescribe = ({ operation }: Right): boolean => operation === 'READ' || operation === 'WRITE'

/** Each way to lack one right. A broker refuses an earlier request if the user may not even describe the resource, so that is a case of its own. */
function lacksOf(who: string): readonly { title: string; missing: Right; permissions: readonly Right[] }[] {
  const all = rightsOf(who)
  const tested = all.filter((right) => isLongForm || right.who === who)
  return tested.flatMap((missing) => {
    const permissions = all.filter((right) => right !== missing)
    const beside = permissions.filter((right) => isSameResource(right, missing))
    if (missing.operation === 'DESCRIBE' && beside.some(includesDescribe)) return []
    const lack = { title: `${missing.operation} on ${missing.type} ${missing.name}`, missing, permissions }
    if (beside.length > 0 || !includesDescribe(missing)) return [lack]
    return [
      lack,
      {
        title: `${lack.title}, with DESCRIBE`,
        missing,
        permissions: [...permissions, { ...missing, operation: 'DESCRIBE' }],
      },
    ]
  })
}

function expectedError(who: string, missing: Right, { names }: Audit): object {
  const wanted = missing.operation === 'DESCRIBE' && missing.type === 'Topic' ? 'READ' : missing.operation
  const operation = wanted.replace(/([A-Z])([A-Z]*)_?/g, (_, first: string, rest: string) => first + rest.toLowerCase())
  const { resourceName } = grantOf(missing, names)
  const type = missing.type.replace('Id', ' id').toLowerCase()
  const resource = `${type}[^']* '${resourceName}${resourceName.endsWith('/') ? '' : "'"}`
  const message = expect.stringMatching(`${operation} on (all )?${resource}`)
  const unauthorized = { code: 'UNAUTHORIZED', operation, resource: expect.stringMatching(resource), message }
  const writesState = who === 'durable member' || who === 'message sender'
  const isOfState = writesState && missing.who === who && missing.operation === 'WRITE'
  const isOfRecord = isOfState || resourceName === names.output || (resourceName === names.input && who === 'consumer')
  return isOfRecord ? { code: 'REFUSED', topic: resourceName, message, cause: unauthorized } : unauthorized
}

export function aclCases(broker: () => SecuredBroker): void {
  test('every documented user is tested', () => {
    expect([...Object.keys(uses), 'doctor'].toSorted()).toEqual(documentedUsers.toSorted())
  })

  describe.each(Object.entries(uses))('%s', (who, use) => {
    const newAudit = (): Audit => new Audit(broker(), who.endsWith('installer') ? { topic: freshName('state') } : {})

    test('works with exactly the documented rights', async () => {
      const audit = newAudit()
      await use(audit.client(await audit.userWith(rightsOf(who))), audit)
      expect(placesOf(['AUTHORIZATION_FAILED'], audit.emitted)).toEqual([])
    })

    for (const { title, missing, permissions } of lacksOf(who)) {
      test(`is told that it lacks ${title}`, async () => {
        const audit = newAudit()
        const error = await audit.failure(use(audit.client(await audit.userWith(permissions)), audit))
        expect(error).toMatchObject(expectedError(who, missing, audit))
      })
    }
  })

  test.each(['member', 'fleet member'])('the rights of a %s are enough to take over from a dead one', async (who) => {
    const audit = new Audit(broker())
    const proxy = await startFrameProxy(broker().bootstrap)
    onTestFinished(() => proxy.close())
    async function write(client: CoordinationClient): Promise<bigint> {
      const fleet = who === 'member' ? undefined : audit.fleet(client)
      await fleet?.join()
      return await eventually(async () => {
        const holder = await (fleet?.open('acme') ?? client.acquire(audit.names.role))
        await holder.send(record)
        return holder.term
      })
    }
    const timing = { leaseMs: 3_000, transactionTimeoutMs: 30_000 }
    const term = await write(audit.client({ brokers: [...proxy.bootstrap] }, timing))
    await proxy.close()
    expect(await write(audit.client(await audit.userWith(rightsOf(who)), timing))).toBeGreaterThan(term)
  })

  if (kafkaHas('the age of a lease', '3.8')) {
    test('the rights of an observer are enough to tell a live lease from an expired one at once', async () => {
      const audit = new Audit(broker())
      const { role } = audit.names
      const observer = await audit.userWith(rightsOf('observer'))
      const proxy = await startFrameProxy(broker().bootstrap)
      onTestFinished(() => proxy.close())
      async function expectFirstStates(wanted: string): Promise<void> {
        const calls = [
          (client: CoordinationClient) => client.describe(role),
          async (client: CoordinationClient) => (await client.roles()).find((status) => status.role === role),
          async (client: CoordinationClient) => (await client.watch(role).next()).value,
        ]
        for (const ask of calls) {
          // Probes give up within a second, so on a slow machine another client is asked.
          const state = await eventually(async () => {
            await using client = audit.client(observer)
            const status = await ask(client)
            return status?.state !== 'unproven' && status?.state
          })
          expect(state).toBe(wanted)
        }
      }
      const healthy = await audit.client().acquire(role, { leaseMs: 900_000 })
      await expectFirstStates('held')
      await healthy.resign()
      const leaseMs = 10_000
      await audit.client({ brokers: [...proxy.bootstrap] }).acquire(role, { leaseMs })
      await proxy.close()
      await delay(leaseMs + 2_000)
      await expectFirstStates('expired')
      expect(placesOf(['AUTHORIZATION_FAILED'], audit.emitted)).toEqual([])
    })
  }

  test('the documented rights are enough to serve, to call and to feed', async () => {
    const fleet = freshName('fleet')
    const audit = new Audit(broker(), { fleet, group: `mandate-feed-${fleet}` })
    const clientWith = async (rights: readonly Right[]) => audit.client(await audit.userWith(rights))
    const Counter = defineEntity({
      name: fleet,
      partitions: 1,
      initial: () => ({ count: 0 }),
      methods: { add: (state, amount: number) => (state.count += amount) },
      reads: { count: (state) => state.count },
    })
    await emptyInbox(audit)
    await Counter.serve({ client: await clientWith(rightsOf('durable member')) })
    const counter = Counter.connect({ client: await clientWith(rightsOf('gateway')) }).get('acme')
    expect(await counter.add(1)).toBe(1)

    const onState = rightsOf('durable member').filter(({ who }) => who === 'durable member')
    const feeder = Counter.connect({ client: await clientWith([...rightsOf('shard reader'), ...onState]) })
    const stop = new AbortController()
    const options = { deadLetters: audit.names.output, signal: stop.signal }
    await Promise.all([
      feeder.feed(audit.names.input, () => Counter.message('acme').add(10), options),
      eventually(async () => expect(await counter.count()).toBe(11)).finally(() => stop.abort()),
    ])
    expect(placesOf(['AUTHORIZATION_FAILED'], audit.emitted)).toEqual([])
  })

  test('the documented rights are enough to export and to import', async () => {
    const [source, target] = [new Audit(broker()), new Audit(broker())]
    const onState = (operation: string): Right => ({ operation, type: 'Topic', name: '__coordination_fleet-*FLEET*' })
    await countOnce(source.client(), source)
    const exporter = source.client(await source.userWith([...rightsOf('state reader'), onState('DESCRIBE_CONFIGS')]))
    const importer = target.client(await target.userWith([...rightsOf('durable member'), onState('CREATE')]))
    const pieces: string[] = []
    const options = { isLive: false, timeoutMs: 120_000, write: async (text: string) => void pieces.push(text) }
    await exportFleet(internalsOf(exporter), source.names.fleet, options)
    const imported = await importFleet(importer, target.names.fleet, () => Readable.from(pieces), options)
    expect(imported).toMatchObject({ entities: 1, terms: { kind: 'unknown' } })

    const onFleets: Right = { operation: 'DESCRIBE', type: 'Topic', name: '__coordination_fleet' }
    const rights = [...rightsOf('state reader'), onState('DESCRIBE_CONFIGS'), onFleets]
    pieces.length = 0
    await exportFleet(internalsOf(source.client(await source.userWith(rights))), source.names.fleet, options)
    const withoutFleetTopic = new Audit(broker(), { topic: freshName('state') })
    await withoutFleetTopic.client().prepareTopic()
    for (const [audit, kind] of [
      [new Audit(broker()), 'above-source'],
      [withoutFleetTopic, 'failed'],
    ] as const) {
      const client = audit.client(await audit.userWith([...rightsOf('durable member'), onState('CREATE')]))
      const result = await importFleet(client, audit.names.fleet, () => Readable.from(pieces), options)
      expect(result).toMatchObject({ entities: 1, terms: { kind } })
    }
  })

  test('the same rights are enough for a fleet that is owned by partition', async () => {
    const audit = new Audit(broker(), { topic: freshName('state') })
    const { fleet: name } = audit.names
    const clientOf = async (who: string) => audit.client(await audit.userWith(rightsOf(who)))
    const installer = await clientOf('durable installer')
    await installer.prepareTopic({ durable: [name], statePartitions: 1, placement: 'partition' })
    const options = { placement: 'partition', address: await serve('owner') } as const
    const member = await countOnce(await clientOf('durable member'), audit, options)
    const gateway = audit.fleet(await clientOf('gateway'))
    expect(await (await gateway.fetch('acme', '/')).text()).toBe('owner')
    const reader = await clientOf('state reader')
    expect(String((await storedState(reader, name, 'acme')).message?.value)).toBe('{"count":1}')
    await member.forget('acme')
    await member.leave()
    expect(placesOf(['AUTHORIZATION_FAILED'], audit.emitted)).toEqual([])
  })

  test.each(['READ', 'WRITE', 'READ, WRITE'])(
    'a sender without %s on the state topic writes nothing',
    async (lacks) => {
      const audit = new Audit(broker())
      const { role, fleet, output } = audit.names
      const inbox = await emptyInbox(audit)
      const rights = rightsOf('message sender').filter(
        ({ who, operation }) => who === 'member' || !lacks.includes(operation),
      )
      const leadership = await audit.client(await audit.userWith(rights)).acquire(role)
      const order = (value: string) => ({ topic: output, messages: [{ key: role, value }] })
      const error = await audit.failure(leadership.send([order('refused'), inbox.message('acme', 'hello')]))
      const named = new RegExp(`(${lacks.replace(', ', '|')}) on topic '__coordination_fleet-${fleet}'`, 'i')
      expect(error).toMatchObject({ message: expect.stringMatching(named) })
      await leadership.send(order('later'))
      expect(await inbox.messages('acme')).toEqual({ total: 0, messages: [] })
      const written: string[] = []
      for await (const { messages } of audit.client().read(output, { until: 'end' })) {
        written.push(...messages.filter(({ key }) => String(key) === role).map(({ value }) => String(value)))
      }
      expect(written).toEqual(['later'])
    },
  )

  test('doctor checks a state topic with READ and DESCRIBE_CONFIGS, and does not see it without any', async () => {
    const audit = new Audit(broker(), { topic: freshName('state') })
    await audit.client().prepareTopic({ durable: [audit.names.fleet], statePartitions: 1 })
    const rights = rightsOf('durable member').filter(({ who }) => who === 'durable member')
    async function findingsWith(...operations: readonly string[]): Promise<readonly string[]> {
      const granted = rights.filter(({ operation }) => operations.includes(operation))
      const findings = await audit.client(await audit.userWith([...rightsOf('doctor'), ...granted])).verify()
      return findings.filter(({ topic }) => topic?.endsWith(audit.names.fleet)).map(({ code }) => code)
    }
    expect(await findingsWith()).toEqual([])
    expect(await findingsWith('READ', 'DESCRIBE_CONFIGS')).toEqual(['write-held-widely', 'topic-size'])
    expect(await findingsWith('READ')).toEqual(['permission-missing', 'write-held-widely', 'topic-size'])
    expect(await findingsWith('DESCRIBE_CONFIGS', 'WRITE')).toEqual(['write-held-widely', 'not-checked'])
  })

  test('doctor checks everything with the documented rights, and names each that it lacks', async () => {
    const audit = new Audit(broker(), { topic: freshName('state') })
    await audit.client().acquire(audit.names.role)
    async function complaints(permissions: readonly Right[]): Promise<string> {
      const findings = await audit.client(await audit.userWith(permissions)).verify()
      audit.emitted.health.push(findings)
      const lacks = findings.filter(({ code }) => code === 'not-checked' || code === 'permission-missing')
      return lacks.map(({ wanted, remedy }) => `${wanted}; ${remedy}`).join('\n')
    }
    expect(await complaints(rightsOf('doctor'))).toBe('')
    for (const { missing, permissions } of lacksOf('doctor')) {
      const name = missing.type === 'Cluster' ? 'the cluster' : `'${grantOf(missing, audit.names).resourceName}'`
      const mayDescribe = permissions.some((right) => isSameResource(right, missing))
      const operation = mayDescribe ? missing.operation.replace('_', '') : 'DESCRIBE'
      expect.soft(await complaints(permissions)).toMatch(new RegExp(`${operation} on (\\w+ )?${name}`, 'i'))
    }
  })
}
