/** The dev broker's log. A logger that throws or rejects changes nothing: its error is ignored. */
import { isPromise } from '../../base/is-promise.js'

/** The two methods of a pino logger that the dev broker calls. */
export interface DevBrokerLogger {
  /** Gets routine events, as fields and a message. */
  info(fields: object, message: string): void
  /** Gets warnings, such as why a connection was closed. */
  warn(fields: object, message: string): void
}

/** Wraps the logger so that it never throws. Without a logger nothing is logged. */
export function safeLogger(logger: DevBrokerLogger | undefined): DevBrokerLogger {
  const log = (level: keyof DevBrokerLogger, fields: object, message: string): void => {
    try {
      const result: unknown = logger?.[level]({ component: 'mandate-dev-broker', ...fields }, message)
      if (isPromise(result)) result.catch(() => undefined)
    } catch {}
  }
  return {
    info: (fields, message) => log('info', fields, message),
    warn: (fields, message) => log('warn', fields, message),
  }
}
