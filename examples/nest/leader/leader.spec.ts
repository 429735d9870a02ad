// Two replicas on a cluster in memory, in virtual time. docs/guides/testing.md has the settings that Jest needs.
import { ServiceUnavailableException } from '@nestjs/common'
import { Test } from '@nestjs/testing'
import { CoordinationClient } from 'mandate'
import { ManualClock, MemoryCluster } from 'mandate/testing'
import { LeaderController } from './leader.controller.js'
import { LeaderModule } from './leader.module.js'
import { LeaderService } from './leader.service.js'

test('the standby takes over, and sends the nightly report once', async () => {
  const clock = new ManualClock({ wallMs: Date.parse('2026-03-02T02:58:00Z') })
  const cluster = new MemoryCluster({ runtime: clock })
  for (const topic of ['orders', 'invoices', 'reports']) cluster.createTopic(topic)
  const reports = () => cluster.committed('reports').map(({ value }) => String(value))

  async function start(memberId: string) {
    const link = cluster.link()
    const logger = { debug() {}, info() {}, warn() {}, error() {} }
    const app = await Test.createTestingModule({ imports: [LeaderModule] })
      .overrideProvider(CoordinationClient)
      .useValue(new CoordinationClient({ kafka: link, runtime: clock, memberId, logger }))
      .compile()
    const running = app.get(LeaderService).run()
    await clock.advance(15_000)
    return { link, routes: app.get(LeaderController), stop: () => clock.settle(Promise.all([app.close(), running])) }
  }

  const a = await start('a')
  const b = await start('b')
  expect(b.routes.leader()).toEqual({ holder: 'a', isSelf: false })

  a.link.cut()
  await clock.advance(60_000) // The lease expires.
  expect(b.routes.leader()).toEqual({ holder: 'b', isSelf: true })
  expect(() => a.routes.leader()).toThrow(ServiceUnavailableException)
  expect(() => a.routes.health()).toThrow(ServiceUnavailableException)
  expect(reports()).toEqual([])

  a.link.heal()
  await clock.advance(60_000)
  expect(reports()).toEqual(['report of 2026-03-02T03:00:00.000Z'])
  await a.stop()
  await b.stop()
}, 60_000)
