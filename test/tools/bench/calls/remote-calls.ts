/** Debits from a process that owns no wallet. The time, the rate and the CPU time come from the same rounds. */
import { randomUUID } from 'node:crypto'
import type { CoordinationClient } from '../../../../src/index.js'
import {
  accountName,
  check,
  countNotices,
  type DurableStage,
  defaultStage,
  memberClientOn,
} from '../durable/accounts.js'
import { type Bank, cpuUs, type Load, withCallers } from '../durable/callers.js'
import { type Bench, loadEntities, loadFleet, type Subject } from '../measure.js'
import { sharedRounds } from '../once-per-run.js'
import { Remote } from '../remote.js'
import type { Commands, Debit, WalletDefinition } from './wallet.js'

interface Way {
  readonly name: string
  readonly serve: 'serveExpress' | 'serveMethods'
  connect(client: CoordinationClient, stage: DurableStage): Promise<(account: string, debit: Debit) => Promise<unknown>>
}

interface Rounds {
  round(): Promise<Record<Load['sample'], readonly number[]>>
  close(): Promise<void>
}

const crowd: Load = { entities: 1_000, callers: 64, sample: 'rate', hasDefaults: true }

const ways: readonly Way[] = [
  {
    name: 'mandate, an Express route behind fleet.fetch',
    serve: 'serveExpress',
    async connect(client, stage) {
      const fleet = new (await loadFleet(stage.library)).Fleet({ client, name: stage.fleet, placement: 'partition' })
      return async (account, { id, amount }) => {
        const headers = { 'idempotency-key': id, 'content-type': 'application/json' }
        const body = JSON.stringify({ account, amount })
        const response = await fleet.fetch(account, '/debits', { method: 'POST', headers, body })
        check('The status of a debit', response.status, 200)
        return await response.json()
      }
    },
  },
  {
    name: 'mandate, a call of a method',
    serve: 'serveMethods',
    async connect(client, stage) {
      const accounts = (await loadEntities(stage.library)).connect<WalletDefinition>({ client, name: stage.fleet })
      return (account, debit) => accounts.get(account).debit(debit, { id: debit.id })
    },
  },
]

async function start(bench: Bench, way: Way): Promise<Rounds> {
  const stage = await defaultStage(bench, 'partition')
  const owner = new Remote<Commands>('calls/wallet', stage)
  await owner.ask(way.serve)
  const client = await memberClientOn(stage)
  const debit = await way.connect(client, stage)
  let debits = 0
  const bank: Bank = {
    deposit(account) {
      debits += 1
      return debit(accountName(account), { id: randomUUID(), amount: 1 })
    },
    forgetsBetweenRounds: false,
    totals: async () => ({}),
    close: async () => {},
  }
  const count = async () => ({ debits, cpuUs: cpuUs() + (await owner.ask('cpuUs')) })
  const many = await withCallers(bench, crowd, bank)
  const one = await withCallers(bench, { ...crowd, callers: 1, sample: 'ms' }, bank)
  return {
    async round() {
      const [ms, before, rate, after] = [await one.round(), await count(), await many.round(), await count()]
      return { ms, rate, cpu: [(after.cpuUs - before.cpuUs) / (after.debits - before.debits)] }
    },
    async close() {
      await using _owner = owner
      await using _client = client
      await owner.ask('close')
      check('The number of committed debits', await countNotices(client, stage), debits)
    },
  }
}

export function remoteRows(figure: Load['sample']): readonly Subject[] {
  return ways.map((way) => ({
    name: way.name,
    usesLibrary: true,
    async open(bench) {
      let rounds: Rounds | undefined
      const next = sharedRounds(bench, `call-remote ${way.name}`, async () => {
        rounds ??= await start(bench, way)
        return await rounds.round()
      })
      return { round: async () => (await next())[figure], close: async () => await rounds?.close() }
    },
  }))
}
