/**
 * Redis by redis-semaphore: a mutex that is refreshed while the leader works, and the check of `isAcquired` before each write, as its
 * documentation advises. Redis knows nothing of the mutex when it accepts a write.
 */
import { Redis } from 'ioredis'
import { Mutex } from 'redis-semaphore'

export async function open({ address, leaseMs }) {
  const redis = new Redis(`redis://${address}`)
  await redis.ping()
  return {
    async campaign(role) {
      const mutex = new Mutex(redis, role, { lockTimeout: leaseMs, acquireTimeout: Infinity, onLockLost() {} })
      await mutex.acquire()
      return {
        isLeading: () => mutex.isAcquired,
        write: (value) => redis.rpush(`data:${role}`, value),
        resign: () => mutex.release(),
      }
    },
    async close() {
      redis.disconnect()
    },
  }
}
