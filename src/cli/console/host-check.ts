/**
 * Decides by its Host header whether a request may read what the console knows. This is the defence against DNS
 * rebinding.
 *
 * The owner of a web site can let its name resolve to this machine, and a browser would then let that site read the
 * console. An IP address or `localhost` cannot be misused like that, so requests to them are served on every port, as
 * through a tunnel. Other names must be allowed.
 */
import { isIP } from 'node:net'

/** `header`: the Host of a request. `allowed`: the names that may be used, in lower case. */
export function mayCall(header: string | undefined, allowed: readonly string[]): boolean {
  // Every browser names a host. Probes and proxies that speak HTTP/1.0 may not.
  if (!header) return true
  const name = hostName(header)
  return name !== undefined && (isIP(name) !== 0 || name === 'localhost' || allowed.includes(name))
}

/** The name or address in `host` or `host:port`, in lower case and without brackets; undefined if there is none. */
export function hostName(host: string): string | undefined {
  const parts = /^(?:\[([0-9a-fA-F:.]+)\]|([^:/?#@[\]\s]+?)\.?)(?::\d+)?$/.exec(host)
  return (parts?.[1] ?? parts?.[2])?.toLowerCase()
}
