/** Warnings about a mistake in the user's code, which every further term and shard would repeat. */
import { entryOf } from '../base/maps.js'
import { WarningLimit } from '../base/warning-limit.js'
import type { Services } from './services.js'

export type AlertSubject = { readonly role?: string; readonly fleet?: string }
const limits = new WeakMap<Services, WarningLimit>()

/** Warns once for each client, subject and `kind`. */
export function alertOnce(services: Services, subject: AlertSubject, kind: string, text: string): void {
  const limit = entryOf(limits, services, () => new WarningLimit())
  if (limit.allows(JSON.stringify([subject, kind]))) services.diagnostics.alert(subject, text)
}
