/**
 * Lets one release write each format that it knows, in one era. Its argument is a `WriterSetup`. It prints the facts as
 * JSON, and exits without closing, as a crash does.
 */
import type { Era, Format } from '../frozen-data.js'
import { writeCalls, writeHooks, writeOrders } from './definitions.js'
import { writeAccounts, writeInboxes, writeOwners, writeShards } from './fleets.js'
import {
  writeJob,
  writeLeaderPositions,
  writeLeaseStore,
  writeLongLeases,
  writePausedJob,
  writeRenewals,
  writeRetriedJob,
  writeRole,
  writeTriggeredJob,
} from './roles.js'
import { type Writer, writerOf } from './writer.js'

type Part = readonly [first: Format, write: (writer: Writer) => Promise<void>]

const accounts: readonly Part[] = [
  ['states', (writer) => writeAccounts(writer, 'load')],
  ['partitions', (writer) => writeAccounts(writer, 'partition')],
]

const parts: Record<Era, readonly Part[]> = {
  past: [
    ['roles', writeRole],
    ['roles', writeRenewals],
    ['jobs', writeJob],
    ['jobOrders', writePausedJob],
    ['positions', writeLeaderPositions],
    ['fleets', writeOwners],
    ['fleets', writeShards],
    ...accounts,
    ['messages', writeInboxes],
    ['methods', writeHooks],
    ['innerCalls', writeOrders],
  ],
  future: [
    ['roles', writeLongLeases],
    ['leaseStore', writeLeaseStore],
    ...accounts,
    ['methods', writeCalls],
    ['retriedRuns', writeRetriedJob],
    ['jobOrders', writeTriggeredJob],
  ],
}

const writer = await writerOf(JSON.parse(process.argv[2] ?? ''))
await Promise.all(parts[writer.era].filter(([first]) => writer.stores(first)).map(([, write]) => write(writer)))
process.stdout.write(JSON.stringify(writer.facts), () => process.exit(0))
