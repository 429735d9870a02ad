/** Each file that the command line reads is refused if it is not UTF-8, with a command that converts it. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { endRunningAfterEach, mandate } from './mandate.js'

const text = 'password=größe\r\n'
const utf16 = Buffer.from(`\ufeff${text}`, 'utf16le')
/** No broker is asked, because the file is refused first. */
const brokers = { KAFKA_BROKERS: '127.0.0.1:1' }
let cwd: string

beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), 'mandate-text-'))
})
afterEach(() => rmSync(cwd, { recursive: true }))
endRunningAfterEach()

/** Runs the command that the refusal of `file` prints, and checks that it makes only the file in UTF-8. */
async function expectConversion(file: string, bytes: Buffer, words: readonly string[], variables = {}): Promise<void> {
  writeFileSync(join(cwd, file), bytes)
  const { code, stderr } = await mandate(words, { cwd, environment: { ...brokers, ...variables } })
  expect({ code, stderr }).toEqual({
    code: 2,
    stderr: expect.stringContaining(`${JSON.stringify(file)}, is not UTF-8 text`),
  })
  expect(stderr).not.toContain('password=')
  execFileSync('sh', ['-c', /run `(iconv .+)` and use/s.exec(stderr)?.[1] ?? 'false'], { cwd })
  expect(readdirSync(cwd).sort()).toEqual([file, `${file}.utf8`])
  expect(readFileSync(join(cwd, `${file}.utf8`), 'utf8')).toBe(text)
}

test.each([
  ['doctor --config file', {}],
  ['doctor', { KAFKA_SASL_PASSWORD_FILE: 'file' }],
  ['doctor', { KAFKA_SSL_CA: 'file' }],
  ['doctor', { KAFKA_SSL_CERT: 'file', KAFKA_SSL_KEY: 'file' }],
  ['fleet call accounts acme pay --secret-file file', {}],
  [`fleet state accounts acme --set file --digest ${'0'.repeat(32)}`, {}],
  ['vectors verify file', {}],
])('%s %j names its file', (typed, variables) => expectConversion('file', utf16, typed.split(' '), variables))

test.each([`it's $(touch a) \`touch b\`; "c" * \\ ü`, '-o', '~', 'kafka.ssl.ca', 'two\nlines'])(
  'the name %j stays text in the command',
  (file) => expectConversion(file, Buffer.from(text, 'latin1'), ['doctor', `--config=${file}`]),
)

test('the output of a port is refused as a failure of that port', async () => {
  writeFileSync(join(cwd, 'file'), utf16)
  expect(await mandate(['vectors', 'check', '--', 'cat', 'file'], { cwd })).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('The output of "cat" is not UTF-8 text'),
  })
})
