/**
 * Follows a tutorial in an empty folder. The files, the commands and their outputs all come from the page.
 *
 * A `js` block is the file that the text before it names. A `console` block begins with its terminal; in it, `$` marks a
 * command, `^C` is Ctrl-C, `...` stands for all output of a command, and every other line is the next line of output.
 */
import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { expect, onTestFinished } from 'vitest'
import { freePort } from '../../support/free-ports.js'
import { failOnMistakes } from '../../support/mistakes.js'
import { packed } from '../install/packed.js'

/** Follows the page within a test. Resolves with the real numbers of the terms that the page shows. */
export async function followTutorial(page: string): Promise<readonly number[]> {
  const port = await freePort()
  const text = page
    // An install by name would test the last release in place of this checkout.
    .replace(/^\$ npm install mandate$/m, '$ npm install ../mandate/mandate-*.tgz')
    .replace('npx --no-install mandate dev-broker', '$& --port 9092')
    // A reader takes longer to type than a standby to register, and a busy machine can make the command's probes late.
    .replace('npx --no-install mandate describe greeter', '$& --wait-ms 10000')
    // These subcommands print a table by themselves only on a real terminal.
    .replace(/^\$ npx --no-install mandate (?:describe|read|fleet call) [^|\n]*$/gm, '$& --output table')
    .replace(/\b9092\b/g, String(port))
  const desk = new Desk((await packed()).tarball)
  onTestFinished(() => desk.clear())

  const blocks = [...text.matchAll(/(?:Save it as `([\w.-]+)`:\n\n)?^```(\w+)\n([\s\S]*?)^```$/gm)]
  for (const [, file, language, body = ''] of blocks) {
    if (language === 'js') desk.save(file, body)
    if (language === 'console') await desk.follow(body.trimEnd().split('\n'))
  }
  await desk.stopAll()

  expect(blocks.filter(([, , language]) => language === 'console').length).toBeGreaterThan(5)
  return [...desk.terms.values()].map(Number)
}

/** The reader's folder and terminals. */
class Desk {
  /** The real number of each term that the page shows. */
  readonly terms = new Map<string, string>()
  readonly #processIds = new Map<string, string>()
  readonly #terminals = new Map<string, Command>()
  readonly #root = mkdtempSync(join(tmpdir(), 'mandate-tutorial-'))
  #folder = this.#root

