/** Competes for every role, and serves entities, shards and wallets. */
import { setTimeout as delay } from 'node:timers/promises'
import { Fleet, type OwnedEntity, type Shard } from '../../../../src/fleet/index.js'
import { isCoordinationError, type Leadership } from '../../../../src/index.js'
import {
  busyEntities,
  consumingRoles,
  fleetName,
  plannedCrash,
  quietEntities,
  shardCount,
  shardSet,
  topics,
  writingRoles,
} from '../workload.js'
import { client } from './client.js'
import { isClosing, throwUnlessClosed } from './closing.js'
import { consume } from './consumer.js'
import { note, onCommand } from './setup.js'
import { serveWallets } from './wallets.js'
import { type Send, write } from './write.js'

const rolePauseMs = 3_000
const openTransactionMs = 1_000
const tickMs = 1_000
const ticksPerSweep = 20

const fleet = new Fleet({ client, name: fleetName, placement: 'count', idleMs: Number.POSITIVE_INFINITY })
const leaderships = new Map<string, Leadership>()
let isResting = false

onCommand((command) => {
  if (command.do === 'rest') isResting = true
  if (command.do === 'resign') for (const role of command.roles) void leaderships.get(role)?.resign()
  if (command.do === 'throw') throw new Error(plannedCrash.message)
  if (command.do === 'reject') void Promise.reject(new Error(plannedCrash.message))
  if (command.do === 'exit') process.exit(plannedCrash.exitCode)
})

const pause = (ms: number, signal: AbortSignal): Promise<void> => delay(ms, undefined, { signal }).catch(() => {})
/** All members tick together, so they claim the same vacant entities at the same time. */
const untilTickMs = (): number => tickMs - (Date.now() % tickMs)

async function contend(role: string, work: (leadership: Leadership) => Promise<void>): Promise<void> {
  // `lead` resolves after a resignation.
  while (!isClosing) {
    await client.lead(role, (leadership) => {
      leaderships.set(role, leadership)
      return work(leadership)
    })
  }
}

async function writeEvents(leadership: Leadership): Promise<void> {
  const atOnce: Send = (record) => leadership.send(record)
  // Faults seldom meet a transaction that is open for milliseconds only.
  const slowly: Send = (record) =>
    leadership.transact(async (transaction) => {
      const positions = await transaction.send(record)
      await delay(openTransactionMs)
      return positions
    })
  for (let round = 0; !leadership.signal.aborted; round++) {
    if (!isResting) await write(leadership.role, round % 2 === 0 ? atOnce : slowly)
    await pause(rolePauseMs * (0.5 + Math.random()), leadership.signal)
  }
  void writeLate(leadership.role, atOnce)
}

/** A careless program writes through a leadership or handle that has ended. */
async function writeLate(stream: string, send: Send): Promise<void> {
  await delay(tickMs)
  await write(stream, send)
}

async function readEvents(shard: Shard): Promise<void> {
  for await (const { messages, offsets } of shard.read(topics.events, { groupId: shardSet })) {
    await pause(untilTickMs(), shard.signal)
    await write(shard.name, (record) => shard.send(record, { offsets }), messages)
  }
}

const visited = new Set<string>()

async function visit(name: string, work: (entity: OwnedEntity<undefined>) => Promise<unknown>): Promise<void> {
  if (visited.has(name)) return
  visited.add(name)
  try {
    await using entity = await fleet.open(name)
    await work(entity)
  } catch (error) {
    if (!isCoordinationError(error)) throw error
    if (error.code !== 'NOT_OWNER') note({ event: 'logged', message: `open of ${name} failed with ${error.code}` })
  } finally {
    visited.delete(name)
  }
}

function writeOnce(entity: OwnedEntity<undefined>): Promise<unknown> {
  return write(entity.name, (record) => entity.send(record))
}

async function keepWriting(entity: OwnedEntity<undefined>): Promise<void> {
  while (!entity.signal.aborted) {
    if (!isResting) await writeOnce(entity)
    await pause(untilTickMs(), entity.signal)
  }
  // The handle closes over a write in flight, which a handoff has to wait for.
  void writeOnce(entity)
  void writeLate(entity.name, (record) => entity.send(record))
}

async function serveEntities(): Promise<void> {
  await fleet.join()
  while (!isResting) {
    const turn = Math.round(Date.now() / tickMs) % ticksPerSweep
    for (const name of busyEntities) void visit(name, keepWriting)
    for (const [index, name] of quietEntities.entries()) if (index % ticksPerSweep === turn) void visit(name, writeOnce)
    await delay(untilTickMs() + 1)
  }
}

await Promise.all([
  ...writingRoles.map((role) => contend(role, writeEvents)),
  ...consumingRoles.map((role) => contend(role, consume)),
  fleet.lead(shardSet, shardCount, readEvents),
  serveEntities(),
  serveWallets(),
]).catch(throwUnlessClosed)
