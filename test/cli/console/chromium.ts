/**
 * A headless Chromium, driven by the DevTools protocol over a pipe: pages, keys, screenshots, and waits for what a page comes to be.
 *
 * The pipe needs no package and opens no port. It must not know the console.
 */
import type { ChildProcess } from 'node:child_process'
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable, Writable } from 'node:stream'
import { findProgram } from '../../../tools/brokers/requirements.js'
import { describeUnless } from '../../support/describe-unless.js'

const program = ['chromium', 'chromium-browser', 'google-chrome']
  .map((name) => findProgram(name))
  .find((path) => path !== undefined)

/** A `describe` that is skipped without a Chromium, with the reason in its name. In CI it fails instead. */
export function describeWithChromium(name: string, suite: () => void): void {
  describeUnless(program === undefined ? 'no chromium on the PATH' : undefined, name, suite)
}

type Message = Readonly<Record<string, unknown>>

/** Size and colour scheme of a page's window. */
export interface View {
  readonly width?: number
  readonly height?: number
  readonly scheme?: 'light' | 'dark'
  readonly isPhone?: boolean
}

/** Longer than the wait of `until`, whose error shows the page. */
const responseMs = 70_000

export class Chromium {
  readonly #child: ChildProcess
  readonly #profile: string
  readonly #input: Writable
  readonly #ended: Promise<unknown>
  readonly #answers = new Map<number, (message: Message) => void>()
  readonly #listeners = new Set<(message: Message) => void>()
  #lastId = 0
  #rest = ''

