/** The threat model of the fleet topic: what the rights for one fleet allow in another one. */
import { Kafka, logLevel } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { encodeFleetKey } from '../../../src/format/fleet/key.js'
import { decodeMemberRow, encodeMemberRow } from '../../../src/format/fleet/member.js'
import { parseEntityName, parseFleetName } from '../../../src/format/fleet/names.js'
import { parseMemberId } from '../../../src/format/names.js'
import { eventually } from '../../support/eventually.js'
import { freshName } from '../../support/kafka-suites.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { Audit, serve } from './audit.js'
import { rightsOf } from './documented-acls.js'
import type { SecuredBroker } from './secured-broker.js'

const topic = '__coordination_fleet'

export function trustCases(broker: () => SecuredBroker): void {
  test('the operator of one fleet can bar a member of another, unless that has a topic of its own', async () => {
    const config = await new Audit(broker()).userWith(rightsOf('fleet operator'))
    const bar = (audit: Audit) =>
      audit.fleet(audit.client(config)).drain('owner', { forGood: true, keepServing: false })
    const beside = new Audit(broker())
    const owner = await beside.owner()
    await bar(beside)
    await eventually(async () => expect(await owner.members()).toMatchObject([{ state: 'gone' }]))

    const apart = new Audit(broker(), { topic: freshName('state') })
    await apart.owner()
    expect(await apart.failure(bar(apart))).toMatchObject({ code: 'UNAUTHORIZED' })
  })

  test('doctor warns if everybody may write to it', async () => {
    const audit = new Audit(broker(), { topic: freshName('state') })
    const client = audit.client()
    const { fleetTopic } = await client.prepareTopic({ fleet: true })
    await audit.userWith([{ operation: 'WRITE', type: 'Topic', name: topic }], '*')
    const warnings = (await client.verify()).filter(
      ({ code, severity }) => code === 'write-held-widely' && severity === 'warning',
    )
    expect(warnings).toMatchObject([{ topic: fleetTopic, found: 'User:* may write' }])
  })

  test('the member of one fleet can change the rows of another, but only in a transaction', async () => {
    const [audit, neighbour] = [new Audit(broker()), new Audit(broker())]
    const owner = await audit.owner()
    const gateway = audit.fleet(audit.client())
    const answer = async (): Promise<string> => {
      await gateway.members()
      return await (await gateway.fetch('acme', '/')).text()
    }
    const fleet = parseFleetName(audit.names.fleet)
    const key = Buffer.from(encodeFleetKey({ kind: 'member', fleet, member: parseMemberId('owner') }))
    const rows = async () => (await readCommittedLog(broker().bootstrap, topic)).filter((row) => row.key?.equals(key))
    const [first] = await rows()
    if (!first?.value) throw new Error('the owner has no row')
    const { partition, offset } = first
    const row = { ...decodeMemberRow(first.value), session: BigInt(offset), address: await serve('neighbour') }
    const forged = { key, value: Buffer.from(encodeMemberRow(row)), partition }

    const config = await neighbour.userWith(rightsOf('fleet member'))
    const kafka = new Kafka({ ...config, connectionTimeout: 120_000, logLevel: logLevel.NOTHING })
    const producer = kafka.producer()
    onTestFinished(() => producer.disconnect())
    await producer.connect()
    await producer.send({ topic, messages: [forged] })
    expect(await answer()).toBe('owner')
    await eventually(async () => expect((await rows()).at(-1)?.value).not.toEqual(forged.value))

    const entity = Buffer.from(encodeFleetKey({ kind: 'entity', fleet, entity: parseEntityName(fleet, 'globex') }))
    const transactional = kafka.producer({ transactionalId: `${neighbour.names.fleet}/tool` })
    onTestFinished(() => transactional.disconnect())
    await transactional.connect()
    const transaction = await transactional.transaction()
    await transaction.send({ topic, messages: [forged, { key: entity, value: 'unreadable', partition }] })
    await transaction.commit()
    await eventually(async () => expect(await answer()).toBe('neighbour'))
    expect(await audit.failure(owner.open('globex'))).toMatchObject({ code: 'NOT_OWNER' })
  })
}
