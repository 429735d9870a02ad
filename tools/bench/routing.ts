/** Measures what callers of a fleet wait for: the hop to the owner, a pod that leaves, and a pod that crashes. The pods do no work. */
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { PodProcess } from '../../test/fleet/routing/pods.js'
import { ask, ownerOf, startPod } from '../../test/fleet/routing/pods.js'
import { Child } from '../../test/support/child.js'
import type { Bench, Measure, Subject } from './measure.js'

const crashLeaseMs = 5_000
const inMs = { unit: 'ms', better: 'lower' } as const

export const routingMeasures: readonly Measure[] = [
  {
    name: 'route-hop',
    title: 'One HTTP request at a time, straight to a pod',
    ...inMs,
    rounds: 10,
    subjects: [
      hop('the right pod', 'owner', false),
      hop('the wrong pod', 'other', false),
      hop('a bare node:http proxy in place of the wrong pod', 'owner', true),
    ],
  },
  {
    name: 'route-hop-balanced',
    title: 'One HTTP request at a time, through a load balancer in Node.js',
    ...inMs,
    rounds: 10,
    subjects: [hop('the right pod', 'owner', true), hop('the wrong pod', 'other', true)],
  },
  {
    name: 'route-leave',
    title: "A tenant's slowest request while its pod leaves; 1,000 tenants on three pods",
    ...inMs,
    rounds: 2,
    subjects: [
      onThirdPod('nobody leaves, a request each 3 s', 30_000, (scene) => slowestRequests(scene, 3_000, false)),
      onThirdPod('a request each 3 s', 30_000, (scene) => slowestRequests(scene, 3_000, true)),
      onThirdPod('nobody leaves, a request each 500 ms', 30_000, (scene) => slowestRequests(scene, 500, false)),
      onThirdPod('a request each 500 ms', 30_000, (scene) => slowestRequests(scene, 500, true)),
      onThirdPod('nobody leaves, all tenants at once', 30_000, (scene) => slowestRequests(scene, 0, false)),
      onThirdPod('all tenants at once', 30_000, (scene) => slowestRequests(scene, 0, true)),
      onThirdPod('10 tenants ask, each 50 ms; the others are idle', 30_000, (scene) =>
        slowestRequests({ ...scene, tenants: scene.tenants.slice(0, 10) }, 50, true),
      ),
    ],
  },
  {
    name: 'route-crash',
    title: `From kill -9 right after a renewal to a tenant's next response; a lease of ${crashLeaseMs} ms`,
    ...inMs,
    rounds: 2,
    subjects: [
      onThirdPod('one tenant', crashLeaseMs, (scene) =>
        timesAfterCrash({ ...scene, tenants: scene.tenants.slice(0, 1) }),
      ),
      onThirdPod('a third of 1,000 tenants', crashLeaseMs, timesAfterCrash),
    ],
  },
]

function newFleet({ brokers }: Bench, leaseMs: number): () => Promise<PodProcess> {
  const name = `bench-${randomUUID()}`
  return () => startPod({ brokers, name, leaseMs, memberId: randomUUID() })
}

async function killAll(children: readonly (Child | undefined)[]): Promise<void> {
  await Promise.all(children.map(async (child) => await child?.kill()))
}

async function timesOf(count: number, address: string, entity: string): Promise<readonly number[]> {
  const times: number[] = []
  while (times.length < count) {
    const startedAt = performance.now()
    await ownerOf(address, entity)
    times.push(performance.now() - startedAt)
  }
  return times
}

function hop(name: string, to: 'owner' | 'other', hasProxy: boolean): Subject {
  return {
    name,
    async open(bench) {
      const start = newFleet(bench, 30_000)
      const owner = await start()
      await ownerOf(owner.address, 'acme')
      const pod = to === 'owner' ? owner : await start()
      const proxy = hasProxy ? Child.start('tools/bench/plain-proxy.js', { arguments: [pod.address] }) : undefined
      const address = String(((await proxy?.next('listening')) ?? pod).address)
      await timesOf(5_000, address, 'acme')
      return { round: () => timesOf(150, address, 'acme'), close: () => killAll([proxy, pod.child, owner.child]) }
    },
  }
}

interface Scene {
  readonly third: PodProcess
  /** Those of the third pod, each with the address of another pod. */
  readonly tenants: readonly { readonly tenant: string; readonly via: string }[]
}

/** Two pods stay. Each round has a new third one, and 1,000 new tenants. */
function onThirdPod(name: string, leaseMs: number, play: (scene: Scene) => Promise<readonly number[]>): Subject {
  return {
    name,
    async open(bench) {
      const start = newFleet(bench, leaseMs)
      const [first, second] = await Promise.all([start(), start()])
      return {
        async round() {
          const third = await start()
          const all = Array.from({ length: 1_000 }, (_, index) => ({
            tenant: randomUUID(),
            via: (index % 2 ? first : second).address,
          }))
          const owners = await Promise.all(all.map(({ tenant, via }) => ownerOf(via, tenant)))
          try {
            return await play({ third, tenants: all.filter((_, index) => owners[index] === third.memberId) })
          } finally {
            await third.child.kill()
          }
        },
        close: () => killAll([first.child, second.child]),
      }
    },
  }
}

/** Asks for each tenant until another pod answers. Repetitions after a refusal count as one request. */
async function slowestRequests(
  { third, tenants }: Scene,
  everyMs: number,
  leaves: boolean,
): Promise<readonly number[]> {
  // The third pod is new, and a pod that leaves has usually compiled its code long before.
  await Promise.all(tenants.slice(0, 10).map(({ tenant, via }) => timesOf(100, via, tenant)))
  if (leaves) process.kill(third.child.pid, 'SIGTERM')
  const slowest = await Promise.all(
    tenants.map(async ({ tenant, via }, index) => {
      let slowestMs = 0
      for (await delay((index / tenants.length) * everyMs); ; await delay(everyMs)) {
        const startedAt = performance.now()
        const owner = await ownerOf(via, tenant)
        slowestMs = Math.max(slowestMs, performance.now() - startedAt)
        if (!leaves || owner !== third.memberId) return slowestMs
      }
    }),
  )
  if (!leaves) process.kill(third.child.pid, 'SIGTERM')
  await third.child.next('left')
  return slowest
}

async function timesAfterCrash({ third, tenants }: Scene): Promise<readonly number[]> {
  await ask(third.address, tenants[0]?.tenant ?? '', 'PATCH')
  const killedAt = performance.now()
  await third.child.kill()
  return await Promise.all(
    tenants.map(({ tenant, via }) => ownerOf(via, tenant).then(() => performance.now() - killedAt)),
  )
}
