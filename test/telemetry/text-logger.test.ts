/** What a logger in the shape of NestJS gets. The real one is in test/project/examples/nest.process.test.ts. */
import { expect, test, vi } from 'vitest'
import { coordinationError } from '../../src/base/errors.js'
import { settingsOf } from '../../src/options/settings.js'
import { diagnosticsTo } from '../../src/telemetry/diagnostics.js'

const textLogger = () => ({ debug: vi.fn(), log: vi.fn(), warn: vi.fn(), error: vi.fn() })

test('gets the message and its fields as one line, and `info` as `log`', () => {
  const logger = textLogger()
  const fields = { role: 'a/b', term: 7n, ms: 1 / 3, entity: 'two\nlines', split: { ms: [1, 2] }, none: undefined }
  settingsOf({ kafka: {}, logger }).logger?.info(fields, 'acquired')
  expect(logger.log.mock.calls).toEqual([
    ['acquired role=a/b term=7 ms=0.333 entity="two\\nlines" split={ ms: [ 1, 2 ] }'],
  ])
})

test('gets an error below the line, with its stack, code and cause', () => {
  const logger = textLogger()
  const err = coordinationError('TRANSPORT', 'No answer', { retriable: true }, { cause: new Error('reset') })
  diagnosticsTo(settingsOf({ kafka: {}, logger }).logger).warn({ err, fleet: 'f' }, 'Failed')
  const text =
    /^Failed component=mandate reason=reset fleet=f\n.*No answer\n +at .*reason: reset\n +code: 'TRANSPORT'$/s
  expect(logger.warn.mock.calls).toEqual([[expect.stringMatching(text)]])
})

test('`mandate lost` has its error under `err` too, and a text shows it once', () => {
  const lost = { role: 'a', member: 'b', token: '1', term: '1', code: 'FENCED', error: new Error('Deposed') }
  const [ofFields, ofText] = [{ ...textLogger(), info: vi.fn() }, textLogger()]
  for (const logger of [ofFields, ofText]) diagnosticsTo(settingsOf({ kafka: {}, logger }).logger).emit('lost', lost)
  const error = expect.objectContaining({ message: 'Deposed' })
  expect(ofFields.warn.mock.calls).toMatchObject([[{ error, err: error }, 'mandate lost']])
  expect(ofText.warn.mock.calls.join().match(/Error: Deposed/g)).toHaveLength(1)
})

test('a logger with both `log` and `info` is called as it is', () => {
  expect(settingsOf({ kafka: {}, logger: console }).logger).toBe(console)
})

test('an incomplete one is refused by the name of what it lacks', () => {
  const logger = { ...textLogger(), debug: undefined }
  expect(() => settingsOf({ kafka: {}, logger } as never)).toThrow('debug is missing')
})
