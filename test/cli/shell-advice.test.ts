/** The library's advice, as the user of a subcommand reads it. */
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { advice, withShellAdvice } from '../../src/cli/output/shell-advice.js'
import { projectPath } from '../support/project-root.js'

const sources = readdirSync(projectPath('src'), { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.ts') && !path.startsWith('cli'))
  .map((path) => readFileSync(projectPath('src', path), 'utf8').replaceAll('\\`', '`'))
const ofRun = ['leaseMs', 'maxAttempts', 'memberId', 'timeZone']

test('the library still has all the words that are replaced', () => {
  expect(advice.map(([words]) => words).filter((words) => !sources.some((text) => text.includes(words)))).toEqual([])
})

test.each<[message: string, flags: string[], reworded: string]>([
  ['check the brokers, or raise leaseMs', ofRun, 'check the brokers, or raise --lease-ms'],
  ['check the brokers, or raise leaseMs', [], 'check the brokers'],
  ['lower transactionTimeoutMs or leaseMs', ofRun, 'lower --lease-ms'],
  ['give each process its own memberId', ofRun, 'give each process its own --member-id'],
  ['Start one, or drain with keepServing', ['keepServing'], 'Start one, or drain with --keep-serving'],
  ['raise leaseMs and requestTimeoutMs to 9000', [], 'raise the connection timeout (connectionTimeout) to 9000'],
  [
    'run: npm install snappy. In a bundle, give the client a function as decoders.snappy',
    [],
    'run: npm install snappy',
  ],
  ['timeoutMs is 0, wanted more', ['timeoutMs'], '--timeout-ms is 0, wanted more'],
])('"%s" with the flags %j', (message, flags, reworded) => {
  expect(withShellAdvice(message, flags)).toBe(reworded)
})

test.each([
  'The role "leaseMs" was lost to \'maxAttempts\'',
  'The method was aborted; pass turn.signal to what it awaits, or raise the option timeoutMs',
])('names and the options of members stay: %s', (message) => {
  expect(withShellAdvice(message, [...ofRun, 'timeoutMs'])).toBe(message)
})
