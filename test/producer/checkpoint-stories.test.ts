/** Which orders of writes stop a writer. Each story runs on the rule alone, and its writes are numbered from 0. */
import { expect, test } from 'vitest'
import * as answers from '../../src/producer/answers.js'
import * as rule from '../../src/producer/checkpoint-rule.js'
import { newWrite } from '../../src/producer/checkpoints.js'

/**
 * In a step, `a` is a message, `a*3` three different ones, `note=1` a note, and `p=5` the offset of a partition.
 *
 *     call, transact      begins a write; `9MB` gives its size
 *     store N, end N      the callback of a `transact` stores checkpoints, or has given all its messages
 *     fail N, skip N      the write fails, without or with `skipIf`; `fail` takes `bad` or `empty`
 *     settle N            the write commits, or its promise rejects
 *     send, lose          a whole awaited write that commits, or fails
 *     read, ended         a loop has these uncommitted batches, or no longer has that of a partition
 *     lastNote, run       the caller reads the note, or a job begins a run; `cured` if a new term would help
 */
function memoryAfter(story: string, writes: { write: rule.RuledWrite; checksums: number[] }[] = []): rule.Memory {
  const memory = rule.newMemory()
  let [batches, isOfRun]: [answers.Checkpoint[], boolean] = [[], false]
  for (const step of story.split('; ')) {
    const [verb = '', ...words] = step.split(' ')
    const stores = words.flatMap((word) => {
      const [name = '', value] = word.split('=')
      return value === undefined ? [] : [{ name, value: name === answers.theNote ? value : BigInt(value) }]
    })
    const checksums = words
      .filter((word) => /^[a-z](\*\d+)?$/.test(word))
      .flatMap((word) => Array.from({ length: Number(word.slice(2) || 1) }, (_, at) => 128 * at + word.charCodeAt(0)))
    const bytes = 2 ** 20 * Number(/(\d+)MB/.exec(step)?.[1] ?? 0)
    const begins = ['call', 'transact', 'send', 'lose'].includes(verb)
    if (begins) writes.push({ write: Object.assign(newWrite(verb === 'transact'), { isOfRun }), checksums })
    const { write, checksums: own } = writes[begins ? writes.length - 1 : Number(words[0])] ?? ({} as never)
    const atRisk = words.includes('bad') ? 'batch' : words.includes('empty') ? 'nothing' : 'records'
    if (begins) rule.begin(memory, write)
    if ((begins || verb === 'store') && stores.length > 0) rule.store(memory, write, stores)
    if (['call', 'send', 'lose', 'end'].includes(verb)) rule.answer(memory, write, own, bytes)
    if (verb === 'fail' || verb === 'lose')
      rule.fail(memory, write, { error: write.serial, atRisk, checksums: () => own, batches })
    if (verb === 'skip') rule.fail(memory, write, 'skipped')
    if (['settle', 'send', 'lose'].includes(verb)) rule.settle(memory, write)
    if (verb === 'read') batches = stores
    if (verb === 'ended') answers.batchEnded(memory.unanswered, words[0] ?? '')
    if (verb === 'lastNote') answers.noteRead(memory.unanswered, () => words.includes('cured'))
    if (verb === 'run') answers.runBegan(memory.unanswered)
    isOfRun ||= verb === 'run'
  }
  return memory
}

/** `open`, or why the writer has stopped and the oldest write that is lost. */
function outcomeOf(story: string): string {
  const { state } = memoryAfter(story)
  return state.kind === 'open' ? 'open' : `${state.why} ${state.lostAt}`
}

const check = (story: string, outcome: string) => expect(outcomeOf(story)).toBe(outcome)

test.each([
  ['lose a; send b', 'open'],
  ['lose a; send note=1', 'unanswered 0'],
  ['lose a; send b p=1', 'unanswered 0'],
  ['lose a; send a b note=1', 'open'],
  ['lose a a; send a; send note=1', 'unanswered 0'],
  ['lose a a; send a; send a; send note=1', 'open'],
  ['lose a; lose b; send a note=1', 'unanswered 0'],
  ['lose a; lose b; send b; send a; send note=1', 'open'],
  ['lose a p=5; lose b; send a; send note=1', 'unanswered 1'],
  ['call a p=5; call a q=5; fail 0; fail 1; settle 0; settle 1; send a; send note=1', 'unanswered 1'],
  ['call a; call b; fail 1; fail 0; settle 0; settle 1; send note=1', 'unanswered 0'],
  ['lose empty note=1; send note=2', 'open'],
  ['lose bad a note=1; send note=2', 'open'],
  ['call a; skip 0; settle 0; send note=1', 'open'],
])('messages must be sent again: %s', check)

