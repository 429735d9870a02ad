/**
 * The trail of a request: what the processes before this one found out. It travels in two headers, and in the query of a redirect.
 *
 * Any caller can write a trail. So it names no address to call and decides no ownership, and a part that makes no sense counts as left out.
 */
import type { LogPosition } from '../log/fleet-log.js'

export const routeField = 'mandate-route'
export const unreachableField = 'mandate-unreachable'
export const maxHops = 5

export interface Trail {
  /** How often the request was passed on. */
  readonly hops: number
  /** The session of the member that the last process chose. */
  readonly named?: bigint
  /** How far that process had read the fleet's log. */
  readonly position?: LogPosition
  /** Addresses that took no connection. */
  readonly unreachable: readonly string[]
}

export const noTrail: Trail = { hops: 0, unreachable: [] }

/** `HOPS.SESSION.OFFSET.TOPIC-ID`, which needs no escapes in a header or a query. */
const routePattern = /^([1-5])\.(\d{1,19})\.(\d{1,19})\.([\w-]{0,64})$/
const routeInQuery = new RegExp(`[?&]${routeField}=([^&]*)$`)

export function routeText(hops: number, named: bigint, { offset, topicId }: LogPosition): string {
  return `${hops}.${named}.${offset}.${topicId}`
}

export function trailOf(url: string, headers: Readonly<Record<string, string | string[] | undefined>>): Trail {
  const unreachable =
    headers[unreachableField]
      ?.toString()
      .split(',', maxHops)
      .flatMap((text) => originOf(text) ?? []) ?? []
  const route = headers[routeField]?.toString() ?? routeInQuery.exec(url)?.[1] ?? ''
  const [, hops, named = '', offset = '', topicId = ''] = routePattern.exec(route) ?? []
  if (hops === undefined) return { hops: 0, unreachable }
  return { hops: Number(hops), named: BigInt(named), position: { offset: BigInt(offset), topicId }, unreachable }
}

/** The path and query with this route in place of an earlier one. The caller's own query keeps its bytes. */
export function withRoute(url: string, route: string): string {
  const bare = url.replace(routeInQuery, '')
  return `${bare}${bare.includes('?') ? '&' : '?'}${routeField}=${route}`
}

/** Undefined for a text that is no HTTP address. */
export function originOf(address: string | undefined): string | undefined {
  const url = address !== undefined && URL.canParse(address) ? new URL(address) : undefined
  return url?.protocol === 'http:' || url?.protocol === 'https:' ? url.origin : undefined
}
