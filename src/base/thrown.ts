/**
 * Turns whatever was thrown into bounded text without credentials. Reads only `message`, `code`, `name`, `cause` and
 * `errors`.
 */

export interface Failure {
  /** The message of what was thrown. If that is empty, the reason or the error's name. */
  readonly error: string
  /** The codes, and the messages of `cause` and `errors`. Absent if they add nothing to the message. */
  readonly reason?: string | undefined
}

const maxTextLength = 4_000
const maxErrors = 10
/** Hiding a shorter credential would garble ordinary words, and so give it away. */
const minCredentialLength = 6
const maxCredentialsOfKind = 200
const host = String.raw`(?:localhost|[\w-]+(?:\.[\w-]+)+)`
const port = String.raw`(?::\d{1,5})?`
const parameter = String.raw`[?#][\w.%&/[\]-]+=`
/** `a:1?b@c` may hold a port or a password. A port needs two of three signs: a web scheme, a host name, a parameter. */
const hostAndQuery = String.raw`${host}${port}${parameter}|(?<=(?:http|ws)s?://)(?:${host}${port}[?#]|[\w-]+${port}${parameter})`
/** A name with a port or a path is the host, so all before its `@` is the user and the password. */
const noLaterHost = String.raw`(?![^\s/"]{0,999}@[\w.-]+(?:/|:\d))`
const user = String.raw`://(?!(?=${hostAndQuery})${noLaterHost})[^\s/:[]*:`
/** A password may hold `@`, `?`, `#` or `/`. Digits before a path are a port. */
const password = String.raw`(?:(?!@(?=${host}${port}${parameter})${noLaterHost})[^\s/"])*|(?!\d{1,5}[/?#"])[^\s@]{0,999}(?:@[^\s/"?#]*)?`
const urlPassword = new RegExp(`(${user})(?:${password})@`, 'g')
const passwordParameter = /([?&;]password=)[^\s&;"]+/gi
const privateKey = /(-----BEGIN [A-Z ]*PRIVATE KEY-----).*?(?=-----END|$)/gs

/** Kept for the whole process, because an error of one client may be reported by another. */
const credentials = new Map<string, readonly string[]>()
/** All of them, the longest first, because it may hold another. */
let longestFirst: readonly string[] = []

/**
 * Keeps the values out of all later texts. Each kind keeps its newest, so that rotating tokens displace no password.
 */
export function hideCredentials(kind: string, ...values: readonly unknown[]): void {
  const forms = values
    .filter((value): value is string => typeof value === 'string' && value.length >= minCredentialLength)
    .flatMap((value) => [JSON.stringify(value).slice(1, -1), encodeURIComponent(Buffer.from(value).toString()), value])
  credentials.set(kind, [...new Set([...forms, ...(credentials.get(kind) ?? [])])].slice(0, maxCredentialsOfKind))
  longestFirst = [...credentials.values()].flat().sort((one, next) => next.length - one.length)
}

/** For test files that share a process. */
export function forgetCredentials(): void {
  credentials.clear()
  longestFirst = []
}

/** Never throws. */
export function describeThrown(thrown: unknown): Failure {
  const errors = [...errorsIn(thrown)]
  const messages = errors.map((one, index) => safeText(ownMessageOf(one, index > 0)))
  const [message = ''] = messages
  const parts: string[] = []
  for (const [index, one] of errors.entries()) {
    const [text, code, said] = [messages[index]?.trim() ?? '', codeOf(one), [message, ...parts].join()]
    const isNewCode = ![said, ...messages].some((known) => known.includes(code))
    const part = [isNewCode && code, !said.includes(text) && text].filter(Boolean).join(': ')
    if (part !== '') parts.push(part)
  }
  const reason = parts.join('; ').slice(0, maxTextLength)
  const name = fieldOf(thrown, 'name')
  const error =
    message || reason || (typeof name === 'string' && safeText(name)) || 'a value without a message was thrown'
  return reason === '' ? { error } : { error, reason }
}

/** Both parts for people, as in `fetch failed (connect ECONNREFUSED 10.0.0.7:443)`. */
export function failureText({ error, reason }: Failure): string {
  return reason === undefined || reason === error ? error : `${error} (${reason})`
}

export function thrownText(thrown: unknown): string {
  return failureText(describeThrown(thrown))
}

/** For logs: the stack, and below it the reason. */
export function thrownStack(thrown: unknown): string {
  const [stack, failure] = [fieldOf(thrown, 'stack'), describeThrown(thrown)]
  if (typeof stack !== 'string') return failureText(failure)
  return [safeText(stack), failure.reason].filter(Boolean).join('\n  reason: ')
}

/** `instanceof` alone misses Node's own errors in a sandbox such as Jest's, which has another `Error`. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || /^\[object (Error|DOMException)]$/.test(Object.prototype.toString.call(value))
}

/** Undefined if a getter or a proxy throws. */
export function fieldOf(value: unknown, name: PropertyKey): unknown {
  return orUndefined(() => Object(value)[name])
}

/** The value, and the first few that it wraps as `cause` or `errors`. */
export function errorsIn(thrown: unknown, found: Set<unknown> = new Set()): Set<unknown> {
  if (found.size >= maxErrors || found.has(thrown)) return found
  found.add(thrown)
  const errors = fieldOf(thrown, 'errors')
  const listed = orUndefined(() => (Array.isArray(errors) ? [...errors.slice(0, maxErrors)] : [])) ?? []
  for (const cause of [fieldOf(thrown, 'cause'), ...listed]) if (cause != null) errorsIn(cause, found)
  return found
}

/** The text of a cause that is a list, a buffer or a URL would be its data. */
function ownMessageOf(thrown: unknown, isCause: boolean): string {
  const message = fieldOf(thrown, 'message')
  if (typeof message === 'string') return message
  if (isCause && Object(thrown) === thrown) return ''
  const text = orUndefined(() => String(message ?? thrown)) ?? ''
  return text.startsWith('[object ') ? '' : text
}

/** The library's messages say what their code means, and the number of a `DOMException` means nothing. */
function codeOf(error: unknown): string {
  if (fieldOf(error, 'name') === 'CoordinationError' || fieldOf(error, Symbol.toStringTag) === 'DOMException') return ''
  const code = fieldOf(error, 'code')
  return typeof code === 'string' ? safeText(code) : typeof code === 'number' ? `code ${code}` : ''
}

/** Hides before it cuts, so that the cut leaves no part of a credential. */
function safeText(text: string): string {
  return longestFirst
    .reduce((rest, credential) => rest.replaceAll(credential, '***'), text)
    .replace(privateKey, '$1***')
    .slice(0, 2 * maxTextLength)
    .replace(urlPassword, '$1***@')
    .replace(passwordParameter, '$1***')
    .slice(0, maxTextLength)
}

export function orUndefined<Value>(read: () => Value): Value | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}
