/**
 * The last process of a story of jobs. It responds to the remaining inputs, makes the calls that only report, and removes the
 * role's rows. Nothing else runs, so the raw logs say what each call must return.
 */
import { isDeepStrictEqual } from 'node:util'
import { sleep } from '../../../../src/base/runtime.js'
import { committedWrites, leasesOf } from '../checkers.js'
import type { MemberLife } from '../member-life.js'
import { guardedTopic } from '../names.js'
import { Chores, called } from './chores.js'
import { lastRows, notesLogOf } from './notes-log.js'
import { notedKey, notedPartition, responsePartition, role, type Stage } from './plan.js'

/** The last transaction has its markers after this time. */
const markersMs = 1_000
const listedRuns = 32

export async function audit(stage: Stage, life: MemberLife): Promise<void> {
  const { world } = stage
  const { client, process } = life
  const ask = <T>(name: string, call: Promise<T>): Promise<T> => called(stage, life, name, call)
  const expectSame = (what: string, got: unknown, wanted: unknown): void => {
    if (!isDeepStrictEqual(got, wanted)) world.history.violations.push(`${what} gave ${got}, and not ${wanted}`)
  }

  await ask('client.prepareTopic', client.prepareTopic({ notes: true }))
  const leadership = await ask('client.acquire', client.acquire(role))
  life.trackTenure(leadership)
  await new Chores(stage, life, leadership).respond(Number.POSITIVE_INFINITY)
  await ask('leadership.renew', leadership.renew())
  await sleep(process, markersMs)
  world.logs.gather()
  const writes = committedWrites(world)
  const log = notesLogOf(world)

  const { holder, note } = await ask('client.describe', client.describe(role, { notes: true }))
  expectSame('describe', [holder, note?.text], [life.memberId, log.notes.at(-1)?.text])
  const holders = (await ask('client.roles', client.roles())).map((status) => `${status.role} ${status.holder}`)
  expectSame('roles', holders, [`${role} ${life.memberId}`])
  expectSame('checkToken', await ask('client.checkToken', client.checkToken(role, leadership.token)), 'current')

  // Compaction and a forgotten producer id take terms out of the history.
  const told = (await ask('client.history', client.history(role))).map(({ token }) => `${token}`)
  const tokens = new Set(leasesOf(world).flatMap(({ member, token }) => (member === undefined ? [] : token)))
  const own = `${leadership.token}`
  const wanted = [...tokens].filter((token) => told.includes(token) || token === own)
  expectSame('history', told, wanted)

  const runs = (await ask('client.runs', client.runs(role))).map(({ dueAt, outcome }) => `${dueAt} ${outcome}`)
  const rows = lastRows(log).map(({ dueAt, outcome }) => `${dueAt} ${outcome === 'running' ? 'interrupted' : outcome}`)
  expectSame('runs', runs, rows.slice(-listedRuns).reverse())

  const table = await ask('client.table', client.table(guardedTopic, { partitions: [notedPartition] }))
  expectSame('table', table.get(notedKey)?.toString(), writes.findLast(({ key }) => key === notedKey)?.value)
  const offsets = writes.filter(({ partition }) => partition === responsePartition).map(({ offset }) => `${offset}`)
  expectSame('read', await ask('client.read', offsetsRead(life)), offsets)

  const findings = await ask('client.verify', client.verify())
  expectSame(
    'verify',
    findings.filter(({ severity }) => severity === 'error').map(({ found }) => found),
    [],
  )
  expectSame('health', (await ask('client.health', Promise.resolve(client.health()))).isHealthy, true)
  expectSame('isLeading', await ask('client.isLeading', Promise.resolve(client.isLeading(role))), true)

  await ask('leadership.resign', leadership.resign())
  expectSame('isLeading', client.isLeading(role), false)
  expectSame('checkToken', await ask('client.checkToken', client.checkToken(role, own)), 'superseded')
  expectSame('forget', await ask('client.forget', client.forget(role)), log.kept > 0 ? 'removed' : 'nothing')
  await ask('client.close', client.close())
  await sleep(process, markersMs)
  expectSame('the count of rows after forget', notesLogOf(world).kept, 0)
}

async function offsetsRead({ client }: MemberLife): Promise<readonly string[]> {
  const offsets: string[] = []
  for await (const { messages } of client.read(guardedTopic, { partitions: [responsePartition], until: 'end' })) {
    offsets.push(...messages.map(({ offset }) => offset))
  }
  return offsets
}
