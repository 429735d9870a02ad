/** A burst that the backlog refuses fails very many writes at once. Forgetting them must not block the event loop. */
import { expect, test } from 'vitest'
import { maxChecksums, needsChecksums, theNote } from '../../src/producer/answers.js'
import { answer, begin, fail, isRefused, newMemory, settle, store } from '../../src/producer/checkpoint-rule.js'
import { newWrite } from '../../src/producer/checkpoints.js'

function cpuOf(work: () => void): number {
  const before = process.cpuUsage()
  work()
  const { user, system } = process.cpuUsage(before)
  return user + system
}

function openMemory() {
  const memory = newMemory()
  const call = (isTransact = false) => {
    const write = newWrite(isTransact)
    begin(memory, write)
    return write
  }
  return { memory, call }
}

const error = new Error('The backlog is full')
const risking = (checksum: number, atRisk: 'records' | 'nothing' = 'records') =>
  ({ error, atRisk, checksums: () => [checksum], batches: [] }) as const
const aNote = [{ name: theNote, value: '1' }]

test('to settle failed writes costs about as much as to fail them', () => {
  const { memory, call } = openMemory()
  const writes = Array.from({ length: 300_000 }, () => call())
  const failing = cpuOf(() => {
    for (const write of writes) fail(memory, write, risking(write.serial))
  })
  const settling = cpuOf(() => {
    for (const write of writes) settle(memory, write)
  })
  expect(settling).toBeLessThan(10 * failing)
})

test('a failure that has settled beside a transact is forgotten with it, so a later lost write refuses no earlier one', () => {
  const { memory, call } = openMemory()
  const [slow, quick, transact] = [call(), call(), call(true)]
  for (const write of [slow, quick]) fail(memory, write, risking(0, 'nothing'))
  for (const write of [quick, transact, slow]) settle(memory, write)
  const [earlier, failed, noted] = [call(), call(), call()]
  store(memory, noted, aNote)
  fail(memory, failed, risking(0))
  expect([isRefused(memory, earlier), isRefused(memory, noted)]).toEqual([false, true])
})

function afterFailures(count: number) {
  const { memory, call } = openMemory()
  for (let checksum = 0; checksum < count; checksum++) {
    const write = call()
    fail(memory, write, risking(checksum))
    settle(memory, write)
  }
  const isNoteRefused = (): boolean => {
    const write = call()
    store(memory, write, aNote)
    answer(memory, write, [], 0)
    return isRefused(memory, write)
  }
  return { memory, isNoteRefused, send: (checksum: number) => answer(memory, call(), [checksum], 1_024) }
}

test.each([
  [maxChecksums, false],
  [maxChecksums + 1, true],
])('%i failed writes are kept as one, and after all are sent again a note is refused: %s', (count, isNoteRefused) => {
  const writer = afterFailures(count)
  expect([writer.memory.unanswered.writes.length, needsChecksums(writer.memory.unanswered)]).toEqual([
    1,
    !isNoteRefused,
  ])
  for (let checksum = 0; checksum < count; checksum++) writer.send(checksum)
  expect(writer.isNoteRefused()).toBe(isNoteRefused)
})

test('a leader that drops a write compares 64 MiB of later ones at most, and a note still does not pass it', () => {
  const { memory, send, isNoteRefused } = afterFailures(1)
  let sends = 0
  while (needsChecksums(memory.unanswered) && sends < 1e6) send(++sends)
  expect([sends, isNoteRefused()]).toEqual([65_537, true])
})
