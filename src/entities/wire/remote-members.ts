/** Keeps one caller's link to each member, and chooses the key with which it signs. */

import { coordinationError } from '../../base/errors.js'
import { takeFirst } from '../../base/maps.js'
import type { Services } from '../../client/internals.js'
import type { CallAccess } from '../../format/fleet/member.js'
import type { RemoteAttempt } from './exchange.js'
import { MemberLink } from './member-link.js'
import type { Network } from './network.js'

interface Target {
  readonly fleet: string
  readonly network: Network
  readonly secrets: readonly string[]
}

/** Each deploy brings new members. A link that is dropped finishes its requests. */
const maxLinks = 1_000

export class RemoteMembers {
  readonly #services: Services
  readonly #target: Target
  readonly #callMs: number
  /** By the token of a member's process, oldest first. */
  readonly #links = new Map<string, MemberLink>()

  /** `callMs` is the caller's guess, until a member has responded. */
  constructor(services: Services, fleet: string, network: Network, secrets: readonly string[], callMs: number) {
    this.#services = services
    this.#target = { fleet, network, secrets }
    this.#callMs = callMs
  }

  /** May call `reply` at once. */
  send(attempt: RemoteAttempt): void {
    const { hop } = attempt
    const { member, calls } = hop
    if (calls === undefined)
      return void attempt.reply({
        outcome: 'retry',
        why: `the member '${member}' serves no definition of defineEntity; call serve() there`,
      })
    let link = this.#links.get(calls.token)
    if (link === undefined) {
      const key = keyFor(this.#target, member, calls)
      if (key instanceof Error) return void attempt.reply(key)
      link = new MemberLink(this.#services, { ...this.#target, key }, hop, this.#callMs)
      this.#links.set(calls.token, link)
      if (this.#links.size > maxLinks) takeFirst(this.#links)
    }
    link.send(attempt)
  }
}

function keyFor(
  { fleet, network, secrets }: Target,
  member: string,
  { host, token, needsSecret }: CallAccess,
): string | Error {
  if (host !== undefined && host !== network.host) {
    const message = `The member '${member}' of '${fleet}' listens only on loopback of the host '${host}', and this process runs on '${network.host}'; give serve() an address and a secret`
    return coordinationError('CONFIG', message, { option: 'address' })
  }
  const key = needsSecret ? secrets[0] : token
  if (key !== undefined) return key
  const message = `The member '${member}' of '${fleet}' takes only signed calls; give this process the same secret`
  return coordinationError('CONFIG', message, { option: 'secret' })
}
