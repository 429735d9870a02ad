/** A leader learns of its commit before the marker is in the log. A challenger that has read its lease by then must not bump the epoch (I10, fresh knowledge). */
import { describe, expect, test } from 'vitest'
import { isCoordinationError } from '../../../src/index.js'
import { distantKafka } from '../../support/distant-kafka.js'
import { clock, cluster, freshCluster, newClient } from '../../support/memory.js'

const role = 'controller'
const roundTripMs = 10
/** Short enough that the first lookup of the challenger is still young afterwards. */
const registrationDelayMs = 20
/** The marker comes before the late registration, between that and the epoch bump which could follow it, or after both. */
const markerDelaysMs = Array.from({ length: 12 }, (_, step) => 4 * step)

interface Scene {
  readonly transactionVersion: 0 | 2
  readonly wasLedBefore: boolean
  readonly challengerId: string
}

/** The challenger looks, and its registration is delayed. Meanwhile the member 'leader' acquires the role. */
async function outcomeOf({ transactionVersion, wasLedBefore, challengerId }: Scene, markerMs: number): Promise<object> {
  freshCluster({ transactionVersion, timings: { markerMs } })
  const options = { partitions: 1, staggerMs: 10 }
  const leader = newClient({ ...options, memberId: 'leader' })
  const kafka = distantKafka(clock, cluster, roundTripMs)
  const challenger = newClient({ ...options, kafka, memberId: challengerId })
  // Connected, the challenger sends its lookup and its registration at the same time.
  await clock.settle(challenger.acquire(wasLedBefore ? role : 'another').then((one) => one.resign()))
  await clock.advance(1_000)

  const codeOf = (error: unknown): unknown => (isCoordinationError(error) ? error.code : error)
  const outcome: { markerMs: number; challenger: unknown } = { markerMs, challenger: 'waits' }
  const delayed = cluster.rule({ api: 'Produce' }, { do: 'delay', ms: registrationDelayMs })
  void challenger
    .acquire(role)
    .then(() => 'leads', codeOf)
    .then((end) => {
      outcome.challenger = end
    })
  await clock.settle(delayed.hit())
  await clock.advance(1)
  const leadership = await clock.settle(leader.acquire(role))
  await clock.advance(2_000)
  const renewal = await clock.settle(leadership.renew().then(() => 'renews', codeOf))
  const beforeClose = { ...outcome, leader: renewal }
  await clock.settle(Promise.all([leader.close(), challenger.close()]))
  return beforeClose
}

describe.each([0, 2] as const)(
  'on transaction.version %i, a late registration deposes nobody',
  (transactionVersion) => {
    test.each([
      { challengerId: 'leader', wasLedBefore: false, challenger: 'SUPERSEDED' },
      { challengerId: 'leader', wasLedBefore: true, challenger: 'SUPERSEDED' },
      { challengerId: 'other', wasLedBefore: false, challenger: 'waits' },
      { challengerId: 'other', wasLedBefore: true, challenger: 'waits' },
    ])('with the id $challengerId (role led before: $wasLedBefore)', async ({ challenger, ...scene }) => {
      for (const markerMs of markerDelaysMs) {
        expect(await outcomeOf({ transactionVersion, ...scene }, markerMs)).toEqual({
          markerMs,
          challenger,
          leader: 'renews',
        })
      }
    })
  },
)
