// The module on a dev broker, under Jest. docs/guides/testing.md has the settings that Jest needs.
import { Test } from '@nestjs/testing'
import { MemoryCluster, startDevBroker } from 'mandate/testing'
import { Accounts } from './accounts.js'
import { WalletModule } from './wallet.module.js'

test('debits once for a key, and never below zero', async () => {
  const cluster = new MemoryCluster()
  cluster.createTopic('debits')
  await using broker = await startDevBroker({ cluster })
  process.env.KAFKA_BROKERS = broker.bootstrap.join()
  const module = await Test.createTestingModule({ imports: [WalletModule] }).compile()
  const app = await module.createNestApplication().init()
  try {
    const accounts = app.get(Accounts)
    await accounts.serve()
    expect(await accounts.debit('ann', 70, 'first')).toEqual({ balance: 30 })
    expect(await accounts.debit('ann', 70, 'first')).toEqual({ balance: 30 })
    expect(await accounts.debit('ann', 70, 'second')).toEqual({ error: 'Not enough money' })
    expect(cluster.committed('debits')).toHaveLength(1)
  } finally {
    await app.close()
  }
}, 60_000)
