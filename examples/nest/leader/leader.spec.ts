// Two replicas on a cluster in memory, in virtual time. Jest needs the settings of docs/guides/testing.md.
import { once } from 'node:events'
import { ServiceUnavailableException } from '@nestjs/common'
import { Test } from '@nestjs/testing'
import { CoordinationClient, type Leadership } from 'mandate'
import { ManualClock, MemoryCluster } from 'mandate/testing'
import { LeaderController } from './leader.controller.js'
import { LeaderModule } from './leader.module.js'
import { LeaderService } from './leader.service.js'
import { WorkService } from './work.service.js'

test('the standby takes over, and sends the nightly report once', async () => {
  const clock = new ManualClock({ wallMs: Date.parse('2026-03-02T02:58:00Z') })
  const cluster = new MemoryCluster({ runtime: clock })
  cluster.createTopic('reports')
  const reports = () => cluster.committed('reports').map(({ value }) => String(value))

  async function start(memberId: string) {
    const link = cluster.link()
    const logger = { debug() {}, info() {}, warn() {}, error() {} }
    const app = await Test.createTestingModule({ imports: [LeaderModule] })
      .overrideProvider(CoordinationClient)
      .useValue(new CoordinationClient({ kafka: link, runtime: clock, memberId, logger }))
      // The real work could change a real database, and virtual time races ahead of its I/O.
      .overrideProvider(WorkService)
      .useValue({ run: ({ signal }: Leadership) => once(signal, 'abort') })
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
