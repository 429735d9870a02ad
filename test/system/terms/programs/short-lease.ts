/** A process that leads roles and writes under each, and serves durable entities. `../short-lease-groups.ts` starts it. */
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { internalsOf } from '../../../../src/client/internals.js'
import { Fleet } from '../../../../src/fleet/index.js'
import { CoordinationClient, isCoordinationError, type Leadership } from '../../../../src/index.js'

export interface Setup {
  readonly brokers: readonly string[]
  readonly memberId: string
  readonly leaseMs: number
  readonly roles: readonly string[]
  readonly topic: string
  readonly fleet?: string
}

const { brokers, memberId, leaseMs, roles, topic, fleet: name }: Setup = JSON.parse(process.argv[2] ?? '')
const say = (event: string, fields: object = {}): void =>
  console.log(JSON.stringify({ event, at: Date.now(), ...fields }))
const client = new CoordinationClient({ kafka: { brokers: [...brokers] }, memberId, leaseMs })
const { services } = internalsOf(client)
services.diagnostics.observers.add({
  began: (_, fields) => () => void ('step' in fields && fields.step === 'load' && say('load')),
  events: { challenge: (fields) => say('challenge', fields) },
})

async function write(leadership: Leadership): Promise<void> {
  const { role, term, signal } = leadership
  while (!signal.aborted) {
    const sentAt = Date.now()
    const committed = (): void => say('commit', { role, sentAt })
    await leadership.send({ topic, messages: [{ key: role, value: String(term) }] }).then(committed, () => undefined)
    await delay(200)
  }
}

const fleet = new Fleet({
  client,
  name: name ?? 'none',
  placement: 'here',
  idleMs: 3_600_000,
  durable: { initial: () => ({ calls: 0 }) },
})

/** Repeats as a caller would. */
async function call(entity: string): Promise<number> {
  for (;;) {
    try {
      await using owned = await fleet.open(entity)
      return await owned.update((state, turn) => {
        turn.send({ topic, messages: [{ key: entity, value: String(owned.term) }] })
        return ++state.calls
      })
    } catch (error) {
      if (!isCoordinationError(error)) throw error
      await delay(50)
    }
  }
}

const commands = {
  async call(entities: readonly string[]): Promise<readonly number[]> {
    // The callers wait for the eviction, so that a thousand do not spin.
    for await (const { state } of fleet.watch(entities.slice(0, 1))) if (state === 'vacant') break
    return await Promise.all(entities.map(call))
  },

  /** Is killed between the Produce and the EndTxn of an update of all entities. */
  async dieWriting(entities: readonly string[]): Promise<void> {
    const request = services.connection.request.bind(services.connection)
    let hasProduced = false
    services.connection.request = (node, channel, body, options) => {
      if (body.api === 'EndTxn' && hasProduced) process.kill(process.pid, 'SIGKILL')
      hasProduced ||=
        'topics' in body && body.api === 'Produce' && JSON.stringify(body.topics, ['topic']).includes(topic)
      return request(node, channel, body, options)
    }
    await Promise.all(entities.map(call))
  },

  /** Updates those that this process owns, or that are vacant. Returns each with its term. */
  async callOwn(entities: readonly string[]): Promise<readonly string[]> {
    const termOf = async (entity: string): Promise<string[]> => {
      for (;;) {
        try {
          await using owned = await fleet.open(entity)
          await owned.update((state) => ++state.calls)
          return [`${entity} ${owned.term}`]
        } catch (error) {
          if (!isCoordinationError(error)) throw error
          if (error.code === 'NOT_OWNER' && error.reason === 'served') return []
          await delay(200)
        }
      }
    }
    return (await Promise.all(entities.map(termOf))).flat()
  },
}

for (const role of roles) void client.lead(role, write)
if (name !== undefined) await fleet.join()
say('ready')
for await (const line of createInterface({ input: process.stdin })) {
  const { id, command, entities }: { id: number; command: keyof typeof commands; entities: string[] } = JSON.parse(line)
  say('answer', { id, value: await commands[command](entities) })
}
process.exit()
