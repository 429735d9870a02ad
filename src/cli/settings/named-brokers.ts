/** Tells from the addresses of brokers whether changed settings are meant for the same cluster. */
import { brokerListOf } from '../../base/broker-list.js'
import { orUndefined } from '../../base/thrown.js'
import type { GatheredSettings, SettingName } from './setting-sources.js'

const ofCluster: readonly SettingName[] = ['brokers', 'username', 'password', 'ca', 'cert', 'key']

/**
 * The brokers for which the file of `--config` is written, even if a flag or a variable overrides them. Empty if the
 * file names none, or supplies neither brokers nor credentials.
 */
export function brokersOfFile({ settings, ofFile }: GatheredSettings): readonly string[] {
  const list = ofFile.get('brokers')?.value ?? ''
  const isUsed = ofCluster.some((name) => ofFile.has(name) && settings.get(name) === ofFile.get(name))
  if (list === '' || !isUsed) return []
  // An overridden list may be invalid, as with a template's placeholder.
  return orUndefined(() => brokerListOf(list, (predicate) => new Error(predicate)).brokers) ?? [list]
}

/** Whether both lists have the same `host:port`, however they spell it. */
export function sharesBroker(one: readonly string[], other: readonly string[]): boolean {
  const known = new Set(one.map(normalAddress))
  return other.some((address) => known.has(normalAddress(address)))
}

/** Whether the lists differ only in order and spelling. */
export function hasSameBrokers(one: readonly string[], other: readonly string[]): boolean {
  return [...one, ...other].every((address) => sharesBroker(one, [address]) && sharesBroker(other, [address]))
}

/** `URL` lowers the case, shortens an IPv6 address, and drops the zeros before a port. */
function normalAddress(address: string): string {
  return (orUndefined(() => new URL(`http://${address}`).host) ?? address.toLowerCase()).replace(/\.(?=:|$)/, '')
}
