/** The disturbances. A refused record and a flaky API last for the whole run, so `outside.ts` has those. */
import type { Outside } from './outside.js'
import type { Service } from './service.js'
import type { World } from './world.js'

interface Scene {
  readonly world: World
  readonly service: Service
  readonly outside: Outside
}

/** Resolves when the trouble is over. */
export async function disturb(trouble: string, { world, service, outside }: Scene): Promise<void> {
  const [kind = '', detail] = trouble.split(':')
  const worker = service.replicas.find((pod) => pod === outside.lastWorker) ?? service.replicas[0]
  const during = async (seconds: number, begin: () => unknown, end: () => unknown) => {
    begin()
    await world.sleep(1_000 * seconds)
    end()
  }
  const { cluster } = world
  switch (kind) {
    case 'deploy':
      return service.deploy(detail === 'oldest-first')
    case 'kill':
      return worker && service.crash(worker)
    case 'freeze':
      return (
        worker &&
        during(
          Number(detail),
          () => world.freeze(worker),
          () => world.thaw(worker),
        )
      )
    case 'outage':
      return during(
        Number(detail),
        () => cluster.killBroker(1),
        () => cluster.startBroker(1),
      )
    case 'silence':
      return during(
        Number(detail),
        () => cluster.pauseBroker(1),
        () => cluster.resumeBroker(1),
      )
    case 'api':
      if (detail === 'flaky') return
      return during(
        40,
        () => outside.api.abort(),
        () => (outside.api = new AbortController()),
      )
    case 'upstream-dies':
      return dieInTransaction(world)
    default:
  }
}

/** Leaves a transaction open in the first partition of the input. */
async function dieInTransaction(world: World): Promise<void> {
  const pod = world.startPod({})
  const write = async () => {
    const leadership = await pod.client.acquire(pod.process.name)
    await leadership.transact(async (transaction) => {
      await transaction.send({ topic: 'items', messages: [{ key: 'aborted', value: 'aborted', partition: 0 }] })
      await pod.sleep(5_000)
      throw new Error('The writer has outlived its kill')
    })
  }
  write().catch((error) => world.tell(`The upstream writer has failed: ${error}`))
  await world.sleep(2_000)
  world.kill(pod)
}
