/** The words of the console's page, which need no browser: endings of terms, and the command that removes a role. */
import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { problemText } from '../../../src/cli/console/problem-text.js'
import { termsTable } from '../../../src/cli/output/status-text.js'
import { pastTerm } from './fake-client.js'

const pageModule = (name: string) => import(new URL(`../../../src/cli/console/page/${name}`, import.meta.url).href)
const { endingText }: { endingText: (term: object) => string } = await pageModule('text.js')
const { remedyFor }: { remedyFor: (code: string, roles: string[]) => { command?: string } } =
  await pageModule('findings.js')
const { setClusterWords }: { setClusterWords: (words: string[]) => void } = await pageModule('commands.js')
setClusterWords(['--config', "/it's here"])

test.each(['open', 'vacated', 'succeeded', 'unreadable'] as const)(
  'the page and mandate history have the same words for the ending %s',
  (ending) => {
    const table = termsTable([pastTerm({ holder: 'pod', ending })])
    expect(table.trimEnd().split(/ {2,}/).at(-1)).toBe(endingText({ ending }))
  },
)

test.each(['vacated', 'succeeded', 'unreadable', 'expired'])('a silent term that ends as %s says so once', (ending) => {
  expect(endingText({ ending, silentSince: '2000' }).match(/fell silent/g)).toHaveLength(1)
})

test.skipIf(process.platform === 'win32').each(["it's $(echo x); `echo y` *", '--help', 'a\nb\u202e', ' ~ '])(
  'bash passes the role %j to mandate forget unchanged',
  (role) => {
    const script = `mandate() { printf '[%s]' "$@"; }; ${remedyFor('expired', [role]).command}`
    const printed = execFileSync('bash', ['-c', script], { encoding: 'utf8' })
    const flags = "[--config][/it's here]"
    expect(printed).toBe(`[forget]${role.startsWith('-') ? `${flags}[--][${role}]` : `[${role}]${flags}`}`)
  },
)

test('there is no command for several roles, or for a name that no argument can hold', () => {
  expect(remedyFor('expired', ['a', 'b']).command).toBeUndefined()
  expect(remedyFor('expired', ['a\0b']).command).toBeUndefined()
})

test.each(['roles()', 'members()', "history('orders')", "runs('a) was not\nanswered')"])(
  'a timeout of %j names no function',
  (call) => {
    expect(problemText(`${call} was not answered within 1500 ms: refused`)).toBe('no answer for 1.5 s: refused')
  },
)