test.each([
  ['lose a note=1; send d note=1; send note=2', 'open'],
  ['lose a note=1; send d note=2', 'unanswered 0'],
  ['lose a note=2; send d note=1', 'unanswered 0'],
  ['lose a note=1; send p=1', 'unanswered 0'],
  ['lose a p=5; send d p=5; send p=6 note=1', 'open'],
  ['lose a p=5; send p=6', 'unanswered 0'],
  ['lose a p=5; send note=1', 'unanswered 0'],
  ['lose a p=5; send q=6 note=1', 'unanswered 0'],
  ['lose a p=5; send q=6', 'open'],
  ['lose a p=5; send p=4', 'open'],
  ['lose a p=5; send p=4; send p=6', 'unanswered 0'],
  ['lose a p=5; send p=5 q=9 note=1', 'open'],
  ['lose a p=5 q=5; send p=5; send p=6', 'open'],
  ['lose a p=5 q=5; send p=5; send q=6', 'unanswered 0'],
  ['lose a p=5 q=5; send p=5 q=6', 'unanswered 0'],
  ['lose a p=5 q=5; send p=5; send q=5; send note=1', 'open'],
  ['lose a p=5 note=1; send note=1; send p=6', 'open'],
  ['lose a p=5 note=1; send p=5; send note=2', 'open'],
  ['lose a p=5 note=1; send p=5 note=2', 'open'],
  ['lose a p=5 note=1; send p=6 note=1', 'unanswered 0'],
  ['lose a p=5 q=5 note=1; send p=5; send note=2', 'unanswered 0'],
  ['transact a; store 0 p=5 q=5; store 0 p=6; fail 0; settle 0; send p=6; send q=5; send note=1', 'open'],
  ['transact a; store 0 p=5 q=5; store 0 p=6; fail 0; settle 0; send p=6; send note=1', 'unanswered 0'],
  ['transact a; store 0 p=5; fail 0; settle 0; send q=1', 'unanswered 0'],
  ['lose a note=1; call d note=1; fail 1 bad; settle 1; send d; send note=2', 'unknown 1'],
  ['lose a note=1; call d note=1; fail 1 bad; settle 1; send e note=1; send note=2', 'open'],
  ['lose a note=1; call d note=1; fail 1; settle 1; send d; send note=2', 'open'],
  ['lose a note=1; call a note=1; fail 1 bad; settle 1; send note=2', 'open'],
  ['lose a b note=2; call a note=1; fail 1 bad; settle 1; send b; send note=2; send note=3', 'open'],
  [
    'call a p=5; call b q=5; fail 0; fail 1; settle 0; settle 1; send b; call d p=5; fail 3 bad; settle 3; send p=6',
    'unknown 3',
  ],
  ['lose a; transact b; store 1 note=1; fail 1; settle 1; send a; send d note=1; send note=2', 'open'],
])('the same checkpoint answers a failure: %s', check)

test.each([
  ['lose a b note=2; send a note=1; send b note=2; send note=3', 'open'],
  ['lose a b note=2; send a note=1; send note=3', 'unanswered 0'],
  ['lose a b note=2; send a c note=1', 'unanswered 0'],
  ['lose a b note=2; send a note=1; send d note=1', 'open'],
  ['lose a b note=2; send a note=1; send d note=1 p=1', 'unanswered 0'],
  ['lose a b note=2; send a note=1; lose c; send note=1', 'unanswered 0'],
  ['lose a b c note=3; send a note=1; lose b note=2; send d note=2', 'open'],
  ['lose a b c note=3; lose a note=1; send a note=1; send b note=2', 'open'],
  ['lose a b p=9; lose c; send a p=8', 'unanswered 0'],
  ['lose a b c p=9; lose a b p=8; send a p=7', 'open'],
  ['lose a b c note=3; lose a b note=2; send a note=1', 'open'],
  ['lose a b c note=3; lose a b note=2; send a note=1 p=1', 'unanswered 0'],
  ['lose a b note=3; lose c d; send c note=1', 'unanswered 0'],
  ['lose a b note=2; call a note=1; call b note=2', 'open'],
  ['lose a b note=2; send a note=1; send c; send d note=1', 'open'],
])('a part of a failed write may store its own checkpoint: %s', check)

