// Relays the table of schema.sql to Kafka, each row exactly once.

import { setTimeout as delay } from 'node:timers/promises'
import { isCoordinationError } from 'mandate'

// A note holds 64 KiB, which is 1,680 uuids as JSON.
const maxRows = 500
const maxBytes = 4 * 1024 * 1024
const pollMs = 100
// MESSAGE_TOO_LARGE, RECORD_LIST_TOO_LARGE and INVALID_RECORD. Other refusals concern a whole topic.
const recordFaults = [10, 18, 87]

// There is no cursor, because row 7 can commit after row 8. The first row is taken whatever its size.
const nextRows = `
  SELECT uuid, topic, key, value FROM (
    SELECT *, sum(bytes) OVER (ORDER BY id) - bytes AS bytes_before FROM (
      SELECT *, coalesce(octet_length(key), 0) + coalesce(octet_length(value), 0) AS bytes FROM outbox
      WHERE refused IS NULL AND NOT EXISTS (
        SELECT FROM outbox other WHERE other.refused IS NOT NULL AND other.topic = outbox.topic AND other.key = outbox.key
      ) ORDER BY id LIMIT ${maxRows}
    ) oldest
  ) counted WHERE bytes_before < ${maxBytes} ORDER BY id`

/** Relays for one term. After any error the next term must begin, because only its note tells what was committed. */
export async function relay(leadership, pool) {
  // The last leader may have ended between its commit and its DELETE.
  const note = await leadership.lastNote()
  if (note) await remove(pool, JSON.parse(note.text))

  while (!leadership.signal.aborted) {
    const { rows } = await pool.query(nextRows)
    if (rows.length > 0) await publish(leadership, pool, rows)
    else await delay(pollMs)
  }
}

/** Publishes the rows, or those before the first one that Kafka refuses. Resolves with whether it published all. */
async function publish(leadership, pool, rows) {
  const uuids = rows.map(({ uuid }) => uuid)
  const records = rows.map(({ uuid, topic, key, value }) => ({
    topic,
    messages: [{ key, value, headers: { 'outbox-id': uuid } }],
  }))
  try {
    await leadership.send(records, { note: JSON.stringify(uuids) })
  } catch (error) {
    if (!isCoordinationError(error, 'REFUSED') || !recordFaults.includes(error.kafkaCode)) throw error
    // Nothing was committed, and the error names no row. Halving finds it.
    if (rows.length > 1) {
      const half = Math.ceil(rows.length / 2)
      return (await publish(leadership, pool, rows.slice(0, half))) && publish(leadership, pool, rows.slice(half))
    }
    await pool.query('UPDATE outbox SET refused = $2 WHERE uuid = $1', [uuids[0], error.message])
    console.error(`Outbox row ${uuids[0]} is set aside, and holds back the rows of its key: ${error.message}`)
    return false
  }
  // The next note replaces this one, so these rows must be gone before the next send.
  await remove(pool, uuids)
  return true
}

/** Needs no fence: a deposed leader too deletes only rows that Kafka has committed. */
function remove(pool, uuids) {
  return pool.query('DELETE FROM outbox WHERE uuid = ANY($1)', [uuids])
}
