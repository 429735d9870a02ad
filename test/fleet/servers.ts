/** Servers of a fleet as processes, and what the raw log says of their writes. */
import { afterEach, expect } from 'vitest'
import type { ChildEvent } from '../support/child.js'
import { Child } from '../support/child.js'
import type { RawRecord } from '../support/raw-log.js'
import { headerText, readCommittedLog } from '../support/raw-log.js'
import type { ServerTask } from './programs/server.js'

const started = new Set<Child>()

/** Ends what a test has left running. */
export function endServersAfterEach(): void {
  afterEach(async () => {
    for (const child of started) await child.kill()
    started.clear()
  })
}

export async function startServer(task: ServerTask, awaited = 'joined'): Promise<Child> {
  const child = Child.start('test/fleet/programs/server.js', { arguments: [JSON.stringify(task)] })
  started.add(child)
  await child.next(awaited)
  return child
}

interface Pass extends ChildEvent {
  readonly served: readonly string[]
  readonly ids: readonly string[]
}

const passesOf = (server: Child): readonly Pass[] =>
  server.events.filter((event): event is Pass => event.event === 'pass')

/** Resolves when these servers, and no other, have written for every entity after this call, with the number of entities of each. */
export async function allServed(servers: readonly Child[], entities: number): Promise<readonly number[]> {
  const seen = new Map(servers.map((server) => [server, passesOf(server).length]))
  const served = new Map<string, Child>()
  while (served.size < entities) {
    await Promise.race(servers.map((server) => server.next('pass')))
    for (const [server, from] of seen) {
      // A pass that was in progress may have begun before this call.
      for (const pass of passesOf(server).slice(from + 1)) for (const entity of pass.served) served.set(entity, server)
    }
  }
  return servers.map((server) => [...served.values()].filter((owner) => owner === server).length)
}

/** What was committed, and how many records were acknowledged. @throws where a record of an older term follows a newer one, or an acknowledged record is lost or doubled */
export async function checkWrites(
  bootstrap: readonly string[],
  topic: string,
  servers: readonly Child[],
): Promise<{ readonly log: readonly RawRecord[]; readonly acknowledged: number }> {
  const log = (await readCommittedLog(bootstrap, topic)).filter(({ outcome }) => outcome === 'committed')
  const newest = new Map<string, bigint>()
  const stale = log.filter((written) => {
    const entity = headerText(written, 'mandate-role') ?? ''
    const term = BigInt(headerText(written, 'mandate-term') ?? '-1')
    const isStale = term < (newest.get(entity) ?? -1n)
    if (!isStale) newest.set(entity, term)
    return isStale
  })
  expect(stale.map(({ value }) => String(value))).toEqual([])
  const times = new Map<string, number>()
  for (const { value } of log) times.set(String(value), (times.get(String(value)) ?? 0) + 1)
  const acknowledged = servers.flatMap((server) => passesOf(server).flatMap(({ ids }) => ids))
  expect(acknowledged.filter((id) => times.get(id) !== 1)).toEqual([])
  expect([...times].filter(([, count]) => count > 1)).toEqual([])
  return { log, acknowledged: acknowledged.length }
}
