/** Settings as `kafka` where `import('kafkajs')` fails, as under Jest without --experimental-vm-modules. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'

vi.mock('kafkajs', () => {
  throw new Error('import() is not available')
})

test('a call ends with UNSUPPORTED and the ways out, and does not wait for a broker', async () => {
  const client = new CoordinationClient({ kafka: { brokers: ['127.0.0.1:1'] } })
  onTestFinished(() => client.close())
  await expect(client.acquire('role')).rejects.toMatchObject({
    code: 'UNSUPPORTED',
    message: expect.stringMatching(/'kafkajs' cannot be loaded.*--experimental-vm-modules/s),
  })
})
