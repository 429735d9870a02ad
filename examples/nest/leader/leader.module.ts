// The client is a provider, so that a test can replace it with one on a cluster in memory.
import { Logger, Module } from '@nestjs/common'
import { CoordinationClient } from 'mandate'
import { LeaderController } from './leader.controller.js'
import { LeaderService } from './leader.service.js'
import { WorkService } from './work.service.js'

const createClient = () =>
  new CoordinationClient({
    kafka: { brokers: process.env.KAFKA_BROKERS ?? 'localhost:9092' },
    memberId: process.env.POD_NAME,
    exitNotice: true, // After a crash, a standby leads at once. Keep this only while all effects are fenced.
    logger: new Logger('mandate'),
  })

@Module({
  controllers: [LeaderController],
  providers: [LeaderService, WorkService, { provide: CoordinationClient, useFactory: createClient }],
})
export class LeaderModule {}
