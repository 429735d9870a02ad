/** The tables of where the feed of an imported fleet begins, as in docs/operations/backup.md#tell-a-feed-where-to-begin. */
import { expect, test } from 'vitest'
import type { StoredStart, TimedRecord } from '../../../src/client/internals.js'
import {
  copyWarning,
  decideStart,
  feedRecordIn,
  isAdded,
  isMirrorName,
  type StartDecision,
  type StartFacts,
  savedOffset,
  unknownStartError,
} from '../../../src/fleet/feeds/start-rules.js'
import { encodeFeedRecord, type SavedFeed } from '../../../src/format/fleet/feed-records.js'
import type { ImportOrigin } from '../../../src/format/fleet/import-record.js'

const [backupAt, importedAt] = [5_000, 9_000]
const origin: ImportOrigin = {
  fleet: 'bank',
  startedAt: backupAt,
  feeds: [],
  fedTopics: { deposits: 2_000, fees: 1_000, loans: null },
  hasAllFedTopics: true,
}
const saved: SavedFeed = { topic: 'deposits', groupId: 'own', clusterId: 'c', topicId: 't', offsets: ['7', null] }
const reset: StoredStart = { offset: 9n, leaderEpoch: -1, topicId: undefined }
const ours: StoredStart = { ...reset, firstPartitions: 2 }
const mirrored: StoredStart = { ...ours, isMirrored: true }
const facts: StartFacts = {
  fleet: 'bank',
  topic: 'deposits',
  groupId: 'mandate-feed-bank',
  importedAt,
  origin,
  saved: undefined,
  offset: 'it has no offset',
  stored: undefined,
  committedAt: undefined,
  isAdded: false,
  originals: [],
}

type Facts = Partial<StartFacts>
const backup = (more: Partial<ImportOrigin>): Facts => ({ origin: { ...origin, ...more } })
const idle: Facts = { stored: ours, committedAt: backupAt }
const fedSince: Facts = { stored: ours, committedAt: importedAt + 1, offset: 7n }
const shared: Facts = { ...fedSince, fleet: 'copy', groupId: 'own', saved }

const keep: StartDecision = { kind: 'keep' }
const adopt: StartDecision = { kind: 'adopt', offset: 7n }
const refuse: StartDecision = { kind: 'refuse', why: 'it has no offset' }

test.each<[string, Facts, StartDecision]>([
  ['an exact backup', { offset: 7n }, adopt],
  ['a group that went on until the import', { ...fedSince, committedAt: importedAt }, adopt],
  ['a group that has lost its offset', { ...fedSince, stored: undefined }, adopt],
  ['a reset wins over the backup', { offset: 7n, stored: reset }, keep],
  ['a reset without a usable offset', { stored: reset }, keep],
  ['a mirrored offset and an exact backup', { ...fedSince, stored: mirrored }, adopt],
  ['a mirrored offset alone', { ...idle, stored: mirrored }, refuse],
  ['a mirrored offset after an import by 0.6.0', { stored: mirrored, origin: undefined }, keep],
  ['a fleet that was fed since the import', fedSince, keep],
  ['a group that the old fleet may have moved', shared, { kind: 'refuse', why: expect.stringContaining("'bank'") }],
  ['a shared group at the offset of the backup', { ...shared, offset: 9n }, keep],
  ['a copy with another group', { ...shared, groupId: 'other' }, keep],
  ['the same group under the same name', { ...shared, fleet: 'bank' }, keep],
  ['no offset at all', {}, refuse],
  ['no offset after an import by 0.6.0', { origin: undefined }, refuse],
  ['an added partition', { isAdded: true }, keep],
  ['no commit since the backup', idle, keep],
  ['a commit since the backup', { ...idle, committedAt: backupAt + 1 }, refuse],
  ['a commit at an unknown time', { stored: ours }, refuse],
  ['an idle group of a fleet that was itself imported', { ...idle, ...backup({ wasImported: true }) }, refuse],
  ['the default group of an earlier copy', { ...idle, fleet: 'copy', groupId: 'mandate-feed-copy' }, refuse],
  ["a copy with the old fleet's idle group", { ...idle, fleet: 'copy' }, keep],
  ['a new topic', { topic: 'new', groupId: 'own' }, keep],
  ['a new topic and an incomplete list', { topic: 'new', ...backup({ hasAllFedTopics: false }) }, refuse],
  ["what may be a mirror's copy", { topic: 'primary.deposits', originals: ['deposits'] }, refuse],
  ['the first feed', backup({ fedTopics: {} }), keep],
  ['the first feed, with a groupId', { ...backup({ fedTopics: {} }), groupId: 'own' }, refuse],
])('the start: %s', (_, more, wanted) => {
  expect(decideStart({ ...facts, ...more })).toEqual(wanted)
})

