/** Release 0.3.0, which knows no `placement: 'partition'`, in and beside a fleet that is owned by partition. */

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pathToFileURL } from 'node:url'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import * as fleets from '../../../src/fleet/index.js'
import { encodeFleetKey } from '../../../src/format/fleet/key.js'
import { decodeMemberRow } from '../../../src/format/fleet/member.js'
import { parseFleetName } from '../../../src/format/fleet/names.js'
import { parseMemberId } from '../../../src/format/names.js'
import * as clients from '../../../src/index.js'
import { namesIn, partitions } from '../../fleet/partitions/pods.js'
import { eventually } from '../../support/eventually.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds } from '../../support/kinds.js'
import { committedRecords } from '../../support/live-member.js'
import { projectPath } from '../../support/project-root.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { buildOlder, durableRelease, olderPath } from './older-build.js'

type Library = Pick<typeof clients, 'CoordinationClient'> & Pick<typeof fleets, 'Fleet'>
type Wallet = { balance: number }
type Options = Partial<fleets.FleetOptions<undefined, Wallet>>

interface Pod {
  readonly memberId: string
  readonly client: clients.CoordinationClient
  readonly fleet: fleets.Fleet<undefined, Wallet>
  readonly url: string
}

const current: Library = { ...clients, ...fleets }
const durable = { initial: () => ({ balance: 100 }), partitions }
const byPartition: Options = { placement: 'partition', durable }
const oneInEach = Array.from({ length: partitions }, (_, partition) => namesIn(partition, 1)).flat()
let released: Library

beforeAll(async () => {
  await buildOlder(durableRelease)
  const load = (path: string) => import(pathToFileURL(projectPath('build', olderPath(durableRelease, path))).href)
  released = { ...(await load('src/index.js')), ...(await load('src/fleet/index.js')) }
})

async function debit({ fleet }: Pick<Pod, 'fleet'>, entity: string, id?: string): Promise<number> {
  await using wallet = await fleet.open(entity)
  return await wallet.update((state) => --state.balance, id === undefined ? {} : { id })
}

