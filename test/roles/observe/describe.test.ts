/** What an observer is told while a commit is decided and its marker not yet read. */

import { describe, expect, test } from 'vitest'
import { readRecord } from '../../../src/election/record.js'
import type { RoleState } from '../../../src/election/role-state.js'
import { applyRecord, emptyRoleState, nameProducer } from '../../../src/election/role-state.js'
import { encodeIncarnation, incarnationHeader } from '../../../src/format/headers.js'
import { encodeKey } from '../../../src/format/key.js'
import { encodeLease } from '../../../src/format/lease.js'
import { parseMemberId, parseRole } from '../../../src/format/names.js'
import { FencingToken } from '../../../src/format/token.js'
import { settingsOf } from '../../../src/options/settings.js'
import { describeAll, describeRole } from '../../../src/roles/observe/describe.js'
import type { Services } from '../../../src/services/services.js'
import { openServices } from '../../../src/services/services.js'
import { diagnosticsTo } from '../../../src/telemetry/diagnostics.js'
import { ManualClock } from '../../../src/testing/clock.js'
import { watched } from '../../kafka/requests/support.js'
import { lost, ScriptedConnection, unreachable } from '../../support/scripted-connection.js'
import { clusterWithStates } from '../../support/states-topic.js'

const role = parseRole('orders')
const member = parseMemberId('m')
const vacant = emptyRoleState(role)
const incarnation = { id: new Uint8Array(16), birth: 0n, registeredAt: 0n }
const held: RoleState = applyRecord(
  nameProducer(vacant, 7n),
  readRecord({
    offset: 3n,
    key: encodeKey({ kind: 'lease', role }),
    value: encodeLease({ member, token: FencingToken.of(7n, 1), grantedAt: 0n, deadline: 30_000n }),
    headers: [[incarnationHeader, encodeIncarnation(incarnation)]],
    transactional: true,
    producerId: 7n,
    producerEpoch: 1,
    receivedAt: 1,
    leaderEpoch: 0,
    appendTime: undefined,
  }),
).state

/** Each observation reads the log first and looks after: what it sees of each. */
async function observing(
  observations: readonly { log: RoleState; lookup: string }[],
): Promise<{ state: string; seen: number }> {
  const runtime = new ManualClock()
  let seen = 0
  const now = (): { log: RoleState; lookup: string } => {
    const observation = observations[Math.min(seen, observations.length) - 1]
    if (observation === undefined) throw new Error('nothing is observed')
    return observation
  }
  const log = {
    readToEnd: async () => {
      seen += 1
    },
    leaseOffsetsWithoutMarker: () => [],
    readElsewhere: async () => {},
    applyLookup: () => {},
    stateOf: () => now().log,
    liveSince: () => 0,
  }
  const services = {
    runtime,
    log: async () => log,
    transactionVersion: async () => 2,
    lookups: {
      lookUp: async () => ({
        found: true,
        state: now().lookup,
        producerId: 7n,
        producerEpoch: 1,
        partitions: [],
        sentAt: 2,
        respondedAt: 2,
      }),
    },
  } as unknown as Services
  const told = describeRole(services, role, { expiresAt: 60_000 })
  await runtime.advanceUntil(() => seen >= observations.length, 5_000)
  await runtime.advance(100)
  return { state: (await told).state, seen }
}

describe('describe', () => {
  test('is not fooled by a lookup that shows complete what was being finished while the log was read', async () => {
    const observations = [
      { log: vacant, lookup: 'PrepareCommit' },
      { log: vacant, lookup: 'CompleteCommit' },
      { log: held, lookup: 'CompleteCommit' },
    ]
    expect(await observing(observations)).toEqual({ state: 'held', seen: 3 })
  })

  test('tells a mismatch that stands as it is', async () => {
    const observations = [
      { log: vacant, lookup: 'CompleteCommit' },
      { log: vacant, lookup: 'CompleteCommit' },
    ]
    expect(await observing(observations)).toEqual({ state: 'vacant', seen: 2 })
  })

  test('of a holder that stands needs one observation', async () => {
    expect(await observing([{ log: held, lookup: 'CompleteCommit' }])).toEqual({ state: 'held', seen: 1 })
  })

  test('and all roles are asked for again where one broker of the list does not respond', async () => {
    const runtime = new ManualClock()
    const connection = new ScriptedConnection(runtime, clusterWithStates({ runtime }))
    const settings = settingsOf({ kafka: {}, runtime, memberId: 'm', requestTimeoutMs: 1_000 })
    const services = openServices(settings, connection, diagnosticsTo(undefined))
    const deadline = { expiresAt: runtime.monotonicNow() + 10_000, responsesUntil: Number.POSITIVE_INFINITY }
    for (const ask of [() => describeRole(services, role, deadline), () => describeAll(services, deadline)]) {
      connection.next('ApiVersions', unreachable, lost, 'silent')
      const told = watched<unknown>(ask())
      await runtime.advance(3_000)
      expect(told.now()).toMatchObject({ state: 'fulfilled' })
    }
    services.close()
  })
})
