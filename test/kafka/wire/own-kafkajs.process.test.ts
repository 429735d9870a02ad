/** Settings as `kafka` where `import('kafkajs')` fails, as under Jest without --experimental-vm-modules. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'

vi.mock('kafkajs', () => {
  throw new Error('import() is not available')
})

test('a call rejects with UNSUPPORTED and a remedy if kafkajs cannot be imported', async () => {
  const client = new CoordinationClient({ kafka: { brokers: ['127.0.0.1:1'] } })
  onTestFinished(() => client.close())
  await expect(client.acquire('role')).rejects.toMatchObject({
    code: 'UNSUPPORTED',
    message: expect.stringMatching(/'kafkajs' cannot be loaded.*--experimental-vm-modules/s),
  })
})