  private constructor() {
    if (program === undefined) throw new Error('no Chromium was found')
    this.#profile = mkdtempSync(join(tmpdir(), 'mandate-chromium-'))
    const flags = ['--headless=new', '--no-sandbox', '--disable-gpu', '--disable-dev-shm-usage', '--no-first-run']
    const own = ['--remote-debugging-pipe', `--user-data-dir=${this.#profile}`, '--disable-background-networking']
    // In a process group of its own, so that all processes of the browser can be killed at once.
    this.#child = spawn(program, [...flags, ...own, 'about:blank'], {
      stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'],
      detached: true,
    })
    this.#ended = new Promise((resolve) => this.#child.once('exit', resolve))
    this.#input = this.#child.stdio[3] as Writable
    const output = this.#child.stdio[4] as Readable
    output.setEncoding('utf8')
    output.on('data', (text: string) => this.#take(text))
    this.#input.on('error', () => undefined)
  }

  static async start(): Promise<Chromium> {
    const browser = new Chromium()
    await browser.send('Browser.getVersion')
    return browser
  }

  /** Opens an address, and resolves when it is loaded. */
  async open(url: string, view: View = {}): Promise<Page> {
    const { targetId } = await this.send('Target.createTarget', { url: 'about:blank' })
    const { sessionId } = await this.send('Target.attachToTarget', { targetId, flatten: true })
    const page = new Page(this, String(targetId), String(sessionId))
    await page.begin(url, view)
    return page
  }

  /** The response to a command. */
  async send(method: string, params: object = {}, sessionId?: string): Promise<Message> {
    this.#lastId += 1
    const id = this.#lastId
    const response = await new Promise<Message>((resolve, reject) => {
      const late = setTimeout(() => reject(new Error(`${method} got no response`)), responseMs)
      this.#answers.set(id, (message) => {
        clearTimeout(late)
        resolve(message)
      })
      this.#input.write(
        `${JSON.stringify({ id, method, params, ...(sessionId === undefined ? {} : { sessionId }) })}\0`,
      )
    })
    if (response.error !== undefined) throw new Error(`${method}: ${JSON.stringify(response.error)}`)
    return response.result as Message
  }

  /** Calls `listener` with every event until the returned function is called. */
  listen(listener: (message: Message) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  async close(): Promise<void> {
    if (this.#child.pid !== undefined) process.kill(-this.#child.pid, 'SIGKILL')
    await this.#ended
    rmSync(this.#profile, { recursive: true, force: true, maxRetries: 5 })
  }

  #take(text: string): void {
    const messages = `${this.#rest}${text}`.split('\0')
    this.#rest = messages.pop() ?? ''
    for (const one of messages) {
      const message: Message = JSON.parse(one)
      if (typeof message.id === 'number') {
        this.#answers.get(message.id)?.(message)
        this.#answers.delete(message.id)
      } else for (const listener of [...this.#listeners]) listener(message)
    }
  }
}

export class Page {
  /** Errors, warnings and violations of the security policy that the page logged. */
  readonly complaints: string[] = []
  readonly #browser: Chromium
  readonly #targetId: string
  readonly #sessionId: string

  constructor(browser: Chromium, targetId: string, sessionId: string) {
    this.#browser = browser
    this.#targetId = targetId
    this.#sessionId = sessionId
  }

  async begin(url: string, { width = 1280, height = 800, scheme = 'light', isPhone = false }: View): Promise<void> {
    this.#browser.listen(({ sessionId, method, params }) => {
      if (sessionId !== this.#sessionId) return
      if (method === 'Log.entryAdded' || method === 'Runtime.exceptionThrown')
        this.complaints.push(JSON.stringify(params))
    })
    for (const domain of ['Page', 'Runtime', 'Log']) await this.#send(`${domain}.enable`)
    await this.#send('Performance.enable', { timeDomain: 'threadTicks' })
    await this.#send('Emulation.setDeviceMetricsOverride', { width, height, deviceScaleFactor: 1, mobile: isPhone })
    await this.#send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value: scheme }] })
    // Otherwise a page in the background is drawn less often.
    await this.#send('Emulation.setFocusEmulationEnabled', { enabled: true })
    const loaded = new Promise<void>((resolve) => {
      const unlisten = this.#browser.listen(({ sessionId, method }) => {
        if (sessionId !== this.#sessionId || method !== 'Page.loadEventFired') return
        unlisten()
        resolve()
      })
    })
    await this.#send('Page.navigate', { url })
    await loaded
  }

  /** The value of an expression, or of its promise. */
  async evaluate(expression: string): Promise<unknown> {
    const options = { expression, awaitPromise: true, returnByValue: true }
    const { result, exceptionDetails } = await this.#send('Runtime.evaluate', options)
    if (exceptionDetails !== undefined) throw new Error(JSON.stringify(exceptionDetails, null, 2))
    return (result as Message).value
  }

  /** Resolves with the value of an expression as soon as it is neither false nor empty. */
  async until(expression: string, maxMs: number = 60_000): Promise<unknown> {
    const lookup = `new Promise((resolve, reject) => {
      const look = () => { const value = (${expression}); if (value) { stop(); resolve(value) } }
      const observer = new MutationObserver(look)
      const late = setTimeout(() => { stop(); reject(new Error('it did not come to be: ' + ${JSON.stringify(expression)} + '; the page: ' + document.body.innerText.slice(0, 2000))) }, ${maxMs})
      const stop = () => { observer.disconnect(); clearTimeout(late) }
      observer.observe(document, { subtree: true, childList: true, characterData: true, attributes: true })
      look()
    })`
    return await this.evaluate(lookup)
  }

  /** CPU time of the page's main thread so far, in ms: while a busy machine lets it wait none passes. */
  async busyMs(): Promise<number> {
    const { metrics } = await this.#send('Performance.getMetrics')
    const tasks = (metrics as readonly { name: string; value: number }[]).find(({ name }) => name === 'TaskDuration')
    if (tasks === undefined) throw new Error('this Chromium does not tell how long tasks took')
    return tasks.value * 1_000
  }

  /** Presses and lets go of a key, such as `Tab` or `Enter`. */
  async press(key: string): Promise<void> {
    const codes: Readonly<Record<string, number>> = { Tab: 9, Enter: 13 }
    const common = {
      key,
      code: key,
      windowsVirtualKeyCode: codes[key] ?? 0,
      ...(key === 'Enter' ? { text: '\r' } : {}),
    }
    await this.#send('Input.dispatchKeyEvent', { type: 'keyDown', ...common })
    await this.#send('Input.dispatchKeyEvent', { type: 'keyUp', ...common })
  }

  async type(text: string): Promise<void> {
    await this.#send('Input.insertText', { text })
  }

  /** Writes a picture of the page into a file. */
  async screenshot(path: string): Promise<void> {
    const { data } = await this.#send('Page.captureScreenshot', { format: 'png' })
    writeFileSync(path, Buffer.from(String(data), 'base64'))
  }

  async close(): Promise<void> {
    await this.#browser.send('Target.closeTarget', { targetId: this.#targetId })
  }

  async #send(method: string, params: object = {}): Promise<Message> {
    return await this.#browser.send(method, params, this.#sessionId)
  }
}
