/** How each part ends after each fault. The columns are a short fault, a long one, and a takeover during one. */
import type { FaultName } from './faults.js'
import type { PartName } from './parts.js'
import type { Outcome } from './trial.js'

const works = 'works'
const rejects = 'rejects UNAUTHORIZED'

/** A part that owns nothing has no takeover. */
type Row = readonly [short: Outcome, long: Outcome, takeover?: Outcome]

export const table: Record<PartName, Partial<Record<FaultName, Row>>> = {
  role: {
    'no WRITE on ids': [rejects, rejects, rejects],
    'no READ on input': [works, works, works],
    'leaderless input': [works, works, works],
    'no WRITE on output': [works, works, works],
    'leaderless output': [works, works, works],
    'no READ on coordination': [works, works, rejects],
    'no WRITE on coordination': [works, rejects, rejects],
    'no ACL on coordination': [works, works, works],
    'leaderless coordination': [works, works, works],
    'no READ on notes': [works, works, works],
    'no WRITE on notes': [works, works, works],
    'no ACL on notes': [works, works, works],
    'leaderless notes': [works, works, works],
  },
  relay: {
    'no READ on groups': [works, works, works],
    'no READ on input': [works, works, works],
    'leaderless input': [works, works, works],
    'no WRITE on output': [works, works, works],
    'no ACL on notes': [works, works, works],
    'leaderless notes': [works, works, works],
  },
  job: {
    'no WRITE on ids': [rejects, rejects, rejects],
    'no WRITE on output': [works, works, works],
    'no READ on coordination': [works, works, rejects],
    'no WRITE on coordination': [rejects, rejects, rejects],
    'no READ on notes': [rejects, rejects, rejects],
    'no WRITE on notes': [rejects, rejects, rejects],
    'leaderless notes': [works, works, works],
  },
  read: {
    'no READ on input': [rejects, rejects],
    'leaderless input': [works, works],
  },
  watch: {
    'no WRITE on ids': [works, works],
    'no READ on coordination': [works, works],
    'no ACL on coordination': [works, works],
    'leaderless coordination': [works, works],
    'no READ on notes': [works, works],
    'leaderless notes': [works, works],
  },
  fleetWatch: {
    'no WRITE on ids': [works, works],
    'no ACL on coordination': [works, works],
    'no READ on fleet': [works, works],
    'no ACL on fleet': [works, works],
    'leaderless fleet': [works, works],
  },
  leaseStore: {
    'no WRITE on ids': [works, works, works],
    'no READ on fleet': [works, works, works],
    'no WRITE on fleet': [works, works, works],
    'no ACL on fleet': [works, works, works],
    'leaderless fleet': [works, works, works],
  },
  shards: {
    'no WRITE on ids': [rejects, rejects, rejects],
    'no READ on groups': [works, works, works],
    'no READ on input': [works, works, works],
    'leaderless input': [works, works, works],
    'no WRITE on output': [works, works, works],
    'no WRITE on coordination': [works, rejects, rejects],
    'no READ on fleet': [works, works, works],
    'no WRITE on fleet': [works, works, works],
    'leaderless fleet': [works, works, works],
  },
  claims: {
    'no WRITE on ids': [works, works, works],
    'no READ on fleet': [works, works, works],
    'no WRITE on fleet': [works, works, works],
    'leaderless fleet': [works, works, works],
    'no READ on state': [works, works, works],
    'no WRITE on state': [works, works, works],
    'leaderless state': [works, works, works],
  },
  entities: {
    'no WRITE on ids': [works, works, works],
    'no WRITE on output': [works, works, works],
    'leaderless output': [works, works, works],
    'no READ on coordination': [works, works, works],
    'no WRITE on coordination': [works, works, works],
    'leaderless coordination': [works, works, works],
    'no READ on fleet': [works, works, works],
    'no WRITE on fleet': [works, works, works],
    'leaderless fleet': [works, works, works],
    'no READ on state': [works, works, works],
    'no WRITE on state': [works, works, works],
    'no ACL on state': [works, works, works],
    'leaderless state': [works, works, works],
  },
  gateway: {
    'no WRITE on ids': [works, works],
    'no ACL on coordination': [works, works],
    'no ACL on fleet': [works, works],
    'leaderless fleet': [works, works],
  },
  feed: {
    'no WRITE on ids': [rejects, rejects, rejects],
    'no READ on groups': [works, works, works],
    'no READ on input': [works, works, works],
    'leaderless input': [works, works, works],
    'no READ on fleet': [rejects, rejects, rejects],
    'no WRITE on state': [works, works, works],
    'leaderless state': [works, works, works],
  },
}

/** The other faults that reach a part. Only the long form runs them. */
export const longTable: Partial<typeof table> = {
  relay: {
    'no WRITE on ids': [rejects, rejects, rejects],
    'no READ on coordination': [works, works, rejects],
    'no WRITE on coordination': [rejects, rejects, rejects],
    'no ACL on coordination': [rejects, works, works],
    'no READ on notes': [works, works, works],
    'no WRITE on notes': [works, works, works],
    'leaderless output': [works, works, works],
    'leaderless coordination': [works, works, works],
  },
  job: {
    'no ACL on coordination': [rejects, rejects, works],
    'no ACL on notes': [rejects, rejects, rejects],
    'leaderless output': [works, works, works],
    'leaderless coordination': [works, works, works],
  },
  watch: {
    'no ACL on notes': [works, works],
  },
  fleetWatch: {
    'no READ on coordination': [works, works],
    'leaderless coordination': [works, works],
  },
  shards: {
    'no READ on coordination': [works, works, works],
    'no ACL on coordination': [works, works, works],
    'no ACL on fleet': [works, works, works],
    'leaderless output': [works, works, works],
    'leaderless coordination': [works, works, works],
  },
  claims: {
    'no WRITE on output': [works, works, works],
    'no READ on coordination': [works, works, works],
    'no WRITE on coordination': [works, works, works],
    'no ACL on coordination': [works, works, works],
    'no ACL on fleet': [works, works, works],
    'no ACL on state': [works, works, works],
    'leaderless output': [works, works, works],
    'leaderless coordination': [works, works, works],
  },
  entities: {
    'no ACL on coordination': [works, works, works],
    'no ACL on fleet': [works, works, works],
  },
  gateway: {
    'no READ on coordination': [works, works],
    'no READ on fleet': [works, works],
    'leaderless coordination': [works, works],
  },
  feed: {
    'no WRITE on output': [works, works, works],
    'no READ on coordination': [works, works, works],
    'no WRITE on coordination': [works, rejects, rejects],
    'no ACL on coordination': [works, works, works],
    'no WRITE on fleet': [works, works, works],
    'no ACL on fleet': [works, works, works],
    'no READ on state': [works, works, works],
    'no ACL on state': [works, works, works],
    'leaderless output': [works, works, works],
    'leaderless coordination': [works, works, works],
    'leaderless fleet': [works, works, works],
  },
}
