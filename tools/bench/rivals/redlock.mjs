/**
 * Redis by redlock: a lock that is extended while the leader works, and the check of its signal before each write, as its documentation
 * advises. Redis knows nothing of the lock when it accepts a write.
 */
import { Redis } from 'ioredis'
import Redlock from 'redlock'

export async function open({ address, leaseMs }) {
  const redis = new Redis(`redis://${address}`)
  const redlock = new Redlock([redis])
  // It reports each attempt at a lock that somebody else has.
  redlock.on('error', () => {})
  await redis.ping()
  return {
    campaign: (role) =>
      new Promise((resolve, reject) => {
        const ended = redlock.using([`lock:${role}`], leaseMs, { retryCount: -1 }, async (signal) => {
          await new Promise((end) => {
            resolve({
              isLeading: () => !signal.aborted,
              write: (value) => redis.rpush(`data:${role}`, value),
              async resign() {
                end()
                await ended
              },
            })
          })
        })
        ended.catch(reject)
      }),
    async close() {
      redis.disconnect()
    },
  }
}
