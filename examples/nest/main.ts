// One pod of a wallet on NestJS. Copy this folder's files into `src/` of a project that `nest new` has made.
// The folder `leader` is another service: a leader with a job.
//
//   KAFKA_BROKERS=localhost:9092 PORT=3000 npm start    # the topic `debits` must exist
//   curl localhost:3000/debits -H 'Idempotency-Key: 1' -H 'Content-Type: application/json' -d '{"account":"ann","amount":30}'
import { NestFactory } from '@nestjs/core'
import type { NestExpressApplication } from '@nestjs/platform-express'
import { gracefulShutdown } from 'mandate'
import { Accounts } from './accounts.js'
import { WalletModule } from './wallet.module.js'

async function bootstrap() {
  // By default Nest also prints `debug`, which has a line for each transaction and each renewal of a lease.
  const app = await NestFactory.create<NestExpressApplication>(WalletModule, {
    logger: ['log', 'warn', 'error', 'fatal'],
  })
  const { client } = app.get(Accounts)
  const server = app.getHttpServer()
  server.keepAliveTimeout = 65_000
  // This replaces `enableShutdownHooks`. `app.close` runs Nest's hooks, after the last request.
  gracefulShutdown({ client, server, timeoutMs: Number(process.env.STOP_MS ?? 20_000), cleanup: () => app.close() })
  await app.listen(Number(process.env.PORT ?? 3000), process.env.POD_IP ?? '127.0.0.1')
  // The server listens first, so that probes get a response while `serve` waits for Kafka.
  await app.get(Accounts).serve()
}
void bootstrap()
