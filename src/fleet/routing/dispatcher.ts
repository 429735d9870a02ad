/**
 * Sits between Node's `fetch` and the undici dispatcher that would have carried the request. `fetch` has no options for
 * what `Fleet.fetch` promises: to send a request once, to wait without a limit, and to know whether anything was sent.
 */

type Callback = (...args: unknown[]) => unknown
type DispatchHandler = Record<string, Callback | undefined>

interface Dispatcher {
  readonly isMockActive?: boolean | undefined
  dispatch(options: object, handler: DispatchHandler): boolean
}

// `fetch` repeats a request that gets status 421, even a POST. So it is shown another status.
const misdirected = 421
const disguise = 400

export class WatchingDispatcher implements Dispatcher {
  #progress: 'unused' | 'connecting' | 'sent' = 'unused'
  #isDisguised = false
  readonly #given: Dispatcher | undefined

  /** A dispatcher that the user gives keeps its own time limits. */
  constructor(given: unknown) {
    this.#given = (given ?? undefined) as Dispatcher | undefined
  }

  get isMockActive(): boolean | undefined {
    return (this.#given ?? globalDispatcher(1))?.isMockActive
  }

  /** False in a sandbox such as Jest's, which has `fetch` but not its global dispatcher. */
  get isUsable(): boolean {
    return (this.#given ?? globalDispatcher(1) ?? globalDispatcher(2)) !== undefined
  }

  /** Whether the request has certainly not left. A mock plays an owner's failure without connecting. */
  get isConnecting(): boolean {
    return this.#progress === 'connecting' && this.isMockActive !== true
  }

  dispatch(options: object, handler: DispatchHandler): boolean {
    if (this.#progress === 'unused') this.#progress = 'connecting'
    // undici has two generations of handlers, with other names and a global dispatcher for each.
    const isSecond = handler.onRequestStart !== undefined
    before(handler, isSecond ? 'onRequestStart' : 'onConnect', () => {
      this.#progress = 'sent'
    })
    before(handler, isSecond ? 'onResponseStart' : 'onHeaders', (args) => {
      const statusAt = isSecond ? 1 : 0
      this.#isDisguised = args[statusAt] === misdirected
      if (this.#isDisguised) args[statusAt] = disguise
    })
    if (this.#given !== undefined) return this.#given.dispatch(options, handler)
    const dispatcher = globalDispatcher(isSecond ? 2 : 1) ?? globalDispatcher(1)
    if (dispatcher === undefined) throw new Error('fetch has no global dispatcher; pass one as `dispatcher`')
    return dispatcher.dispatch({ ...options, headersTimeout: 0, bodyTimeout: 0 }, handler)
  }

  /** The response with the status that the owner gave. */
  restored(upstreamResponse: Response): Response {
    if (!this.#isDisguised) return upstreamResponse
    const { body, statusText, headers, url, redirected } = upstreamResponse
    const original = new Response(body, { status: misdirected, statusText, headers })
    return Object.defineProperties(original, { url: { value: url }, redirected: { value: redirected } })
  }
}

function globalDispatcher(generation: 1 | 2): Dispatcher | undefined {
  // biome-ignore lint/style/noRestrictedGlobals: Node exports no undici, so its dispatcher is found only here.
  return Reflect.get(globalThis, Symbol.for(`undici.globalDispatcher.${generation}`))
}

function before(handler: DispatchHandler, name: string, look: (args: unknown[]) => void): void {
  const original = handler[name]
  handler[name] = (...args) => {
    look(args)
    return original?.apply(handler, args)
  }
}