async function listening(): Promise<{ server: Server; url: string }> {
  const server = createServer().listen(0, '127.0.0.1')
  onTestFinished(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return { server, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
}

describe.each(kinds())('$name', ({ kind }) => {
  describeWithKafka('release 0.3.0 and a fleet by partition', kind, (cluster) => {
    /** A process of the fleet `name`. It responds to a request for `/ENTITY` with its id and the balance after a debit. */
    async function pod(library: Library, name: string, options: Options = {}): Promise<Pod> {
      const memberId = freshName('pod')
      const { server, url } = await listening()
      const client = new library.CoordinationClient({ kafka: kafkaAt(cluster().bootstrap), memberId })
      onTestFinished(() => client.close())
      const fleet = new library.Fleet<undefined, Wallet>({ client, name, address: url, ...options })
      const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
        const entity = request.url?.slice(1) ?? ''
        if (await fleet.forward(entity, request, response)) return
        response.end(`${memberId} ${await debit({ fleet }, entity).catch(String)}`)
      }
      server.on('request', (request, response) => void respond(request, response))
      return { memberId, client, fleet, url }
    }

    async function joined(...given: Parameters<typeof pod>): Promise<Pod> {
      const made = await pod(...given)
      await made.fleet.join()
      return made
    }

    const stateOf = async (name: string): Promise<readonly string[]> =>
      (await readCommittedLog(cluster().bootstrap, `__coordination_fleet-${name}`)).map(
        ({ key, value }) => `${key} ${value}`,
      )

    test('its durable member and its init are refused, and write nothing', async () => {
      const name = freshName('wallets')
      const { client } = await pod(current, name)
      await client.prepareTopic({ durable: [name], statePartitions: partitions, placement: 'partition' })
      const old = await pod(released, name, { durable })
      const refusal = { code: 'TOPIC', setting: '/partitions' }
      await expect(old.fleet.join()).rejects.toMatchObject(refusal)
      await expect(old.client.prepareTopic({ durable: [name] })).rejects.toMatchObject(refusal)
      expect(await old.fleet.members()).toEqual([])
      expect(await stateOf(name)).toEqual([
        '/placement {"version":0,"placement":"partition"}',
        '/partitions {"version":1,"partitions":4}',
      ])
    })

    test('its member without durable takes no state from the owner, which releases the rows that it hands over', async () => {
      const name = freshName('wallets')
      const owner = await joined(current, name, byPartition)
      const old = await joined(released, name, { placement: 'here', idleMs: 600_000 })
      expect(await debit(owner, 'acme')).toBe(99)
      const held = await owner.fleet.open('acme')
      // It hands over only entities that are in use.
      const claimed = await old.fleet.open('acme')
      claimed.signal.addEventListener('abort', () => void claimed.close())
      await expect(debit(old, 'acme')).rejects.toThrow(/durable|update/)
      expect(await debit(owner, 'acme')).toBe(98)
      const claims = `'${old.memberId}' claims single entities`
      await eventually(() => expect(owner.fleet.health().problem).toContain(claims))
      expect(held.signal.reason).toBeUndefined()
      await held.close()
      expect(await (await owner.fleet.fetch('acme', '/acme')).text()).toBe(`${owner.memberId} 97`)

      await old.fleet.leave()

      const owners = async () => (await old.fleet.history('acme')).map((term) => term.owner)
      // The cleaner of the shared fleet topic may have removed the first owner's row.
      const histories = [[old.memberId, owner.memberId], [owner.memberId]]
      await eventually(async () => expect(histories).toContainEqual(await owners()))
      await eventually(async () => expect((await old.fleet.describe('acme')).owner).toBeUndefined())
      expect(await debit(owner, 'acme')).toBe(96)
      expect((await stateOf(name)).filter((record) => record.startsWith('acme'))).toEqual(
        [99, 98, 97, 96].map((balance) => `acme {"balance":${balance}}`),
      )
    })

    test('its gateway reads rows with ready partitions, and reaches each owner by fetch and by forward', async () => {
      const name = freshName('wallets')
      const gateway = await pod(released, name)
      const a = await joined(current, name, byPartition)
      await Promise.all(oneInEach.map((entity) => eventually(() => debit(a, entity, 'first'))))
      const unreadable: unknown[] = []
      const record = (message: unknown): void => void unreadable.push(message)
      subscribe('mandate:unreadable-record', record)
      onTestFinished(() => void unsubscribe('mandate:unreadable-record', record))
      expect(await gateway.fleet.members()).toHaveLength(1)
      const b = await joined(current, name, byPartition)
      await eventually(async () => expect(await gateway.fleet.members()).toMatchObject([{ owned: 2 }, { owned: 2 }]))

      const key = encodeFleetKey({ kind: 'member', fleet: parseFleetName(name), member: parseMemberId(b.memberId) })
      const rows = (await committedRecords(cluster().bootstrap, '__coordination_fleet')).flatMap((record) =>
        record.value !== null && record.key?.equals(key) ? [decodeMemberRow(record.value)] : [],
      )
      expect(rows.flatMap(({ readyPartitions = [] }) => readyPartitions)).not.toEqual([])
      expect(unreadable).toEqual([])

      for (const [partition, entity] of oneInEach.entries()) {
        const { owner } = await gateway.fleet.describe(`/@state/${partition}`)
        expect(await (await gateway.fleet.fetch(entity, `/${entity}`)).text()).toBe(`${owner} 98`)
        expect(await (await fetch(`${gateway.url}/${entity}`)).text()).toBe(`${owner} 97`)
      }
    })

    test('the topic that it wrote opens unchanged by entity, and not by partition', async () => {
      const name = freshName('wallets')
      const old = await joined(released, name, { durable })
      expect(await debit(old, 'acme', 'first')).toBe(99)
      await old.fleet.leave()
      const written = await stateOf(name)

      await expect(joined(current, name, byPartition)).rejects.toMatchObject({ setting: 'placement', found: 'entity' })
      const young = await joined(current, name, { durable })
      expect(await stateOf(name)).toEqual(written)
      expect([await debit(young, 'acme', 'first'), await debit(young, 'acme', 'second')]).toEqual([99, 98])
    })
  })
})