  constructor(tarball: string) {
    cpSync(tarball, join(this.#root, 'mandate', basename(tarball)))
  }

  save(file: string | undefined, code: string): void {
    if (file === undefined) throw new Error(`The page does not say where to save:\n${code}`)
    writeFileSync(join(this.#folder, file), code)
  }

  async follow([terminal = '', ...lines]: readonly string[]): Promise<void> {
    expect(terminal).toMatch(/^# terminal \d$/)
    for (const line of lines) {
      if (line.startsWith('$ ')) {
        await this.#type(terminal, line.slice(2))
        continue
      }
      const command = this.#terminals.get(terminal)
      if (command === undefined) throw new Error(`Nothing runs in ${terminal} that could print: ${line}`)
      if (line === '^C') command.signal('SIGINT')
      else if (line === '...') await command.rest()
      else this.#compare(line, await command.nextLine())
    }
  }

  /** Ctrl-C in each terminal. The first one has the broker, and comes last. */
  async stopAll(): Promise<void> {
    const [broker, ...others] = this.#terminals.values()
    for (const command of others) {
      if (command.text.startsWith('node ')) command.signal('SIGINT')
      await command.expectEnd()
    }
    broker?.signal('SIGINT')
    await broker?.rest()
  }

  async clear(): Promise<void> {
    for (const command of this.#terminals.values()) command.signal('SIGKILL')
    await Promise.all([...this.#terminals.values()].map(({ ended }) => ended))
    rmSync(this.#root, { recursive: true, force: true })
  }

  async #type(terminal: string, text: string): Promise<void> {
    await this.#terminals.get(terminal)?.expectEnd()
    if (text.startsWith('cd ')) {
      this.#folder = join(this.#folder, text.slice(3))
      return
    }
    const code = text.startsWith('kill -9 ') ? null : 1
    const typed = text.startsWith('kill ') ? text.replace(/\d+$/, (shown) => this.#victim(shown, code)) : text
    this.#terminals.set(terminal, new Command(typed, this.#folder))
  }

  /** The real id of a process of the page, which must be one that this test started. */
  #victim(shown: string, expectedCode: number | null): string {
    const command = [...this.#terminals.values()].find(({ pid }) => String(pid) === this.#processIds.get(shown))
    if (command === undefined) throw new Error(`No terminal runs the page's process ${shown}`)
    command.expectedCode = expectedCode
    return String(command.pid)
  }

  /** A process id or a term may differ from the page, but must be the same wherever the page shows the same one. */
  #compare(shown: string, printed: string): void {
    const named = /(?<=\b(process|kill|term) +)\d+/g
    const real = printed.match(named) ?? []
    const expected = shown.replace(named, (number, kind) => {
      const known = kind === 'term' ? this.terms : this.#processIds
      const found = real.shift() ?? number
      if (!known.has(number)) known.set(number, found)
      return known.get(number) ?? found
    })
    const varying = /(?<=token +)\d+:\d+|(?<=lease left +)[\d.]+|(?<=term began +)\d{4}-\S+/g
    expect(printed.replace(varying, 'N')).toBe(expected.replace(varying, 'N'))
  }
}

/** A command in a process group of its own, as in a terminal, with standard output and standard error in one stream. */
class Command {
  readonly text: string
  readonly ended: Promise<unknown>
  /** Null for a process that is killed. */
  expectedCode: number | null = 0
  readonly #process: ChildProcessByStdio<null, Readable, null>
  readonly #lines: AsyncIterator<string>
  #output = ''
  #isOver = false

  constructor(text: string, cwd: string) {
    this.text = text
    // `kill` is built into the shell. Any other command replaces the shell, so that its process id is known.
    this.#process = spawn('sh', ['-c', `exec 2>&1; ${text.startsWith('kill ') ? '' : 'exec '}${text}`], {
      cwd,
      detached: true,
      stdio: ['ignore', 'pipe', 'ignore'],
      env: readersEnvironment(),
    })
    this.#process.stdout.setEncoding('utf8').on('data', (chunk: string) => {
      this.#output += chunk
    })
    failOnMistakes([this.#process.stdout])
    this.#lines = createInterface({ input: this.#process.stdout })[Symbol.asyncIterator]()
    this.ended = once(this.#process, 'close').finally(() => {
      this.#isOver = true
    })
  }

  get pid(): number | undefined {
    return this.#process.pid
  }

  signal(signal: NodeJS.Signals): void {
    if (!this.#isOver && this.pid !== undefined) process.kill(-this.pid, signal)
  }

  async nextLine(): Promise<string> {
    const { done, value } = await this.#lines.next()
    if (done) throw new Error(`"${this.text}" ended before it printed all that the page shows:\n${this.#output}`)
    return value
  }

  /** Waits for the end, and returns the lines that were not taken yet. */
  async rest(): Promise<readonly string[]> {
    const lines: string[] = []
    for (let next = await this.#lines.next(); !next.done; next = await this.#lines.next()) lines.push(next.value)
    await this.ended
    return lines
  }

  async expectEnd(): Promise<void> {
    const found = { unshown: await this.rest(), code: this.#process.exitCode }
    expect(found, `${this.text}\n${this.#output}`).toEqual({ unshown: [], code: this.expectedCode })
  }
}

function readersEnvironment(): NodeJS.ProcessEnv {
  // Without what `npm test` says about this repository, and without the settings of a real cluster.
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(?:KAFKA_|npm_config_local_prefix$|npm_package_)/.test(name),
  )
  return {
    ...Object.fromEntries(inherited),
    // A busy machine makes the library warn, and newer versions of Node.js warn of a timer in kafkajs.
    NODE_OPTIONS: '--disable-warning=MandateWarning --disable-warning=TimeoutNegativeWarning',
    npm_config_audit: 'false',
    npm_config_loglevel: 'error',
    npm_config_prefer_offline: 'true',
    npm_config_update_notifier: 'false',
    // npx must run the installed command, and never fetch a package of that name.
    npm_config_yes: 'false',
  }
}
