/** Where `forward` sends requests while members come, leave, lag and die. */
import { once } from 'node:events'
import { describe, expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { clock, cluster, useCluster, withOrders } from '../../support/memory.js'
import type { Answer, Pod } from './http-members.js'
import {
  call,
  driven,
  gateway,
  leaseMs,
  member,
  nextRequest,
  ownerAndOther,
  stopListening,
  tenants,
} from './http-members.js'

useCluster(withOrders)

const ask = (pod: Pod, entity = 'acme', headers = {}): Promise<Answer> =>
  call(`${pod.address}/${encodeURIComponent(entity)}`, { method: 'POST', headers }, 'hello')
const unserved = (why: string) => ({ status: 503, headers: { 'retry-after': '1' }, body: expect.stringContaining(why) })

/** Who responds for each tenant when this pod is asked. */
async function ownersVia(pod: Pod, headers = {}): Promise<readonly string[]> {
  const responses = await driven(Promise.all(tenants.map((tenant) => ask(pod, tenant, headers))))
  return responses.map(({ body }, index) => body.replace(`:${tenants[index]}:hello`, ''))
}

test('any process brings a request to the one owner in one hop at most', async () => {
  const pods = [await gateway('gate'), await member('a'), await member('b'), await member('c')]
  const owners = []
  for (const pod of pods) owners.push(await ownersVia(pod))
  expect(new Set(owners[0])).toEqual(new Set(['a', 'b', 'c']))
  expect(owners).toEqual(Array(4).fill(owners[0]))
  expect(pods.flatMap(({ seen }) => seen)).toHaveLength(tenants.length * (4 + 3))
})

test.each(['load', 'count', 'here'] as const)(
  'six members that are asked at once start an entity once, by %s',
  async (placement) => {
    let starts = 0
    const pods = []
    for (const name of 'abcdef') pods.push(await member(name, { placement, start: () => void starts++ }))
    const responses = await driven(Promise.all(pods.map((pod) => ask(pod))))
    expect([...new Set(responses.map(({ body }) => body))]).toEqual([expect.stringMatching(/^.:acme:hello$/)])
    expect(starts).toBe(1)
  },
)

test('a member that was named takes the entity although its own placement names another', async () => {
  const { owner, other } = await ownerAndOther()
  const gate = await gateway('gate', { placement: 'count' })
  await ownersVia(gate)
  expect([...owner.seen, ...other.seen]).toHaveLength(tenants.length)
})

test('a gateway spreads a burst by count before any claim has committed', async () => {
  await member('a')
  await member('b')
  const gate = await gateway('gate', { placement: 'count' })
  const owners = await ownersVia(gate)
  for (const name of 'ab')
    expect(owners.filter((owner) => owner === name).length).toBeGreaterThanOrEqual(tenants.length / 4)
})

test('a new version gets the entities of a member that leaves', async () => {
  const [leaver] = [await member('a', { version: '1' }), await member('b', { version: '1', weight: 2 })]
  const before = await ownersVia(leaver)
  await member('new', { version: '2', weight: 2 })
  await clock.settle(leaver.fleet.leave())
  expect(before).toContain('a')
  expect(await ownersVia(leaver)).toEqual(before.map((owner) => (owner === 'a' ? 'new' : owner)))
})

test('a gateway makes no topic, and finds the fleet a second after it was made', async () => {
  const gate = await gateway('gate')
  expect(await driven(ask(gate))).toMatchObject(unserved('no member'))
  expect(() => cluster.committed('__coordination_fleet')).toThrow()
  await member('a')
  await clock.advance(1_000)
  expect((await driven(ask(gate))).body).toBe('a:acme:hello')
})

test('a gateway that loses Kafka goes on routing, and one that never reached it says so', async () => {
  await ownerAndOther()
  const [early, late] = [await gateway('early'), await gateway('late')]
  await driven(ask(early))
  await clock.advance(100)
  for (const { link } of [early, late]) link.cut()
  await clock.advance(leaseMs + 1_000)
  expect((await driven(ask(early))).body).toBe('owner:acme:hello')
  const response = ask(late)
  await once(late.server, 'request')
  await clock.advance(leaseMs)
  expect(await response).toMatchObject(unserved('not been read'))
})

test('a member that lags reads as far as the sender before it judges', async () => {
  const { owner, other } = await ownerAndOther()
  other.link.silence()
  await clock.settle(owner.fleet.leave())
  other.server.once('request', () => clock.setTimer(200, () => other.link.heal()))
  expect((await driven(ask(owner))).body).toBe('other:acme:hello')
  expect(owner.seen).toHaveLength(1)
})

describe('a member that leaves', () => {
  test('finishes the request that it has let in, passes later ones on, and claims nothing more', async () => {
    const { owner } = await ownerAndOther()
    const { serve } = owner
    const first = ask(owner)
    const { incoming, response } = await driven(nextRequest(owner))
    const left = owner.fleet.leave()
    // The entity is served until the log shows that the member leaves.
    await clock.advance(250)
    const second = ask(owner)
    expect(new Set(await ownersVia(owner))).toEqual(new Set(['other']))
    serve(incoming, response)
    expect((await driven(first)).body).toBe('owner:acme:hello')
    expect((await driven(second)).body).toBe('other:acme:hello')
    await driven(left)
    expect((await driven(ask(owner))).body).toBe('other:acme:hello')
  })

  test('responds with 503 once its client is closed', async () => {
    const { owner } = await ownerAndOther()
    await clock.settle(owner.client.close())
    expect(await driven(ask(owner))).toMatchObject(unserved('stopping'))
  })
})

describe('a member that accepts no connection', () => {
  test('keeps what it owns until it leaves, and others take the vacant entities with their whole bodies', async () => {
    const { owner, other } = await ownerAndOther()
    stopListening(owner.server)
    for (let count = 0; count < 2; count++)
      expect(await driven(ask(other))).toMatchObject(unserved('cannot be reached'))
    expect(other.warnings).toEqual([expect.stringMatching(/'owner' accepts no connection.*ECONNREFUSED/)])
    expect(new Set(await ownersVia(await gateway('gate')))).toEqual(new Set(['other']))
    expect(other.seen.map(({ headers }) => headers['mandate-unreachable'])).toContain(owner.address)
    await clock.settle(owner.fleet.leave())
    expect((await driven(ask(other))).body).toBe('other:acme:hello')
  })

  test("gets no vacant entity on a caller's word, and loses none by it", async () => {
    const { owner, other } = await ownerAndOther()
    const headers = { 'mandate-unreachable': `${other.address}, ${owner.address}/acme` }
    expect(new Set(await ownersVia(other, headers))).toEqual(new Set(['other']))
    expect((await driven(ask(other, 'acme', headers))).body).toBe('owner:acme:hello')
  })
})

test('a request at a frozen owner ends with its lease, and the next one is served within a second', async () => {
  const { owner, other } = await ownerAndOther()
  const stuck = ask(other)
  await driven(nextRequest(owner))
  owner.link.cut()
  await clock.advance(leaseMs + 1_000)
  expect(await stuck).toMatchObject({ status: 502, body: expect.stringContaining('unknown') })
  expect((await driven(ask(other))).body).toBe('other:acme:hello')
})

test.each([false, true])('a route in a circle ends after five hops (redirect: %s)', async (redirect) => {
  const gate = await gateway('gate', { redirect })
  await member('twin', { address: gate.address })
  const response = await driven(fetch(`${gate.address}/acme?page=1`))
  expect([response.status, gate.seen.length]).toEqual([503, 6])
  expect(await response.text()).toContain('an address of its own')
})

test('a redirect keeps method, body and query', async () => {
  const { owner, other } = await ownerAndOther({ redirect: true })
  const response = await driven(fetch(`${other.address}/acme?q=a%20b+c`, { method: 'PUT', body: 'hello' }))
  expect(response.url).toContain(`${owner.address}/acme?q=a%20b+c&mandate-route=1.`)
  expect([await response.text(), owner.seen[0]?.method]).toEqual(['owner:acme:hello', 'PUT'])
})

test('nonsense in the routing headers neither delays nor misleads a request', async () => {
  const { owner, other } = await ownerAndOther()
  await driven(ask(other))
  const topicId = String(owner.seen[0]?.headers['mandate-route']).split('.')[3]
  const far = '9'.repeat(19)
  const routes = [
    '',
    'x',
    '-1.0.0.',
    '99.0.0.',
    '1.NaN.1e9.',
    `1.0.${far}.${topicId}`,
    `4.${far}.${far}.other`,
    ','.repeat(4_000),
    ['1.0.0.', '2.0.0.'],
  ]
  for (const route of routes) {
    const before = clock.monotonicNow()
    const { body } = await driven(ask(other, 'acme', { 'mandate-route': route, 'mandate-unreachable': route }))
    expect([route, body]).toEqual([route, 'owner:acme:hello'])
    expect(clock.monotonicNow() - before).toBeLessThan(1_000)
  }
})

test('any text names an entity, through three restarts of its owner', async () => {
  const names = ['a b', 'a/b', 'a%2Fb', 'a?b#c', 'A', 'a', 'ä', '角色🙂', 'a\r\nb: c', '__proto__']
  const gate = await gateway('gate')
  for (let restarts = 0; restarts <= 3; restarts++) {
    const pod = await member('pod')
    const forwarded = names.map(async (name) => (await ask(gate, name)).body)
    const fetched = names.map(async (name) => (await gate.fleet.fetch(name, `/${encodeURIComponent(name)}`)).text())
    expect(await driven(Promise.all(forwarded))).toEqual(names.map((name) => `pod:${name}:hello`))
    expect(await driven(Promise.all(fetched))).toEqual(names.map((name) => `pod:${name}:`))
    expect(await clock.settle(gate.fleet.members())).toMatchObject([{ owned: names.length }])
    await clock.settle(pod.client.close())
  }
  expect(await ask(gate, 'x'.repeat(300))).toMatchObject({ status: 400, body: expect.stringContaining('241') })
  for (const name of ['', '/orders/1']) expect((await ask(gate, name)).status).toBe(400)
})

test("the error of start is the program's to handle", async () => {
  await member('a', { start: () => Promise.reject(new Error('no database')) })
  expect(await driven(ask(await gateway('gate')))).toMatchObject({ status: 500, body: 'Error: no database' })
})

test('a claim that Kafka does not take gets 503', async () => {
  const pod = await member('a')
  const when = ({ request }: ArrivedRequest) =>
    request.api === 'Produce' && request.topics[0]?.topic === '__coordination_fleet'
  const refusal = cluster.rule({ when, times: Number.POSITIVE_INFINITY }, { do: 'answer', errorCode: 19 })
  const response = ask(pod)
  await driven(refusal.hit())
  await clock.advance(leaseMs)
  expect(await response).toMatchObject(unserved(''))
})

test('an owner without an address is reported as such', async () => {
  const { other } = await ownerAndOther({ address: undefined })
  expect(await driven(ask(other))).toMatchObject(unserved('without an address'))
})

test('an address that nobody can call is refused at construction', async () => {
  const { client } = await gateway('gate')
  const at = (address: string) => () => new Fleet({ client, name: 'tenants', address })
  expect(at('http://undefined:3000')).toThrow('not set')
  expect(at('http://pod:3000/api')).toThrow('without a path')
  expect(at('http://me:secret@pod')).toThrow(/^(?!.*secret).*without a user/)
  expect(at('https://[::1]:3000/')).not.toThrow()
})

test('a slip in the options of a call is named', async () => {
  const { fleet } = await member('a')
  await expect(fleet.open('acme', { exclusiv: true } as never)).rejects.toThrow('exclusiv')
  await expect(fleet.open('acme', { exclusive: 'no' } as never)).rejects.toThrow('true or false')
  await expect(fleet.join({ signal: 5 } as never)).rejects.toThrow('AbortSignal')
  expect(() => new Fleet({ name: 'tenants' } as never)).toThrow('wanted a CoordinationClient')
})
