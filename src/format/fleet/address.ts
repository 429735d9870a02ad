/** Decides whether the addresses of two members are the same. */

const mappedIPv4 = /^\[::ffff:([\da-f]{1,4}):([\da-f]{1,4})\]$/

/** The host and port of an address, in one spelling. Undefined for what is no URL. It resolves no names. */
export function endpointOf(address: string | undefined): string | undefined {
  if (address === undefined || !URL.canParse(address)) return undefined
  const { protocol, hostname, port } = new URL(address)
  return `${hostOf(hostname.replace(/\.$/, ''))}:${port || (protocol === 'https:' ? 443 : 80)}`
}

function hostOf(hostname: string): string {
  if (hostname === 'localhost') return '127.0.0.1'
  const groups = mappedIPv4.exec(hostname)?.slice(1)
  if (groups === undefined) return hostname
  return groups
    .map((group) => Number.parseInt(group, 16))
    .flatMap((group) => [group >> 8, group & 0xff])
    .join('.')
}
