/** A leader as the owner of read loops. */

import { Commits } from '../../consumer/commits.js'
import { plainOwner, type ReadOwner, riskOfBlocksAfter } from '../../consumer/owner.js'
import { notesTopicForPositions } from '../../consumer/positions.js'
import type { Term } from './term.js'

export type TermReader = ReadOwner & Required<Pick<ReadOwner, 'writer' | 'threw'>>

export function termReader(term: Term): TermReader {
  const { services, role } = term
  const commits = new Commits(services, term.checkpoints)
  let positionsTopic: Promise<string | undefined> | undefined
  return {
    ...plainOwner(services, { role }, term.signal, term.stalls),
    watchLoop: () => term.progressClock?.watchLoop(),
    progressTimeoutMs: () => term.progressClock?.timeoutMs,
    isInRun: () => term.recordsRuns,
    threw() {
      term.isSignalKnown ||= term.signal.aborted
    },
    async sendsSettled() {
      // Inside `transact` a loop would wait for the transaction that waits for it.
      term.producer.throwIfClosed('read')
      await commits.settled()
    },
    writer: {
      name: role,
      riskAfter: (at) => Math.max(riskOfBlocksAfter(services, term.leaseMs, at), term.producer.transactRisks.after(at)),
      transactionBytes: () => term.producer.transactionBytes,
      cutOff: term.cutOff,
      commits,
      positionsTopic() {
        positionsTopic ??= notesTopicForPositions(services, role).catch((error: unknown) => {
          positionsTopic = undefined
          throw error
        })
        return positionsTopic
      },
      commit: (offsets) => commits.during((track) => term.producer.send([], track({ offsets }))),
    },
  }
}
