/** What may happen while a message pauses by the retry policy. */
import { beforeEach, expect, expectTypeOf, test } from 'vitest'
import { retriableError } from '../../src/base/errors.js'
import { internalsOf } from '../../src/client/internals.js'
import { Fleet } from '../../src/fleet/index.js'
import { forgetOutcome, requestForget } from '../../src/fleet/operate/forget.js'
import { parseEntityName, parseFleetName } from '../../src/format/fleet/names.js'
import type { GuardedRecord } from '../../src/index.js'
import type { ArrivedRequest, Fault, Rule } from '../../src/testing/index.js'
import { clock, cluster, newClient, record, until, values } from '../support/memory.js'
import { Account, type Accounts, defineAccount, processOf, script, served, useAccounts } from './accounts.js'
import { waitingEntities } from './idle-cost.js'

useAccounts()

const hourMs = 3_600_000
const Hourly = defineAccount({ retry: { pausesMs: [hourMs] }, cacheBytes: 0 })
const bob = Account.message('bob')
const invalidRecord: Fault = { do: 'answer', errorCode: 87 }
let tries: number
let failing: number

beforeEach(() => {
  tries = 0
  failing = script(() => Promise.reject(new Error(`Down ${++tries}`)))
})

const balance = (accounts: Accounts): Promise<number> => clock.settle(accounts.get('bob').balance())
const writes =
  (prefix: string) =>
  ({ request }: ArrivedRequest): boolean =>
    request.api === 'Produce' &&
    request.topics.some(({ partitions }) =>
      partitions.some(({ batch }) =>
        batch.records.some(({ key }) => String(Buffer.from(key ?? [])).startsWith(prefix)),
      ),
    )

async function send(accounts: Accounts, ...messages: GuardedRecord[]): Promise<void> {
  await clock.settle(accounts.get('carol').run(script((_, turn) => turn.send(messages))))
  await clock.advance(2_000)
}

async function discard({ fleet }: Accounts, index: number): Promise<void> {
  const { messages } = await clock.settle(fleet.messages('bob'))
  await clock.settle(fleet.discard('bob', messages[index]?.id ?? ''))
}

async function eraseBob(): Promise<void> {
  const [client, fleet] = [newClient(), parseFleetName('accounts')]
  const wanted = { entity: parseEntityName(fleet, 'bob'), withMessages: true }
  const asked = await clock.settle(requestForget(internalsOf(client), fleet, wanted, {}))
  await clock.settle(forgetOutcome(client, asked, new AbortController().signal))
}

/** The discard of a later message makes the mailbox load the pausing one again. That load meets the fault. */
async function loadInPause(
  fault: Fault,
  times: number,
): Promise<{ accounts: Accounts; rule: Rule; warnings: string[] }> {
  const a = processOf('a')
  const accounts = await served(a, {}, Hourly)
  await send(accounts, bob.run(failing))
  await send(accounts, bob.deposit(1))
  const when = ({ request }: ArrivedRequest): boolean =>
    request.api === 'Fetch' && request.maxWaitMs === 0 && a.warnings.some((line) => line.includes('is discarded'))
  const rule = cluster.rule({ when, times }, fault)
  await discard(accounts, 1)
  await until(() => rule.treated.length > 0)
  return { accounts, rule, warnings: a.warnings }
}

test('loads that fail neither end the pause nor leave the message stuck', async () => {
  const { accounts, rule, warnings } = await loadInPause({ do: 'drop' }, 1e6)
  await until(() => warnings.some((line) => line.includes('has failed 5 times')), 300_000)
  rule.remove()
  await clock.advance(60_000)
  expect([tries, accounts.fleet.health().problem]).toEqual([1, undefined])
})

test('an erasure of the messages ends the pause, and forgetting the state does not', async () => {
  const accounts = await served(undefined, {}, Hourly)
  await send(accounts, bob.run(failing))
  await clock.settle(accounts.forget('bob'))
  await send(accounts, bob.deposit(1))
  expect(await balance(accounts)).toBe(0)
  await eraseBob()
  await send(accounts, bob.deposit(5))
  expect([await balance(accounts), tries]).toEqual([5, 1])
})

test('an erasure during a load of the message ends the pause', async () => {
  const { accounts } = await loadInPause({ do: 'delayAnswer', ms: 1_500 }, 1)
  await eraseBob()
  await send(accounts, bob.deposit(5))
  expect([await balance(accounts), tries]).toEqual([5, 1])
})

