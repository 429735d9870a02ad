// These routes send no request to Kafka, so they also respond during an outage.
import { Controller, Get, ServiceUnavailableException } from '@nestjs/common'
import { type ClientHealth, CoordinationClient } from 'mandate'
import { role } from './leader.service.js'

@Controller()
export class LeaderController {
  constructor(private readonly client: CoordinationClient) {}

  // This route names a crashed leader until its lease expires. It briefly responds with 503 at startup and in a handover.
  @Get('leader')
  leader(): { holder: string; isSelf: boolean } {
    const holder = this.client.health().roles.find((one) => one.role === role)?.holder
    if (!holder) throw new ServiceUnavailableException('No leader is known')
    return { holder, isSelf: this.client.isLeading(role) }
  }

  // Use this route for alerts, and not for probes, because an outage of Kafka fails it in all replicas.
  // Block it at your ingress, because its texts can hold internal addresses.
  @Get('health')
  health(): ClientHealth {
    const health = this.client.health()
    if (!health.isHealthy) throw new ServiceUnavailableException(health)
    return health
  }
}
