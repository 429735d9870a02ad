// The entity, and the provider that serves it.
import { Injectable, Logger, OnApplicationShutdown, ServiceUnavailableException } from '@nestjs/common'
import { CoordinationClient } from 'mandate'
import { defineEntity, type EntitiesOf } from 'mandate/entities'

const Account = defineEntity({
  name: 'accounts',
  initial: () => ({ balance: 100 }),
  methods: {
    debit(state, { id, amount }: { id: string; amount: number }, turn) {
      if (state.balance < amount) return { error: 'Not enough money' }
      state.balance -= amount
      turn.send({ topic: 'debits', messages: [{ key: turn.name, value: JSON.stringify({ id, amount }) }] })
      return { balance: state.balance }
    },
  },
})

@Injectable()
export class Accounts implements OnApplicationShutdown {
  readonly client = new CoordinationClient({
    kafka: { brokers: process.env.KAFKA_BROKERS ?? 'localhost:9092' },
    memberId: process.env.POD_NAME,
    logger: new Logger('mandate'),
  })
  entities?: EntitiesOf<typeof Account>

  // Pods on one host need neither variable.
  async serve() {
    this.entities = await Account.serve({
      client: this.client,
      address: process.env.ADDRESS,
      secret: process.env.SECRET,
    })
  }

  debit(name: string, amount: number, id: string) {
    if (!this.entities) throw new ServiceUnavailableException()
    return this.entities.get(name).debit({ id, amount }, { id })
  }

  // For an `app.close()` without a signal, as in a test.
  async onApplicationShutdown() {
    await this.client.close()
  }
}