test('a discard that fails once is repeated soon, however often the message has failed', async () => {
  const accounts = await served(
    undefined,
    {},
    defineAccount({ retry: { pausesMs: [...Array<number>(9).fill(0), hourMs] } }),
  )
  await send(accounts, bob.run(failing), bob.deposit(5))
  const refusal = cluster.rule({ when: writes('/a/') }, invalidRecord)
  await discard(accounts, 0)
  await clock.advance(2_000)
  expect([tries, refusal.treated.length, await balance(accounts)]).toEqual([10, 1, 5])
})

test('a pause whose first writes fail survives a move', async () => {
  const a = processOf('a')
  const refusal = cluster.rule({ when: writes('/a/'), times: 2 }, invalidRecord)
  await send(await served(a, {}, Hourly), bob.run(failing))
  await clock.settle(a.client.close())
  await served(processOf('b'), {}, Hourly)
  await clock.advance(5_000)
  expect([tries, refusal.treated.length]).toEqual([1, 2])
})

test('a pause whose first write fails ends when its timer is cancelled', async () => {
  const accounts = await served(undefined, {}, Hourly)
  cluster.rule({ when: writes('/a/') }, invalidRecord)
  await send(accounts, bob.run(script((_, turn) => turn.setTimer('t', Account.timer.run(failing), { afterMs: 0 }))))
  await clock.settle(accounts.get('bob').run(script((_, turn) => turn.cancelTimer('t'))))
  await send(accounts, bob.deposit(5))
  expect([await balance(accounts), tries]).toEqual([5, 1])
})

test('crashes during pauses make no suspects of the messages that wait', async () => {
  const Patient = defineAccount({ retry: { pausesMs: [30_000], giveUp: () => undefined } })
  let link = cluster.link()
  let accounts = await served(processOf('a', { kafka: link }), {}, Patient)
  await send(accounts, ...Array.from({ length: 4 }, () => bob.run(failing)), bob.deposit(5))
  for (const name of ['b', 'c', 'd', 'e']) {
    link.cut()
    link = cluster.link()
    const next = processOf(name, { kafka: link })
    const triesBefore = tries
    accounts = await served(next, {}, Patient)
    await until(() => tries > triesBefore, 60_000)
    await clock.advance(2_000)
    expect(next.warnings.filter((line) => line.startsWith('Searching'))).toEqual([])
  }
  expect([await balance(accounts), tries]).toEqual([5, 8])
})

test('a retry after an outage does not queue behind the ends of 1,000 pauses', async () => {
  const accounts = await served(undefined, {}, defineAccount({ retry: { pausesMs: [1_000] } }))
  await send(accounts, ...Array.from({ length: 1_000 }, (_, index) => Account.message(`dead-${index}`).run(failing)))
  const outages = [retriableError('Kafka is away')]
  await send(accounts, bob.run(script(() => outages.length > 0 && Promise.reject(outages.pop()))), bob.deposit(5))
  expect(await balance(accounts)).toBe(5)
})

test('a member that lacks the method does not give up a message whose attempts are used up', async () => {
  const a = processOf('a')
  await send(await served(a, {}, defineAccount({ retry: { pausesMs: [10_000] } })), bob.run(failing))
  await clock.settle(a.client.close())
  const older = defineAccount({ methods: { other: () => 0 }, retry: { pausesMs: [], giveUp: () => undefined } })
  const { fleet } = await served(processOf('b'), {}, older)
  await clock.advance(15_000)
  expect(fleet.health().problem).toContain('method "run"')
})

test('durable.retry gives up with the body, and infers its types', async () => {
  const client = newClient()
  const fleet = new Fleet({
    client,
    name: 'hooks',
    placement: 'partition',
    durable: {
      initial: () => ({ lost: 0 }),
      receive: (_state, body: { url: string }) => Promise.reject(new Error(`${body.url} is down`)),
      retry: {
        pausesMs: [1_000],
        giveUp(state, failed, turn) {
          expectTypeOf(state).toEqualTypeOf<{ lost: number }>()
          expectTypeOf(failed.body).toEqualTypeOf<{ url: string }>()
          turn.send(record(JSON.stringify(failed)))
        },
      },
    },
  })
  await clock.settle(fleet.join())
  const leader = await clock.settle(client.acquire('sender'))
  await clock.settle(leader.send(fleet.message('bob', { url: 'x' })))
  await clock.advance(5_000)
  expect(values()).toEqual(['{"body":{"url":"x"},"attempts":2,"error":"x is down"}'])
})

test('entities that pause are counted, and need no more requests than as many timers', async () => {
  const timers = await (await waitingEntities('timers', 1_000))(120_000)
  const pauses = await (await waitingEntities('pauses', 1_000))(120_000)
  expect(pauses.requests).toBeLessThanOrEqual(timers.requests)
})
