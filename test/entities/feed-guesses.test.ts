/** A feed must guess at an error without `retriable`. It seldom blames a good record, and it says how to end the guessing. */
import { beforeEach, describe, expect, test } from 'vitest'
import { seededRandom } from '../../src/testing/seeded-random.js'
import { createTopics, numbers, write } from '../support/input-topic.js'
import { clock, pause, record, until, values } from '../support/memory.js'
import { processOf, served, useAccounts } from './accounts.js'

useAccounts()
beforeEach(() => createTopics(1))

const advice = /Object\.assign\(error, \{ retriable: false \}\).*retriable: true/
const marked = (retriable: boolean): Error => Object.assign(new Error('Marked'), { retriable })

/** Feeds `in` to `orders`. Each call of the function asks `errorOf`, and gets its result after 5 ms. */
async function feeding(errorOf: (value: string) => Error | undefined, memberId = 'a') {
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
    { deadLetters: 'out', from: 'earliest' },
  )
  return { ...watched, fleet, calls }
}

async function fed(count: number): Promise<void> {
  const left = (): number => count - values().length - values('out').length
  for (let seconds = 0; seconds < 300 && left() > 0; seconds++) await clock.advance(1_000)
  expect(left()).toBe(0)
}

/** Each returns a function that says whether the next request fails. */
const troubles = {
  'one of two replicas is down'() {
    let requests = 0
    return () => requests++ % 2 === 1
  },
  'a limit of 100 requests a second'() {
    let [tokens, filledAt] = [100, clock.monotonicNow()]
    return () => {
      tokens = Math.min(100, tokens + (clock.monotonicNow() - filledAt) / 10)
      filledAt = clock.monotonicNow()
      if (tokens < 1) return true
      tokens -= 1
      return false
    }
  },
  'a third of the requests fail'() {
    const random = seededRandom(1)
    return () => random() < 1 / 3
  },
}

// Four random failures in a row have the chance 1/81. That makes 7.4 of 600 records, and 15 is three standard deviations more.
describe.each([
  ['one of two replicas is down', 600, 0],
  ['a limit of 100 requests a second', 2_000, 1],
  ['a third of the requests fail', 600, 15],
] as const)('%s, and all %i records are good', { timeout: 60_000 }, (trouble, count, most) => {
  test.each([
    ['plain', most, new Error('Status 503')],
    ['marked', 0, marked(true)],
  ])('a %s error makes at most %i dead letters, also with a deploy', async (_kind, letters, error) => {
    const fails = troubles[trouble]()
    const errorOf = () => (fails() ? error : undefined)
    write(0, numbers(count))
    const old = await feeding(errorOf)
    await until(() => Number(old.calls.at(-1)) >= count / 2, 300_000)
    await clock.settle(old.client.close())
    await feeding(errorOf, 'b')
    await fed(count)
    expect([...values(), ...values('out')].toSorted()).toEqual(numbers(count).toSorted())
    expect(values('out').length).toBeLessThanOrEqual(letters)
  })
})

test('each of many bad records costs four calls and two for probe records, and no pause', async () => {
  const given = numbers(600).map((one, at) => (at % 100 === 0 ? one : `bad ${one}`))
  write(0, given)
  const { calls, warnings } = await feeding((value) => (value.startsWith('bad') ? new Error('Bad amount') : undefined))
  await fed(600)
  expect(values('out')).toEqual(given.filter((one) => one.startsWith('bad')))
  expect([calls.length, warnings.filter((text) => text.includes('has stopped'))]).toEqual([6 + 594 * 6, []])
})

test('a marked error is believed at once, so the function runs for no other record', async () => {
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
  const { calls, warnings } = await feeding(() => errors.shift())
  await fed(2)
  expect([calls, values('out')]).toEqual([['0', 'bad', 'bad'], ['bad']])
  expect(warnings.join()).not.toMatch(advice)
})

test('the first letter that rests on a guess says what to type, whatever its number', async () => {
  write(0, ['0', 'marked', 'marked', 'plain', 'plain', 'plain'])
  const errors: Record<string, Error> = { marked: marked(false), plain: new Error('Bad amount') }
  const { warnings } = await feeding((value) => errors[value])
  await fed(6)
  expect(warnings.map((text) => [/dead letter (\d+)/.exec(text)?.[1], advice.test(text)])).toEqual([
    ['1', false],
    ['2', false],
    ['3', true],
    ['4', false],
  ])
})

test('a letter after a wait without any probe record is a guess too', async () => {
  write(0, ['bad'])
  const { warnings } = await feeding(() => new Error('Bad amount'))
  await fed(1)
  expect(warnings.find((text) => text.includes('dead letter 1'))).toMatch(advice)
})

test('if the only probe record fails for good, health and the warning say to mark the error, which frees the partition', async () => {
  write(0, ['deleted later'])
  let error: Error | undefined
  const old = await feeding(() => error)
  await fed(1)
  error = new Error('Status 404')
  write(0, ['bad'])
  await clock.advance(60_000)
  for (const text of [old.fleet.health().problem, old.warnings[0]]) {
    expect(text).toMatch(/offset 1 of in-0.*Status 404/)
    expect(text).toMatch(advice)
  }
  expect(values('out')).toEqual([])

  await clock.settle(old.client.close())
  const { fleet } = await feeding(() => marked(false), 'b')
  await until(() => values('out').length === 1, 10_000)
  expect([values('out'), fleet.health().problem]).toEqual([['bad'], undefined])
})

test('a total outage with a deploy in it makes no dead letter', { timeout: 60_000 }, async () => {
  write(0, ['0'])
  let error: Error | undefined
  const old = await feeding(() => error)
  await fed(1)
  error = new Error('Status 503')
  write(0, numbers(50, 1))
  await clock.advance(120_000)
  await clock.settle(old.client.close())
  await feeding(() => error, 'b')
  await clock.advance(120_000)
  error = undefined
  await fed(51)
  expect([values(), values('out')]).toEqual([numbers(51), []])
})

test('a new owner finds a probe record just before the failing record, far from both ends of the partition', async () => {
  write(0, numbers(100))
  const old = await feeding(() => undefined)
  await fed(100)
  await clock.settle(old.client.close())
  write(0, numbers(30, 100))
  await feeding((value) => (value === '99' ? undefined : new Error('Status 404')), 'b')
  await fed(130)
  expect(values('out')).toEqual(numbers(30, 100))
})
