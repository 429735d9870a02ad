import type { LeadershipStatus } from '../../../src/index.js'

/** Of a status, what a forgery would have to change. */
export function who({ holder, token, term, authority }: LeadershipStatus): object {
  return { holder, token: token?.toString(), term, authority }
}