const example = 'lose a b c note=3; send a note=1; lose bad b note=2; send d note=2'

test.each([
  [`${example}; send c note=3; send e note=4`, 'open'],
  [`${example}; send e note=4`, 'unanswered 0'],
])('the example of the internals holds: %s', check)

test.each([
  ['lose a; lastNote; send note=1 p=1', 'open'],
  ['lose a note=1; lastNote; send b note=2', 'open'],
  ['lose a note=1; lastNote cured; send b note=2', 'note-read 0'],
  ['lose a note=1; lastNote cured; send b note=1; send note=2', 'open'],
  ['lose a note=1; lastNote cured; send a b note=2', 'open'],
  ['lose a; lastNote cured; send b note=2', 'open'],
  ['lose a p=5; lastNote cured; send note=1', 'open'],
  ['run; lose a note=1; lastNote cured; send b note=2', 'open'],
  ['lose a p=5; lastNote; send note=1', 'open'],
  ['lose a p=5; lastNote; send p=6', 'unanswered 0'],
  ['read p=5; lose a; lastNote; send note=1 q=1', 'open'],
  ['read p=5; lose a; lastNote; send p=5', 'unanswered 0'],
  ['read p=5; lose a; ended p; send p=6', 'open'],
  ['read p=5; lose a; ended p; send note=1', 'unanswered 0'],
  ['read p=5; lose a; ended q; send p=6', 'unanswered 0'],
  ['lose a; ended p; send p=6', 'unanswered 0'],
  ['read p=5 q=5; lose a; ended p; send q=6', 'unanswered 0'],
  ['read p=5 q=5; lose a; ended p; ended q; send p=6 q=6', 'open'],
  ['read p=5; lose a p=5; ended p; send p=6 note=1', 'open'],
  ['read p=5 q=5; lose a p=5 q=5; ended p; send q=6', 'unanswered 0'],
  ['read p=5; lose a; ended p; lose b; ended p; send a; send note=1', 'unknown 0'],
  ['read p=5; lose bad a; send p=6', 'batch 0'],
  ['read p=5; lose bad a; send note=1 q=1', 'open'],
  ['read p=5; lose bad a; send p=5; send p=6', 'open'],
  ['read p=5; lose bad a p=3; send p=4', 'batch 0'],
  ['read p=5; lose bad a; ended p; send p=6', 'open'],
  ['read p=5 q=5; lose bad a p=5; send q=6', 'open'],
  ['read p=5; lose bad a; lose bad d p=5; send p=6', 'batch 1'],
  ['read p=5; lose empty; send p=6', 'open'],
  ['run; lose a; send note=1', 'unanswered 0'],
  ['run; lose a; run; send note=1', 'open'],
  ['lose a; run; send note=1', 'unanswered 0'],
  ['lose a; run; lose b; run; send a; send note=1', 'open'],
  ['read p=5; lose bad a; lose bad b; send p=6', 'batch 0'],
  ['read p=5; lose bad a; send p=4', 'open'],
  ['read p=5; lose a; lose bad b; send p=5', 'unanswered 0'],
  ['read p=5; transact a; store 0 p=5; fail 0; settle 0; lastNote; lose bad b; send a; send p=6', 'batch 1'],
])('work that begins again answers a failure: %s', check)

