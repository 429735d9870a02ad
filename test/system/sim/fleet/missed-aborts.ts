/** A broker leaves while a lost claim is open, and returns without the abort markers. Its readers must see the true owner. */
import { sleep } from '../../../../src/base/runtime.js'
import { isCoordinationError } from '../../../../src/index.js'
import type { ArrivedRequest } from '../../../../src/testing/memory/fault-rules.js'
import type { FleetLife } from './life.js'
import { fleetName, fleetPartition, fleetTopic } from './names.js'
import type { FleetWorld } from './world.js'

const entity = 'contested'
/** Longer than the time between two checks of the replicas. */
const absenceMs = 12_000

/** Only members with `placement: 'here'` can be made to claim the same entity. */
export async function keepsOneOwner(world: FleetWorld): Promise<boolean> {
  const { setting, cluster, clock, history, counts } = world
  if (setting.brokers === 1 || setting.placement !== 'here') return true
  await Promise.all(world.living.map((life) => life.close()))
  const [winner, loser] = [await joined(world, 'winner'), await joined(world, 'loser')]
  const away = 1 + (setting.seed % setting.brokers)
  const { highWatermark } = cluster.position(fleetTopic, fleetPartition)
  const newBatches = () =>
    cluster.batches(fleetTopic, fleetPartition).filter(({ baseOffset }) => baseOffset >= highWatermark)
  const claims = () =>
    newBatches().filter(({ records }) => records.some(({ key }) => Buffer.from(key ?? []).includes(entity)))

  const slowClaim = cluster.rule({ when: isClaimOfLoser }, { do: 'delay', ms: 300 })
  let isDecided = false
  const opening = Promise.all([loser.open(entity), winner.open(entity)]).finally(() => {
    isDecided = true
  })
  const isRacing = (): boolean => !isDecided && claims().length < 2
  while (isRacing()) await sleep(clock, 2)
  slowClaim.remove()
  cluster.stopBroker(away)
  await opening
  // With slow markers, either member can win. The last commit of the other also commits its claim on the stale replica.
  const owner = world.ledger().ownerOf(entity)
  await (owner === 'loser' ? winner : loser).close()
  await sleep(clock, absenceMs)
  cluster.startBroker(away)

  const aborts = newBatches().filter(({ control }) => control === 'abort')
  for (const { baseOffset } of aborts) world.lost.addMarker(baseOffset)
  counts.note('log: abort missed', aborts.length)
  world.tell('a replica returns without abort markers')
  const answer = await (await joined(world, 'latecomer')).open(entity)
  const named = isCoordinationError(answer, 'NOT_OWNER') ? answer.owner : 'latecomer'
  if (named !== owner)
    history.violations.push(`a reader of a stale replica takes ${named} for the owner, which is ${owner}`)
  return true
}

async function joined(world: FleetWorld, memberId: string): Promise<FleetLife> {
  const life = world.bear(memberId)
  await life.join()
  return life
}

function isClaimOfLoser({ request }: ArrivedRequest): boolean {
  return (
    request.api === 'Produce' &&
    request.transactionalId === `${fleetName}/loser` &&
    request.topics.some(({ topic }) => topic === fleetTopic)
  )
}
