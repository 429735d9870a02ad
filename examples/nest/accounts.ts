// The provider that holds the client and the fleet.
import { HttpException, Injectable, Logger, OnApplicationShutdown } from '@nestjs/common'
import { CoordinationClient } from 'mandate'
import { Fleet } from 'mandate/fleet'

export const host = process.env.POD_IP ?? '127.0.0.1'
export const port = Number(process.env.PORT ?? 3000)

@Injectable()
export class Accounts implements OnApplicationShutdown {
  readonly client = new CoordinationClient({
    kafka: { brokers: process.env.KAFKA_BROKERS ?? 'localhost:9092' },
    memberId: process.env.POD_NAME,
    logger: new Logger('mandate'),
  })
  readonly fleet = new Fleet({
    client: this.client,
    name: 'accounts',
    address: `http://${host}:${port}`,
    placement: 'partition',
    durable: { initial: () => ({ balance: 100 }) },
  })

  async debit(name: string, amount: number, id: string) {
    await using account = await this.fleet.open(name)
    return await account.update(
      (state, turn) => {
        if (state.balance < amount) throw new HttpException('Not enough money', 402)
        state.balance -= amount
        turn.send({ topic: 'debits', messages: [{ key: name, value: JSON.stringify({ id, amount }) }] })
        return { balance: state.balance }
      },
      { id, fingerprint: `debit ${amount}` },
    )
  }

  // For an `app.close()` without a signal, as in a test.
  async onApplicationShutdown() {
    await this.client.close()
  }
}
