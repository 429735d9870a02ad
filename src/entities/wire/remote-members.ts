/** Keeps one caller's link to each member, and chooses the key with which it signs. */
import { coordinationError } from '../../base/errors.js'
import { takeFirst } from '../../base/maps.js'
import type { Services } from '../../client/internals.js'
import type { CallAccess } from '../../format/fleet/member.js'
import type { RemoteAttempt } from './exchange.js'
import { MemberLink } from './member-link.js'
import type { Network } from './network.js'

/** Each deploy brings new members. A link that is dropped finishes its requests. */
const maxLinks = 1_000

export class RemoteMembers {
  readonly #services: Services
  readonly #fleet: string
  readonly #network: Network
  readonly #secrets: readonly string[]
  readonly #callMs: number
  /** By the token of a member's process, oldest first. */
  readonly #links = new Map<string, MemberLink>()

  /** `callMs` is the caller's guess, until a member has responded. */
  constructor(services: Services, fleet: string, network: Network, secrets: readonly string[], callMs: number) {
    this.#services = services
    this.#fleet = fleet
    this.#network = network
    this.#secrets = secrets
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
      const key = this.#keyFor(member, calls)
      if (key instanceof Error) return void attempt.reply(key)
      link = new MemberLink(this.#services, { fleet: this.#fleet, network: this.#network, key }, hop, this.#callMs)
      this.#links.set(calls.token, link)
      if (this.#links.size > maxLinks) takeFirst(this.#links)
    }
    link.send(attempt)
  }

  #keyFor(member: string, { host, token, needsSecret }: CallAccess): string | Error {
    if (host !== undefined && host !== this.#network.host) {
      const message = `The member '${member}' of '${this.#fleet}' listens only on loopback of the host '${host}', and this process runs on '${this.#network.host}'; give serve() an address and a secret`
      return coordinationError('CONFIG', message, { option: 'address' })
    }
    const key = needsSecret ? this.#secrets[0] : token
    if (key !== undefined) return key
    const message = `The member '${member}' of '${this.#fleet}' takes only signed calls; give this process the same secret`
    return coordinationError('CONFIG', message, { option: 'secret' })
  }
}
