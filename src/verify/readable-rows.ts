/** Picks the records of the fleet topic that `verify` judges as rows. */
import { isCoordinationError } from '../base/errors.js'
import type { SettledRecord } from '../topics/read/markers.js'

/** Calls `take` with each record of a transaction. A record for which it throws `FORMAT` is skipped. */
export function takeReadableRows(records: readonly SettledRecord[], take: (record: SettledRecord) => void): void {
  for (const record of records) {
    try {
      if (record.transactional) take(record)
    } catch (error) {
      if (!isCoordinationError(error, 'FORMAT')) throw error
    }
  }
}
