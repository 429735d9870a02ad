/** A random fleet is exported and imported. Members of the copy then judge it against what was done to the original. */
import { expect, test } from 'vitest'
import { type EntityTurn, Fleet } from '../../../src/fleet/index.js'
import { clock, cluster, failure, freshCluster, newClient, withDelays } from '../../support/memory.js'
import { copyTopic, exported, imported, importing } from './backups.js'

interface State {
  bytes: Buffer
}

interface Sent {
  readonly entity: string
  readonly label: number
  readonly kind: 'message' | 'timer' | 'named'
  readonly dueAt: number
}

const idMs = 100_000
/** By so much an id or an unnamed timer may be late. */
const slackMs = 1_000
const names = ['a', 'eu/b', 'Zoë', '😀', 'line\nbreak', '"', 'f', 'g']
const codec = { encode: ({ bytes }: State) => bytes, decode: (bytes: Uint8Array) => ({ bytes: Buffer.from(bytes) }) }
const below = (limit: number): number => Math.floor(clock.random() * limit)

function fleetOf(name: string, partitions: number, receive?: (state: State, body: unknown, turn: EntityTurn) => void) {
  const client = newClient()
  const migrations = [(): never => expect.unreachable('The shape was lost')]
  const durable = { initial: () => ({ bytes: Buffer.of(0) }), codec, migrations, idMs, partitions, receive }
  return { client, fleet: new Fleet<undefined, State>({ client, name, placement: 'partition', durable }) }
}

async function fillOriginal() {
  const { client, fleet } = fleetOf('wallets', 1 + below(3))
  await fleet.join()
  const states = new Map<string, Buffer>()
  const ids: { entity: string; id: string; result: string; at: number }[] = []
  let sent: Sent[] = []
  for (let label = 0; label < 60; label++) {
    const [entity = '', to = ''] = [names[below(names.length - 1)], names[below(names.length)]]
    const text = Buffer.from(['{"é":"\\\\"}', '\ufeff\ufffd', 'plain'][below(3)] ?? '')
    const bytes = below(2) === 0 ? text : Buffer.from(clock.randomBytes(1 + below(40)))
    const [id, result] = [`id-${label}`, 'ü'.repeat(below(3) * 200)]
    const afterMs = [0, 0, 1 + below(500), 1 + below(20_000), 50_000 + below(3) * 10_000][below(5)] ?? 0
    const isNamed = afterMs > 0 && below(3) === 0
    await using handle = await fleet.open(entity)
    const dueAt = await handle.update(
      (state, turn) => {
        state.bytes = bytes
        if (isNamed) turn.setTimer(`t${label}`, [label], { afterMs })
        else turn.send(fleet.message(to, [label, 'x'.repeat(below(2) * 9_000)], { afterMs }))
        return turn.timer(`t${label}`)?.dueAt
      },
      { id: `first-${id}` },
    )
    await handle.update(() => result, { id, fingerprint: id })
    states.set(entity, bytes)
    ids.push({ entity, id, result, at: clock.wallNow() })
    if (dueAt !== undefined) sent.push({ entity, label, kind: 'named', dueAt })
    else {
      const stored = (await fleet.messages(to)).messages.find(({ body }) => Object(body)[0] === label)
      sent.push({ entity: to, label, kind: afterMs > 0 ? 'timer' : 'message', dueAt: stored?.dueAt ?? Number.NaN })
    }
  }
  await fleet.leave()
  const discarded = sent.filter(({ kind }) => kind !== 'named').slice(0, 3)
  for (const { entity, label } of discarded) {
    const found = (await fleet.messages(entity)).messages.find(({ body }) => Object(body)[0] === label)
    await fleet.discard(entity, found?.id ?? '')
  }
  sent = sent.filter((one) => !discarded.includes(one))
  await client.close()
  return { states, ids, sent }
}

/** The import loses its connections after its first messages, as if it had been killed. */
async function interrupt(text: string, partitions: number): Promise<void> {
  const link = cluster.link()
  const hasMessages = (): boolean => {
    try {
      return cluster.committed(copyTopic).some(({ key }) => String(key).startsWith('/m/'))
    } catch {
      return false
    }
  }
  const rule = cluster.rule({ api: 'Produce', when: hasMessages }, { do: 'drop' })
  const ended = importing(text, { partitions }, newClient({ kafka: link })).catch(() => undefined)
  await clock.settle(Promise.race([rule.hit(), ended]))
  link.cut()
  rule.remove()
}

