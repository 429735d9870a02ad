/** Makes a row of the benchmark from a rival: starts its server, and opens its members. */
import { randomBytes } from 'node:crypto'
import { Child } from '../../../test/support/child.js'
import { missingServer, startServer } from '../../../test/support/servers.js'
import type { OpenSubject, Subject } from '../measure.js'
import { missingPackages } from './packages.js'
import type { Rival } from './rival.js'
import { type RivalName, rivals } from './rivals.js'

/** The same for all: the least that Kafka takes from a consumer group. */
export const leaseMs = 6_000

/** The members of a rival. If both campaign for a role, a consumer group gives it to the first one. */
export interface Members {
  open(member: 'first' | 'second'): Promise<Rival>
  /** Resolves when the first member leads the roles, in a process of its own: see `leader.ts`. */
  startLeader(roles: readonly string[]): Promise<Child>
}

/** Each rival's own timeout in ms, in place of `leaseMs`. */
export type Timeouts = Readonly<Partial<Record<RivalName, number>>>

/** One subject for each of the rivals, each with a server of its own. */
export function subjectsOf(
  names: readonly RivalName[],
  open: (members: Members) => Promise<OpenSubject>,
  timeouts: Timeouts = {},
): readonly Subject[] {
  return names.map((key) => {
    const { name, server: kind, open: openRival } = rivals[key]
    const timeout = timeouts[key]
    return {
      name: timeout === undefined ? name : `${name}, ${timeout / 1_000} s`,
      usesLibrary: key === 'mandate',
      missing: () => (kind === undefined ? undefined : (missingServer(kind) ?? missingPackages())),
      async open(bench) {
        const server = kind === undefined ? undefined : await startServer(kind)
        const common = { address: server?.address ?? '', leaseMs: timeout ?? leaseMs, bench }
        const subject = await open({
          open: (member) => openRival({ ...common, member }),
          async startLeader(roles) {
            const options = JSON.stringify({ ...common, member: 'first' })
            const leader = Child.start('tools/bench/rivals/leader.js', { arguments: [key, options, ...roles] })
            await leader.next('leads')
            return leader
          },
        })
        return {
          round: subject.round,
          async close() {
            await subject.close()
            await server?.stop()
          },
        }
      },
    }
  })
}

export function freshRole(): string {
  return `role-${randomBytes(6).toString('hex')}`
}
