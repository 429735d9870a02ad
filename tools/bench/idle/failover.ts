/** How soon the entities of a killed member answer on the two members that are left. Those have not indexed them. */
import { keyPartition } from '../../../src/format/partition.js'
import { accountName, check } from '../durable/accounts.js'
import { Pod } from '../durable/pod.js'
import { statelessFailover, victimLeaseMs } from '../durable/recovery.js'
import { probesOf, type Stored, stride } from '../durable/stored.js'
import type { Measure } from '../measure.js'
import { checkStored } from './bank.js'
import { bothWays } from './fleets.js'
import { rowsOf } from './trials.js'

type Groups = readonly (readonly string[])[]
type Times = Record<'last', readonly number[]>

/** A hundredth of all accounts, at random from the partitions of these probes. One group for each partition. */
function randomAccounts({ stage, accounts }: Stored, probes: readonly string[]): Groups {
  const partitionOf = (name: string): number => keyPartition(Buffer.from(name), stage.partitions)
  const partitions = new Set(probes.map(partitionOf))
  const names = new Set<string>()
  while (names.size < Math.floor(accounts / stride)) {
    const name = accountName(Math.floor(Math.random() * accounts))
    if (partitions.has(partitionOf(name))) names.add(name)
  }
  return [...partitions]
    .map((partition) => [...names].filter((name) => partitionOf(name) === partition))
    .filter((group) => group.length > 0)
}

async function failOver(stored: Stored): Promise<Times> {
  const isByPartition = stored.stage.placement === 'partition'
  // With `here` the victim gets the entities that it is asked for.
  const stage = { ...stored.stage, placement: stored.stage.placement ?? 'here' } as const
  await using victim = new Pod({ ...stage, leaseMs: victimLeaseMs })
  await using first = new Pod(stage)
  await using second = new Pod(stage)
  const survivors = [first, second]
  const [{ memberId }] = await Promise.all([victim.ask('join'), first.ask('join'), second.ask('join')])
  await victim.ask('settle', 3)
  const probes = probesOf(stored)
  const [ofVictim = probes] = isByPartition
    ? await Promise.all([victim, ...survivors].map((pod) => pod.ask('readOwn', probes)))
    : []
  const groups = randomAccounts(stored, ofVictim)
  await victim.ask('own', groups.flat())
  await victim.child.kill()
  // By entity each survivor is asked for each second entity.
  const groupsOf = (survivor: number): Groups =>
    isByPartition ? groups : [groups.flat().filter((_, index) => index % 2 === survivor)]
  const all = await Promise.all(survivors.map((pod, index) => pod.ask('takeOver', groupsOf(index), 'update', memberId)))
  await Promise.all(survivors.map((pod) => pod.ask('close')))
  const balances = all.flatMap((one) => one.balances)
  check('The number of answers', balances.length, groups.flat().length)
  for (const balance of balances) checkStored("one of the victim's entities", balance)
  const evictedAt = Math.min(...all.map((one) => one.evictedAt))
  return {
    last: [Math.max(...all.map((one) => one.answeredAt)) - evictedAt],
  }
}

export const failoverMeasures: readonly Measure[] = [
  {
    name: 'idle-failover',
    title: 'From the eviction of one of three members until 10,000 of its entities have responded, among a million',
    unit: 'ms',
    better: 'lower',
    rounds: 3,
    subjects: [statelessFailover, ...rowsOf(failOver, 'last', bothWays)],
  },
]