test.each([1, 2, 3, 4])('a copy has the states, ids, messages and timers of its original (seed %i)', async (seed) => {
  freshCluster({ ...withDelays, seed })
  const { states, ids, sent } = await clock.settle(fillOriginal())
  await clock.advance(below(15_000))
  const { text, isSnapshot, skipped } = await exported({ timerCharacters: seed % 3 === 0 ? 10_000 : undefined })
  expect({ isSnapshot, skipped, isAscii: /^[\n -~]*$/.test(text) }).toEqual({
    isSnapshot: true,
    skipped: 0,
    isAscii: true,
  })
  await clock.advance(below(10_000))
  const partitions = 1 + below(5)
  if (seed % 2 === 0) await interrupt(text, partitions)
  const count = (...kinds: string[]): number => sent.filter(({ kind }) => kinds.includes(kind)).length
  expect(await imported(text, { partitions })).toMatchObject({
    ...{ entities: states.size, messages: count('message'), timers: count('timer', 'named') },
    ...{ partitions, placement: 'partition' },
  })

  const received: { entity: string; label: number; at: number }[] = []
  const { fleet } = fleetOf('copy', partitions, (_, body, { name }) => {
    received.push({ entity: name, label: Object(body)[0], at: clock.wallNow() })
  })
  const senders = (await clock.settle(fleet.messages('g'))).messages.map(({ sender }) => sender)
  for (const sender of senders) expect(sender).toMatch(/^wallets\//)
  await clock.settle(fleet.join())
  const joinedAt = clock.wallNow()
  const update = async <T>(entity: string, read: (state: State) => T, id?: string, fingerprint = id): Promise<T> => {
    await using handle = await fleet.open(entity)
    return await handle.update(read, id === undefined ? {} : { id, fingerprint })
  }
  for (const [entity, bytes] of states) {
    expect(await clock.settle(update(entity, (state) => state.bytes.toString('hex')))).toBe(bytes.toString('hex'))
  }
  for (const [index, { entity, id, result, at }] of ids.entries()) {
    if (index === 0) expect(await failure(update(entity, () => '', id, 'other'))).toMatchObject({ code: 'CONFIG' })
    await clock.advance(Math.max(0, at + idMs - 50 - clock.wallNow()))
    expect(await clock.settle(update(entity, () => 'ran again', id))).toBe(result)
  }
  await clock.advance(slackMs)
  for (const { entity, id } of ids) expect(await clock.settle(update(entity, () => 'expired', id))).toBe('expired')

  expect(received).toHaveLength(sent.length)
  for (const entity of names) {
    // A message runs before a timer of the same millisecond.
    const rankOf = ({ kind, dueAt }: Sent): number => dueAt + (kind === 'message' ? 0 : 0.5)
    const wanted = sent.filter((one) => one.entity === entity).sort((a, b) => rankOf(a) - rankOf(b))
    const got = received.filter((one) => one.entity === entity)
    expect(got.map(({ label }) => label)).toEqual(wanted.map(({ label }) => label))
    for (const [index, { dueAt }] of wanted.entries()) {
      expect(got[index]?.at).toBeGreaterThanOrEqual(dueAt)
      expect(got[index]?.at).toBeLessThan(Math.max(dueAt, joinedAt) + slackMs)
    }
  }
})

test('code without a migration reads the copy of a fleet that has its down', async () => {
  freshCluster(withDelays)
  const migrations = [{ up: (inner: object) => ({ inner }), down: ({ inner }: { inner: object }) => inner }]
  const initial = () => ({ inner: { count: 0 } })
  const fleet = new Fleet({ client: newClient(), name: 'wallets', durable: { initial, migrations, partitions: 1 } })
  const entity = await clock.settle(fleet.join().then(() => fleet.open('a')))
  await clock.settle(entity.update(({ inner }) => ++inner.count).then(() => entity.close()))
  await imported((await exported()).text)
  const copy = new Fleet({ client: newClient(), name: 'copy', durable: { initial: () => ({ count: 0 }) } })
  const first = await clock.settle(copy.stored()[Symbol.asyncIterator]().next())
  expect(first.value).toMatchObject({ state: { count: 1 } })
})
