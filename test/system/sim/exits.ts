/** Members exit and are started again. Their notices arrive at once, never, late or twice. */
import type { ApiRequest } from '../../../src/kafka/requests/api-table.js'
import { codecs } from '../../../src/kafka/wire/protocol/codecs.js'
import { likelyLeader, oneOf } from './faults.js'
import type { MemberLife } from './member-life.js'
import { noticeIn } from './raw-registration.js'
import type { World } from './world.js'

const exitsPerStory = 5
const fates = ['prompt', 'lost', 'late', 'doubled'] as const

/** Each restart and each late notice comes before the end of the faults. */
export function scheduleExits(world: World): void {
  const { setting, random, clock } = world
  const latestMs = 2 * setting.leaseMs
  for (let count = 0; count < exitsPerStory; count += 1) {
    clock.setTimer(random() * (setting.faultMs - latestMs), () => {
      const life = likelyLeader(world)
      if (life === undefined) return
      exit(world, life, random() * latestMs)
      // After a quick restart, a late notice meets a newer term of its own member.
      const downMs = random() * (random() < 0.5 ? 200 : latestMs)
      clock.setTimer(downMs, () => world.bear(random() < 0.7 ? life.memberId : `${life.memberId}x`))
    })
  }
}

function exit(world: World, life: MemberLife, lateMs: number): void {
  const { cluster, clock, counts, history, setting } = world
  const { name } = life.process
  const fate = oneOf(world, fates)
  world.tell(`${name} exits, and its notice is ${fate}`)
  life.network.losesNotices = fate === 'lost' || fate === 'late'
  life.onRequest = (_, request) => {
    if (request.api !== 'Produce') return
    const records = request.topics.flatMap(({ partitions }) => partitions).flatMap(({ batch }) => batch.records)
    for (const role of setting.roles) {
      for (const { term } of records.flatMap((record) => noticeIn(record, role) ?? [])) {
        history.sentNotices.push({ role, life: name, term, at: clock.wallNow() })
        counts.note(`notice: ${fate}`)
      }
    }
    if (fate === 'late' || fate === 'doubled') clock.setTimer(lateMs, () => deliver(request))
  }
  life.process.exit()
  life.onRequest = undefined

  /** Only the broker that leads a partition takes its records. */
  function deliver(request: ApiRequest<'Produce'>): void {
    world.tell(`the notice of ${name} arrives late`)
    const context = { version: codecs.Produce.maxVersion, clientId: null }
    for (const { id } of cluster.nodes)
      if (cluster.accepts(id)) void cluster.serve(id, { ...request, acks: -1 }, context)
  }
}
