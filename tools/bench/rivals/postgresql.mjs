/**
 * PostgreSQL by pg: an advisory lock, and writes by the session that holds it. The server ends a session that is silent for the length of the
 * lease, and frees its locks with it, so it refuses the writes of a leader that was replaced.
 */
import pg from 'pg'

export async function open({ address, leaseMs }) {
  const sessions = new Set()

  async function openSession() {
    const client = new pg.Client({
      connectionString: `postgresql://postgres@${address}/postgres`,
      options: `-c idle_session_timeout=${leaseMs}`,
    })
    let isOpen = true
    client.on('error', () => {
      isOpen = false
    })
    await client.connect()
    // A session runs one query at a time.
    let last = Promise.resolve()
    const query = (text, values) => {
      const response = last.then(() => client.query(text, values))
      last = response.catch(() => {})
      return response
    }
    const heartbeat = setInterval(() => void query('select').catch(() => {}), leaseMs / 3)
    const session = {
      query,
      isOpen: () => isOpen,
      async close() {
        clearInterval(heartbeat)
        sessions.delete(session)
        await client.end()
      },
    }
    sessions.add(session)
    return session
  }

  const shared = await openSession()
  await shared.query('create table if not exists data (role text, value bytea)')
  return {
    async campaign(role) {
      const { rows } = await shared.query('select pg_try_advisory_lock(hashtext($1)) as taken', [role])
      // A session that waits for a lock can do nothing else.
      const session = rows[0].taken ? shared : await openSession()
      if (session !== shared) await session.query('select pg_advisory_lock(hashtext($1))', [role])
      return {
        isLeading: session.isOpen,
        write: (value) => session.query('insert into data values ($1, $2)', [role, value]),
        async resign() {
          await session.query('select pg_advisory_unlock(hashtext($1))', [role])
          if (session !== shared) await session.close()
        },
      }
    },
    async close() {
      await Promise.all([...sessions].map((session) => session.close()))
    },
  }
}
