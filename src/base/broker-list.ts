/** Reads a list of brokers as people write it, for the option `kafka` and for the command line. */
import { isIPv6 } from 'node:net'

export interface Protocol {
  readonly tls: boolean
  readonly sasl: boolean
}

export const protocols: Readonly<Record<string, Protocol>> = {
  PLAINTEXT: { tls: false, sasl: false },
  SSL: { tls: true, sasl: false },
  SASL_PLAINTEXT: { tls: false, sasl: true },
  SASL_SSL: { tls: true, sasl: true },
}

export interface BrokerList {
  /** Each as `host:port`. */
  readonly brokers: readonly string[]
  /** The protocol with which the addresses begin, such as `SASL_SSL`. */
  readonly protocol: string | undefined
}

/** kafkajs allows 1 s, which is short for TLS to another continent. A request waits 5 s, its connection included. */
export const defaultConnectionTimeoutMs = 4_000

const defaultPort = 9_092
const wanted = 'wanted host:port, or several separated by commas'

/** `host:port`, with an IPv6 address in brackets. */
export function addressOf({ host, port }: { readonly host: string; readonly port: number }): string {
  return isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`
}

/** A broker's name in messages. A negative id stands for an address of the user's list. */
export function brokerName(node: { readonly id: number; readonly host: string; readonly port: number }): string {
  return node.id < 0 ? `bootstrap broker ${addressOf(node)}` : `broker ${node.id} (${addressOf(node)})`
}

export const advertisedHint = '; the broker advertises this address; check that it runs, and its advertised.listeners'

/**
 * A `#` behind a blank or a comma begins a remark.
 *
 * @throws what `refusal` makes of the rest of a sentence about the list.
 */
export function brokerListOf(text: string, refusal: (predicate: string) => Error): BrokerList {
  // A password may stand before the last @ of a URL, or behind the first = of a connection string, and may hold commas.
  // An address with either sign is refused below.
  const addresses = text
    .replace(/(^|[\s,])#.*$/gm, '')
    .replace(/^.*@/s, '...@')
    .replace(/=.*$/s, '=...')
    .split(/[\s,]+/)
    .filter((address) => address !== '')
  if (addresses.length === 0) throw refusal(`is empty, ${wanted}`)
  const names = new Set<string>()
  const brokers = addresses.map((address) => {
    const [, protocol = '', host = '', port = String(defaultPort)] =
      /^(?:(\w+):\/\/)?([^\s/@:=#;"'[\]]+|\[[^\]]+\])(?::(\d{1,5}))?$/.exec(address) ?? []
    names.add(protocol.toUpperCase())
    const isKnown = protocol === '' || protocols[protocol.toUpperCase()] !== undefined
    const isHost = host.startsWith('[') ? isIPv6(host.slice(1, -1)) : /[\p{L}\d]/u.test(host)
    if (isHost && isKnown && Number(port) >= 1 && Number(port) <= 65_535) return `${host}:${port}`
    const hint = /::|(:[\da-f]+){7}/i.test(address) ? '; write an IPv6 address as in [::1]:9092' : ''
    // A password with `#` is cut as if a remark began there, so this address may be its first part.
    const shown = text.includes('@') && !address.includes('@') ? '...' : address
    throw refusal(`names ${JSON.stringify(shown)}, ${wanted}${hint}`)
  })
  const [protocol = '', ...others] = names
  if (others.length > 0) throw refusal('names brokers with different protocols; give all the same one')
  return { brokers, protocol: protocol === '' ? undefined : protocol }
}
