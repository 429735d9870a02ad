/** `forward`, `forwardUpgrade` and `fetch` in a fleet that is owned by partition, from members and from a gateway without its options. */
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import type { Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { clock, useCluster, withOrders } from '../../support/memory.js'
import { nameIn, partitions } from '../partitions/pods.js'
import { call, driven, gateway, member, type Pod } from './http-members.js'

useCluster(withOrders)

// The pods of these tests never call `update`, so their state has the type `never`.
const byPartition = { placement: 'partition', durable: { initial: () => ({}) as never, partitions } } as const
const [ofA, ofB] = [nameIn(0), nameIn(3)]

async function stage(): Promise<{ a: Pod; b: Pod; edge: Pod }> {
  const [a, b] = [await member('a', byPartition), await member('b', byPartition)]
  await clock.advance(2_000)
  const edge = await gateway('edge')
  for (const [name, pod] of Object.entries({ a, b, edge })) {
    pod.server.on('upgrade', (incoming: IncomingMessage, socket: Socket, head: Buffer) => {
      const greeting = `HTTP/1.1 101 Switching Protocols\r\nUpgrade: raw\r\nConnection: Upgrade\r\n\r\n${name}`
      void pod.fleet
        .forwardUpgrade(incoming.url?.slice(1) ?? '', incoming, socket, head)
        .then((isAnswered) => isAnswered || socket.end(greeting))
    })
  }
  return { a, b, edge }
}

/** Each way resolves with the member that served the entity, or with the text of a refusal. */
const ways = {
  forward: async ({ address }: Pod, entity: string) => (await call(`${address}/${entity}`)).body.split(':')[0],
  fetch: async ({ fleet }: Pod, entity: string) =>
    (await (await fleet.fetch(entity, `/${entity}`)).text()).split(':')[0],
  async forwardUpgrade({ address }: Pod, entity: string) {
    const asked = request(`${address}/${entity}`, { agent: false, headers: { connection: 'Upgrade', upgrade: 'raw' } })
    const refused = once(asked, 'response').then(([response]) => text(response))
    const taken = once(asked.end(), 'upgrade').then(async ([, socket, head]) => `${head}${await text(socket)}`)
    return await Promise.race([taken, refused])
  },
}

test.each(Object.entries(ways))("%s reaches the partition's owner from every process", async (_, reach) => {
  const { a, b, edge } = await stage()
  for (const pod of [a, b, edge]) {
    expect(await driven(Promise.all([reach(pod, ofA), reach(pod, ofB)]))).toEqual(['a', 'b'])
  }
})

test('a gateway sends each request straight to the owner', async () => {
  const { a, b, edge } = await stage()
  for (const partition of [0, 1, 2, 3]) await driven(ways.forward(edge, nameIn(partition)))
  const entitiesAt = ({ seen }: Pod) => seen.map(({ url }) => url?.slice(1))
  expect([entitiesAt(a), entitiesAt(b)]).toEqual([[0, 1].map(nameIn), [2, 3].map(nameIn)])
})

test.each<[string, (pods: { a: Pod; edge: Pod }) => Promise<unknown>]>([
  ['is moved', ({ edge }) => edge.fleet.move(ofA, { to: 'b' })],
  ['is drained', ({ edge }) => edge.fleet.drain('a')],
  ['goes with a member that leaves', ({ a }) => a.fleet.leave()],
])('no request fails while a partition %s', async (_, move) => {
  const pods = await stage()
  const callers = Object.values(pods).flatMap((pod) => [ways.forward, ways.fetch].map((way) => () => way(pod, ofA)))
  const first = await driven(Promise.all(callers.map((reach) => reach())))
  const untilMoved = callers.map(async (reach) => {
    let served = await reach()
    while (served === 'a') served = await reach()
    return served
  })
  const [last] = await driven(Promise.all([Promise.all(untilMoved), move(pods)]))
  expect([new Set(first), new Set(last)]).toEqual([new Set('a'), new Set('b')])
})
