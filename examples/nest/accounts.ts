// The provider that holds the client and the fleet, and ends them around the closing of Nest's server.
import type { Server } from 'node:http'
import { BeforeApplicationShutdown, HttpException, Injectable, Logger, OnApplicationShutdown } from '@nestjs/common'
import { HttpAdapterHost } from '@nestjs/core'
import { CoordinationClient, isCoordinationError } from 'mandate'
import { Fleet } from 'mandate/fleet'

export const host = process.env.POD_IP ?? '127.0.0.1'
export const port = Number(process.env.PORT ?? 3000)
const stopMs = Number(process.env.STOP_MS ?? 10_000)

@Injectable()
export class Accounts implements BeforeApplicationShutdown, OnApplicationShutdown {
  private readonly client = new CoordinationClient({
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

  constructor(private readonly http: HttpAdapterHost) {}

  async join() {
    await this.fleet.join().catch((error: unknown) => {
      if (!isCoordinationError(error, 'CLOSED')) throw error // CLOSED: the signal came first.
    })
  }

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

  async beforeApplicationShutdown() {
    await this.fleet.leave()
    // Nest closes the server next, which ends only the connections that are idle at that moment.
    const server: Server = this.http.httpAdapter.getHttpServer()
    server.prependListener('request', (_request, response) => response.setHeader('Connection', 'close'))
    setInterval(() => server.closeIdleConnections(), 250).unref()
    setTimeout(() => server.closeAllConnections(), stopMs).unref()
  }

  async onApplicationShutdown() {
    await this.client.close()
  }
}