const input = { clusterId: 'c', topicId: 't', partition: 0, earliest: 0n, latest: 20n }

test.each<[SavedFeed | undefined, Partial<typeof input>, bigint | RegExp]>([
  [saved, {}, 7n],
  [saved, { earliest: 7n, latest: 7n }, 7n],
  [saved, { earliest: 8n }, /no longer has the offset 7/],
  [saved, { latest: 6n }, /no longer has the offset 7/],
  [saved, { partition: 1 }, /no offset/],
  [saved, { partition: 2 }, 0n],
  [saved, { clusterId: 'other' }, /another cluster/],
  [saved, { topicId: 'other' }, /created again/],
  [{ ...saved, topicId: undefined }, {}, 7n],
  [undefined, {}, /no offset/],
])("the backup's offset, row %#", (feed, more, wanted) => {
  expect(savedOffset(feed, { ...input, ...more })).toEqual(
    wanted instanceof RegExp ? expect.stringMatching(wanted) : wanted,
  )
})

test('a partition is added if the group began to read without it', () => {
  expect([1, 2, 3].map((partition) => isAdded([undefined, reset, ours], partition))).toEqual([false, true, true])
})

const toSecond = (second: number): string => `--to-datetime 1970-01-01T00:00:0${second}.000Z`
const resetsIn = (text = ''): string[] => text.match(/(?<=--reset-offsets ).*?(?= --execute)/g) ?? []

test.each<[string, Facts, string[], string]>([
  ['a fed topic', {}, [toSecond(2)], 'may repeat records'],
  ['a topic without a time', { topic: 'loans' }, [toSecond(5)], 'may repeat or skip records'],
  ['a backup without a list', backup({ fedTopics: undefined, hasAllFedTopics: false }), [toSecond(5)], 'or skip'],
  ['an import by 0.6.0', { origin: undefined }, ['--to-datetime TIME'], 'or skip'],
  ['a new topic', { topic: 'new' }, ['--to-earliest'], 'the oldest record'],
  [
    'a copy of either topic',
    { originals: ['deposits', 'fees'] },
    [toSecond(1), '--to-earliest'],
    "'deposits' or 'fees'",
  ],
  ['a copy without a time', { originals: ['deposits', 'loans'] }, [toSecond(5), '--to-earliest'], 'or skip'],
  ['a group with a blank', { groupId: 'a b' }, [toSecond(2)], "--group 'a b' --topic deposits "],
])('the command in the error for %s', (_, more, resets, words) => {
  const error = unknownStartError({ ...facts, ...more }, 3, 'it has no offset')
  expect(error).toMatchObject({ code: 'CONFIG', option: 'groupId', message: expect.stringContaining(words) })
  expect(error.message).toContain(`${more.topic ?? 'deposits'}-3, because 'bank' was imported, and it has no offset`)
  expect(resetsIn(error.message)).toEqual(resets)
})

test('only an unlisted topic beside fed ones gets the warning about copies', () => {
  const warning = copyWarning({ ...facts, ...backup({ fedTopics: { fees: 1_000, loans: 3_000 } }) })
  expect(warning).toContain("copy of 'fees' or 'loans'")
  expect(resetsIn(warning)).toEqual([toSecond(1)])
  for (const more of [{}, { origin: undefined }, backup({ fedTopics: {} })])
    expect(copyWarning({ ...facts, ...more })).toBeUndefined()
})

test("a mirror's name ends with a dot and the original", () => {
  const names = ['primary.deposits', 'primary_deposits', 'deposits', 'a.deposits.b']
  expect(names.filter((name) => isMirrorName(name, 'deposits'))).toEqual(['primary.deposits'])
})

test('only a whole feed record is read as one', () => {
  const row = { kind: 'source', topic: 'deposits', groupId: 'own' } as const
  const read = (more: object) => feedRecordIn({ ...encodeFeedRecord(row), ...more } as TimedRecord)
  expect([{}, { key: null }, { value: null }, { value: Buffer.from('{') }].map(read)).toEqual([
    row,
    undefined,
    undefined,
    undefined,
  ])
})
