/** The transactional id and the token that every request of a transaction begins with. */

import type { TransactionIdentity } from '../../../kafka/requests/api-table.js'
import type { FieldReader } from '../../../kafka/wire/bytes/fields.js'

export function readTransactionIdentity(fields: FieldReader): TransactionIdentity {
  return { transactionalId: fields.string(), producerId: fields.int64(), producerEpoch: fields.int16() }
}
