// These routes send no request to Kafka, so they also respond during an outage.
import { Controller, Get, ServiceUnavailableException } from '@nestjs/common'
import { type ClientHealth, CoordinationClient, type RoleHealth } from 'mandate'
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
  // It leaves out the texts of errors, which can hold addresses and users' data.
  @Get('health')
  health(): { isHealthy: boolean; roles: Pick<RoleHealth, 'role' | 'activity'>[]; fleets: ClientHealth['fleets'] } {
    const { isHealthy, roles, fleets } = this.client.health()
    const health = { isHealthy, roles: roles.map(({ role, activity }) => ({ role, activity })), fleets }
    if (!isHealthy) throw new ServiceUnavailableException(health)
    return health
  }
}
