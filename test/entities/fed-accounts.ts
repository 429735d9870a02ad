/** What the tests of `feed` send to the accounts, and how far their feed has come. */
import type { FedRecord } from '../../src/fleet/index.js'
import type { GuardedRecord } from '../../src/index.js'
import { cluster, record } from '../support/memory.js'
import { Account, script } from './accounts.js'

/** Its entity writes the record's value to `orders`. */
export const copy = ({ value }: Pick<FedRecord, 'value'>): GuardedRecord =>
  Account.message('bob').run(script((_, turn) => turn.send(record(String(value)))))
export const fed = (): number =>
  cluster.committedOffsets('mandate-feed-accounts').reduce((sum, { offset }) => sum + Number(offset), 0)