test.each([
  ['call a; call note=1; fail 0', 'unawaited 0'],
  ['call note=1; call a; fail 1', 'open'],
  ['call a; fail 0 bad; call note=1', 'unawaited 0'],
  ['call a p=5; call q=5; fail 0', 'open'],
  ['call a p=5; call note=1; fail 0', 'unawaited 0'],
  ['call a p=5; fail 0 bad; call q=5', 'open'],
  ['call note=1; call note=2; settle 0; settle 1; lose a note=3 p=1', 'unawaited 2'],
  ['send note=1; call note=2; call note=3; fail 2', 'unawaited 2'],
  ['send note=1; send note=2; lose a note=3', 'open'],
  ['transact; store 0 note=1; store 0 note=2; fail 0', 'open'],
  ['transact; call note=2; store 0 note=1; settle 0; fail 1', 'unawaited 1'],
  ['transact; call a p=5; send note=2; store 0 note=1; fail 1', 'unawaited 1'],
  ['transact; call a; fail 1; store 0 note=1; end 0', 'open'],
  ['call a; transact; fail 0 bad; settle 0; store 1 note=1', 'unawaited 0'],
  ['call a; transact; transact; fail 0 bad; settle 0; settle 1; store 2 note=1', 'unawaited 0'],
  ['transact; call a; fail 1 bad; settle 0; call note=1', 'unawaited 1'],
  ['transact; lose bad a; call note=1', 'open'],
  ['lose a; transact; call a; store 1 note=1', 'unawaited 0'],
  ['lose a; transact; store 1 note=1; call a', 'unawaited 0'],
  ['lose a; transact; store 1 note=1; skip 1; call a', 'open'],
  ['lose a; transact a; store 1 note=1; end 1', 'open'],
  ['lose a; transact; call a; call note=1', 'open'],
  ['call a; call b; call note=1; fail 1; fail 0', 'unawaited 0'],
  ['call a p=1; call b; call q=1; fail 1; fail 0', 'unawaited 0'],
  ['call a; call b; call note=1; fail 0; fail 1', 'unawaited 0'],
  ['lose a; call b; call note=1; fail 1', 'unanswered 0'],
  ['lose a; transact a; end 1; call b; call note=1; fail 2', 'unawaited 2'],
  ['transact; fail 0 bad; store 0 note=1', 'open'],
  ['lose a; transact; store 1 note=1; call b', 'open'],
])('a checkpoint must be called after the failure is known: %s', check)

test.each([
  ['lose a*100000; send a*100000; send note=1', 'open'],
  ['lose a*100000; lose b; send b; send note=1', 'unknown 0'],
  ['lose; send a; send note=1', 'unknown 0'],
  ['lose; lose a; send a; send note=1', 'unknown 0'],
  ['lose a; send b 32MB; send b 32MB; send a; send note=1', 'open'],
  ['lose a; send b 32MB; send b 33MB; send a; send note=1', 'unknown 0'],
  ['lose a b; send c 40MB; send a 40MB; send c 40MB; send b; send note=1', 'open'],
  ['lose a note=1; send b 40MB; send d note=1; lose c; send b 40MB; send c; send note=2', 'open'],
  ['lose a p=1; send b 65MB; lose c q=1; send b 1MB; send c; send q=2', 'open'],
])('messages are forgotten past the limits, and the write stays unanswered: %s', check)

test('the first failure stays the error of a stopped writer, and only later writes are refused', () => {
  const memory = memoryAfter('call a; call b; call note=1; fail 1; fail 0')
  expect(memory.state).toMatchObject({ error: 1 })
  expect([0, 1].map((serial) => rule.isRefused(memory, { ...newWrite(false), serial }))).toEqual([false, true])
  expect(rule.isRefused(memoryAfter('lose a'), { ...newWrite(false), serial: 1 })).toBe(false)
})

test.each([
  ['lose a; lose b; lose c', 1, true],
  ['lose a note=1; lastNote', 0, false],
  ['lose p=1; lose a q=1', 2, true],
  ['read p=5; lose bad a; lose bad b', 1, false],
  ['read p=5; lose a; ended p; lose b; ended p', 1, false],
  ['read p=5; lose a; lastNote; ended p', 0, false],
  ['transact; lose bad a; settle 0', 0, false],
  ['transact; lose bad a; transact; settle 0', 0, false],
  ['call a; call note=1; fail 0', 0, false],
])('little is remembered after %s', (story, count, needsChecksums) => {
  const { unanswered, failures } = memoryAfter(story)
  expect([unanswered.writes.length, answers.needsChecksums(unanswered), failures.size]).toEqual([
    count,
    needsChecksums,
    0,
  ])
})

test.each([
  ['send a', 'pending', true],
  ['lose a note=1; call d note=1', 'replacing', true],
  ['call a; skip 0; settle 0', 'skipped', false],
  ['call a; fail 0', 'failed', false],
  ['lose a', 'reported', false],
])('after %s, the last write is %s', (story, phase, isOpen) => {
  const writes: Parameters<typeof memoryAfter>[1] = []
  memoryAfter(story, writes)
  expect(writes.slice(-1).map(({ write }) => [write.phase, rule.isOpen(write.phase)])).toEqual([[phase, isOpen]])
})

test('a transact keeps only the last value of each checkpoint', () => {
  const [first, other, last] = [
    { name: 'p', value: 1n },
    { name: 'q', value: 1n },
    { name: 'p', value: 2n },
  ]
  expect(answers.merged([first, other], [last])).toEqual([other, last])
})
