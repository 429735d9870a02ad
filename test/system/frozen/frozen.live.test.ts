/** Today's build uses all that each release has stored, on a copy of one broker's folder. `README.md` has the details. */
import { describe, expect, test, vi } from 'vitest'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { type Era, type Format, frozenReleases, keepingBroker, later, packedBroker, stores } from './frozen-data.js'
import { openCalls, openHooks, openOrders } from './open/definitions.js'
import { openAccounts, openInboxes, openOwners, openShards } from './open/fleets.js'
import { Reader, type Source } from './open/reader.js'
import {
  openJob,
  openLeaderPositions,
  openLeaseStore,
  openLongLeases,
  openPausedJob,
  openRenewals,
  openRetriedJob,
  openRole,
  openTriggeredJob,
} from './open/roles.js'

type Check = readonly [what: string, first: Format, era: Era, open: (reader: Reader) => Promise<void>]

/** A check of a durable fleet, and the same check of each copy of it. */
function withCopies(
  [what, first, era]: readonly [string, Format, Era],
  open: (reader: Reader, source: Source) => Promise<void>,
): readonly Check[] {
  const copies: readonly Source[] = era === 'past' ? ['its backup', 'its own import'] : ['its backup']
  const firstCopy = later(first, 'backups')
  return [
    [what, first, era, (reader) => open(reader, 'its topic')],
    ...copies.map((source): Check => [`${what}, from ${source}`, firstCopy, era, (reader) => open(reader, source)]),
  ]
}

const checks: readonly Check[] = [
  ['a role and its checkpoint', 'roles', 'past', openRole],
  ['a term of which only renewals are left', 'roles', 'past', openRenewals],
  ['a live lease, and an exit notice', 'roles', 'future', openLongLeases],
  ['the runs of a job', 'jobs', 'past', openJob],
  ['a run that waits for its retry', 'retriedRuns', 'future', openRetriedJob],
  ['a paused job', 'jobOrders', 'past', openPausedJob],
  ['a served request with its failure, and one that waits', 'jobOrders', 'future', openTriggeredJob],
  ["a leader's offsets and positions", 'positions', 'past', openLeaderPositions],
  ['the lease store', 'leaseStore', 'future', openLeaseStore],
  ['members and owners', 'fleets', 'past', openOwners],
  ["shards' offsets and positions", 'fleets', 'past', openShards],
  ['states by entity', 'states', 'past', (reader) => openAccounts(reader, 'load', 'its topic')],
  ['states by partition', 'partitions', 'past', (reader) => openAccounts(reader, 'partition', 'its topic')],
  ...withCopies(['ids by entity', 'states', 'future'], (reader, from) => openAccounts(reader, 'load', from)),
  ...withCopies(['ids by partition', 'partitions', 'future'], (reader, from) =>
    openAccounts(reader, 'partition', from),
  ),
  ...withCopies(['messages and timers', 'messages', 'past'], openInboxes),
  ...withCopies(['ids of calls', 'methods', 'future'], openCalls),
  ...withCopies(['methods, policies, pauses and feeds', 'methods', 'past'], openHooks),
  ...withCopies(['stored inner calls, and canaries', 'innerCalls', 'past'], openOrders),
]

// Many checks wait for the lease of a dead member.
vi.setConfig({ maxConcurrency: 24 })

describeWithOwnKafka('the frozen data', { ...keepingBroker, packedData: packedBroker }, (cluster) => {
  describe.concurrent.each(frozenReleases())('of release $version', (release) => {
    for (const [what, , era, open] of checks.filter(([, first]) => stores(release.version, first))) {
      test(what, async () => {
        await using reader = new Reader(cluster().bootstrap, release, era)
        await open(reader)
        expect(reader.warnings.filter((text) => /unreadable|cannot be (read|decoded)/.test(text))).toEqual([])
      })
    }
  })
})
