/** A feed makes no dead letter of a rejection without a mark. It stalls, and says how to mark the error. */
import { beforeEach, expect, test } from 'vitest'
import { coordinationError } from '../../src/base/errors.js'
import { createTopics, numbers, write } from '../support/input-topic.js'
import { clock, pause, record, until, values } from '../support/memory.js'
import { processOf, served, useAccounts } from './accounts.js'

useAccounts()
beforeEach(() => createTopics(1))

const advice = /Object\.assign\(new Error\('Bad record', \{ cause: error \}\), \{ retriable: false \}\)/
const marked = (retriable: boolean): Error => Object.assign(new Error('Marked'), { retriable })

/** Feeds `in` to `orders`. Each call of the function asks `errorOf`, and gets its result after 5 ms. */
async function feeding(errorOf: (value: string) => unknown, memberId = 'a', options: object = { deadLetters: 'out' }) {
  const watched = processOf(memberId)
  const { feed, fleet } = await served(watched)
  const calls: string[] = []
  void feed(
    'in',
    async ({ value }) => {
      calls.push(String(value))
      await pause(5)
      const error = errorOf(String(value))
      if (error !== undefined) throw error
      return record(String(value))
    },
    { ...options, from: 'earliest' },
  )
  return { ...watched, fleet, calls }
}

async function fed(count: number): Promise<void> {
  const left = (): number => count - values().length - values('out').length
  for (let seconds = 0; seconds < 300 && left() > 0; seconds++) await clock.advance(1_000)
  expect(left()).toBe(0)
}

test('no good record becomes a dead letter while one of two databases is down', async () => {
  write(0, numbers(20))
  let error: Error | undefined = new Error('the database system is starting up')
  const { fleet } = await feeding((value) => (Number(value) % 2 === 1 ? error : undefined))
  await clock.advance(60_000)
  expect([values(), fleet.health().problem]).toEqual([['0'], expect.stringMatching(/offset 1 of in-0.*starting up/)])
  error = undefined
  await fed(20)
  expect([values(), values('out'), fleet.health().isHealthy]).toEqual([numbers(20), [], true])
})

test('a lone record still waits after 20 minutes', { timeout: 60_000 }, async () => {
  write(0, ['0'])
  const { fleet } = await feeding(() => new Error('Status 503'))
  await clock.advance(1_200_000)
  expect([values('out'), fleet.health().isHealthy]).toEqual([[], false])
})

test.each([
  new Error('No such customer'),
  'a text',
  new SyntaxError('Cannot convert Bad Gateway to a BigInt'),
  coordinationError('REGISTRY', 'No such schema', { status: 404, retriable: false } as never),
])('%s stalls with advice that frees the partition', async (cause) => {
  write(0, ['0', 'bad', '1'])
  const old = await feeding((value) => (value === 'bad' ? cause : undefined))
  await clock.advance(15_000)
  for (const text of [old.fleet.health().problem, old.warnings[0]]) expect(text).toMatch(advice)
  expect([values(), values('out')]).toEqual([['0'], []])

  await clock.settle(old.client.close())
  const advised = Object.assign(new Error('Bad record', { cause }), { retriable: false })
  const { fleet } = await feeding((value) => (value === 'bad' ? advised : undefined), 'b')
  await fed(3)
  expect([values('out'), fleet.health().problem]).toEqual([['bad'], undefined])
})

test('without deadLetters, the advice names that option too', async () => {
  write(0, ['bad'])
  const { warnings } = await feeding(() => new Error('No such customer'), 'a', {})
  await until(() => warnings.length > 0)
  expect(warnings[0]).toMatch(/set deadLetters, and let the function throw/)
})

test('malformed JSON is a bad record, also in an async function', async () => {
  write(0, ['{', '0'])
  await feeding((value) => void JSON.parse(value))
  await fed(2)
  expect([values(), values('out')]).toEqual([['0'], ['{']])
})

test('a marked error is believed at once', async () => {
  write(0, ['0', 'bad', 'flaky', '1'])
  let failures = 5
  const { calls, warnings } = await feeding((value) => {
    if (value === 'bad') return marked(false)
    return value === 'flaky' && failures-- > 0 ? marked(true) : undefined
  })
  await fed(4)
  expect([calls, values('out')]).toEqual([['0', 'bad', ...Array(6).fill('flaky'), '1'], ['bad']])
  expect(warnings.join()).not.toMatch(advice)
})

test('a repeated try is believed if its error is marked', async () => {
  write(0, ['0', 'bad'])
  const errors = [undefined, new Error('Status 503'), marked(false)]
  const { calls } = await feeding(() => errors.shift())
  await fed(2)
  expect([calls, values('out')]).toEqual([['0', 'bad', 'bad'], ['bad']])
})
