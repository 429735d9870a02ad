/** The rows of `CoordinationClient`. */
import { expect } from 'vitest'
import type { Row } from './row.js'

export const clientRows: readonly Row[] = [
  {
    name: 'acquire takes the role',
    covers: ['CoordinationClient.acquire'],
    withinMs: 60_000,
    trial: () => ({
      operation: ({ client }) => client.acquire('role'),
      judge: async (start) => expect(await start('judge').client.history('role')).not.toEqual([]),
    }),
  },
]
