/** A lease store on maps, correct or with one flaw. It shows that the contract fits other stores and finds mistakes. */
import type { Lease, Member, Stage, Store } from './contract.js'

export type Flaw =
  | 'writes without comparing'
  | 'goes by wall clocks'
  | 'counts epochs in the row'
  | 'lets anybody release'
  | 'never expires'

type Timed<T> = { readonly scope: string; readonly value: T; readonly until: number }

export function mapStage(flaw?: Flaw): Stage {
  const leases = new Map<string, Timed<Lease>>()
  const nodes = new Map<string, Timed<Member>>()
  const skews = new Map<Store, number>()
  let time = 0
  let epochs = 0n
  let freeze: ((wake: () => void) => void) | undefined

  function caller(): Store {
    const now = (): number => time + (flaw === 'goes by wall clocks' ? (skews.get(store) ?? 0) : 0)
    const isLive = ({ until }: Timed<unknown>): boolean => flaw === 'never expires' || now() < until
    const liveIn = <T>(rows: Map<string, Timed<T>>, scope: string): T[] =>
      [...rows.values()].filter((row) => row.scope === scope && isLive(row)).map(({ value }) => value)

    async function write(
      scope: string,
      partition: number,
      owner: string,
      ttlMs: number,
      may: (holder?: string) => boolean,
    ): Promise<Lease | undefined> {
      const key = `${partition} ${scope}`
      const row = leases.get(key)
      const live = row !== undefined && isLive(row) ? row.value : undefined
      if (!may(live?.owner)) return undefined
      const frozen = freeze && new Promise<void>(freeze)
      freeze = undefined
      await frozen
      if (flaw !== 'writes without comparing' && leases.get(key) !== row)
        return await write(scope, partition, owner, ttlMs, may)
      const next = flaw === 'counts epochs in the row' ? (row?.value.epoch ?? 0n) + 1n : ++epochs
      const value = { partition, owner, epoch: live?.epoch ?? next }
      if (ttlMs === 0) leases.delete(key)
      else leases.set(key, { scope, value, until: now() + ttlMs })
      return value
    }

    const store: Store = {
      acquire: (group, partition, owner, ttlMs) =>
        write(group, partition, owner, ttlMs, (holder = owner) => holder === owner),
      async renew(group, partitions, owner, ttlMs) {
        const sorted = [...new Set(partitions)].sort((a, b) => a - b)
        const written = sorted.map((one) => write(group, one, owner, ttlMs, (holder) => holder === owner))
        return (await Promise.all(written)).filter((lease) => lease !== undefined)
      },
      async release(group, partition, owner) {
        const may = (holder?: string): boolean =>
          flaw === 'lets anybody release' ? holder !== undefined : holder === owner
        return (await write(group, partition, owner, 0, may)) !== undefined
      },
      owners: async (group) => liveIn(leases, group).sort((a, b) => a.partition - b.partition),
      async heartbeat(scope, node, address, ttlMs, groups = []) {
        const value = { node, address, groups }
        nodes.set(`${node} ${scope}`, { scope, value, until: now() + ttlMs })
        return value
      },
      leave: async (service, node) => void nodes.delete(`${node} ${service}`),
      members: async (service) => liveIn(nodes, service).sort((a, b) => a.node.localeCompare(b.node)),
    }
    return store
  }

  return {
    a: caller(),
    b: caller(),
    c: caller(),
    name: 'billing',
    async pass(ms) {
      time += ms
    },
    stepWall: async (store, ms) => void skews.set(store, (skews.get(store) ?? 0) + ms),
    freezeA: () =>
      new Promise((resolve) => {
        freeze = resolve
      }),
  }
}
