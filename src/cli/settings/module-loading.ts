/** Runs the user's module in this process, and keeps its failures and its output from doing harm. */
import { Console } from 'node:console'
import { resolve } from 'node:path'
import { Writable } from 'node:stream'
import { pathToFileURL } from 'node:url'
import { withSignal } from '../../base/linked-signal.js'
import { systemRuntime, waitAtMost } from '../../base/runtime.js'
import { fieldOf, thrownStack, thrownText } from '../../base/thrown.js'
import { exitCodes, usageError } from '../exit-codes.js'
import { printMessage } from '../output/print-message.js'
import { writeError } from '../output/standard-error.js'
import { endProcess } from '../process-end.js'
import { withGetters } from './kafka-source.js'

const loadWithinMs = 30_000

/**
 * `crashed` is called for each error that the module leaves uncaught.
 * @throws a usage error, or the reason of `signal`.
 */
export async function loadModule(
  path: string,
  signal: AbortSignal | undefined,
  crashed: () => void = () => void endProcess(exitCodes.failed),
): Promise<{ readonly default: unknown }> {
  sendConsoleToStandardError()
  let loadError: unknown
  // Node.js would print the error's fields too, where an HTTP client attaches its request with the secret.
  process.on('uncaughtException', (error) => {
    // Node.js reports the error of an imported CommonJS file here too.
    if (error === loadError) return
    printMessage(`An error was not caught, probably in ${path}: ${withoutQuote(error) ?? thrownStack(error)}`)
    crashed()
  })
  const loading = import(pathToFileURL(resolve(path)).href).catch((error: unknown) => {
    loadError = error
    throw usageError(`The module ${path} cannot be loaded: ${withoutQuote(error) ?? thrownText(error)}`)
  })
  const loaded: unknown = await withSignal(waitAtMost(systemRuntime, loadWithinMs, loading), signal)
  if (loaded !== undefined) return { default: defaultExportOf(loaded) }
  throw usageError(`The module ${path} has not loaded within ${loadWithinMs / 1_000} s; check what it awaits`)
}

/** Node.js gives all of `module.exports` as the default. TypeScript and Babel put the real one into that object. */
function defaultExportOf(loaded: unknown): unknown {
  const exported = fieldOf(loaded, 'default')
  const isCompiled = fieldOf(exported, '__esModule') === true && Object.hasOwn(Object(exported), 'default')
  return isCompiled ? fieldOf(exported, 'default') : exported
}

/**
 * A copy of the module's option `kafka`, whose getters and functions throw errors that name the module and quote
 * nothing.
 */
export function withSafeErrors(kafka: object, path: string): object {
  let lastReason: string | undefined
  const failure = (name: string, error: unknown): Error =>
    usageError(`${name} in ${path} has thrown: ${withoutQuote(error) ?? thrownText(error)}`)

  function safeField(owner: object, name: string): unknown {
    let value: unknown
    try {
      value = Reflect.get(owner, name)
    } catch (error) {
      throw failure(name, error)
    }
    if (typeof value !== 'function' || !['brokers', 'oauthBearerProvider'].includes(name)) return value
    return async (): Promise<unknown> => {
      try {
        return await Reflect.apply(value, owner, [])
      } catch (error) {
        const safe = failure(name, error)
        // kafkajs logs no failure of this function, so the wait for Kafka would lack its reason.
        if (name === 'brokers' && safe.message !== lastReason) printMessage(safe.message)
        lastReason = safe.message
        throw safe
      }
    }
  }

  const safeCopy = (owner: object): object => withGetters(Object.keys(owner), (name) => safeField(owner, name))
  const fields = Object.entries(safeCopy(kafka)).map(([name, value]: [string, unknown]) => {
    const holdsSecrets = (name === 'ssl' || name === 'sasl') && value?.constructor === Object
    return [name, holdsSecrets ? safeCopy(value) : value]
  })
  return Object.fromEntries(fields)
}

/** Standard output is for results alone, but kafkajs and dotenv log to it. */
function sendConsoleToStandardError(): void {
  const stream = new Writable({
    write(chunk, _encoding, done) {
      writeError(String(chunk))
      done()
    },
  })
  Object.assign(console, new Console(stream))
}

/** Describes an error whose message quotes source code or JSON, which may be a secret. Undefined for other errors. */
function withoutQuote(thrown: unknown): string | undefined {
  const error = [thrown, fieldOf(thrown, 'cause')].find(
    (one) => one instanceof SyntaxError || one instanceof ReferenceError,
  )
  if (error === undefined || /^(?:The requested module|Named export) | in ES module scope/.test(error.message)) {
    return undefined
  }
  return `${error.name}; its message may quote a secret, so run the module with node to see it`
}
