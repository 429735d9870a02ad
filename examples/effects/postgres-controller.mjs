// A controller whose PostgreSQL refuses older terms. One row for each role fences every table.

import pg from 'pg'

export const tables = `
  CREATE TABLE IF NOT EXISTS example_leaders (role text PRIMARY KEY, term bigint NOT NULL);
  CREATE TABLE IF NOT EXISTS example_valves (name text PRIMARY KEY, position text NOT NULL)`

/** Runs `work` in a transaction, unless a newer term has written. Resolves with whether it was committed. */
export async function fenced(database, { role, term }, work) {
  // A leader that freezes inside the transaction holds the row's lock. The timeout frees it for the successor.
  await database.query("BEGIN; SET LOCAL idle_in_transaction_session_timeout = '5s'")
  try {
    // The lock of this row lasts until the commit, so no newer term can write between the check and the work.
    const { rowCount } = await database.query(
      `INSERT INTO example_leaders (role, term) VALUES ($1, $2)
         ON CONFLICT (role) DO UPDATE SET term = excluded.term WHERE example_leaders.term <= excluded.term`,
      [role, term],
    )
    if (rowCount === 1) await work()
    const { command } = await database.query('COMMIT')
    // After a failed statement PostgreSQL answers COMMIT with ROLLBACK and no error, even if `work` caught the failure.
    if (command !== 'COMMIT') throw new Error('The transaction was rolled back, because one of its statements failed')
    return rowCount === 1
  } catch (error) {
    await database.query('ROLLBACK').catch(() => {})
    throw error
  }
}

/** Runs `use` on a connection of its own. A service would take one from its pool. */
export async function connected(connectionString, use) {
  const database = new pg.Client({ connectionString, connectionTimeoutMillis: 30_000 })
  // pg reports a session that the server ended as an event, and fails the next query too.
  database.on('error', () => {})
  await database.connect()
  try {
    return await use(database)
  } finally {
    await database.end()
  }
}

/** Resolves with false if the database refused the term. */
export function setValve(leadership, url, position) {
  return connected(url, (database) =>
    fenced(database, leadership, () =>
      database.query(
        'INSERT INTO example_valves (name, position) VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET position = $2',
        [leadership.role, position],
      ),
    ),
  )
}
