/** The warnings about a message that is given up, and about one that still waits when its entity is forgotten. */
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { internalsOf } from '../../src/client/internals.js'
import type { MethodTurn } from '../../src/entities/index.js'
import { requestDueDiscards } from '../../src/fleet/operate/discard-due.js'
import { parseEntityName, parseFleetName } from '../../src/format/fleet/names.js'
import { clock, cluster, failure, newClient } from '../support/memory.js'
import {
  Account,
  type Accounts,
  defineAccount,
  idMs,
  processOf,
  script,
  served,
  stateTopic,
  useAccounts,
} from './accounts.js'

useAccounts()

let printed: string[]

beforeEach(() => {
  printed = []
  vi.spyOn(process, 'emitWarning').mockImplementation((text) => void printed.push(String(text)))
})
afterEach(() => vi.restoreAllMocks())

const withoutLogger = (definition = Account) => served(processOf('a', { logger: undefined }), {}, definition)
const asBob = (accounts: Accounts, method: (turn: MethodTurn) => unknown) =>
  accounts.get('bob').run(script((_, turn) => method(turn)))
const failing = () => script(() => Promise.reject(new Error('Down')))
const postponing = () => script((_, turn) => turn.postpone())
const toBob = (input: number, count = 1) => Array.from({ length: count }, () => Account.message('bob').run(input))

async function run(accounts: Accounts, method: (turn: MethodTurn) => unknown, thenMs = 1_000): Promise<void> {
  await clock.settle(asBob(accounts, method))
  await clock.advance(thenMs)
}

describe('a given-up message', () => {
  const Hasty = defineAccount({ retry: { pausesMs: [], giveUp() {} } })

  test('is printed without a logger: in a burst at powers of two, and a timer or a later one at once', async () => {
    const accounts = await withoutLogger(Hasty)
    await run(accounts, (turn) => turn.send(toBob(failing(), 20)), 10_000)
    await run(accounts, (turn) => turn.setTimer('tick', Account.timer.run(failing()), { afterMs: 0 }), 30_000)
    await run(accounts, (turn) => turn.send(toBob(failing(), 2)))
    expect(printed.map((text) => Number(/Given up by this member: (\d+)$/.exec(text)?.[1]))).toEqual([
      1, 2, 4, 8, 16, 21, 22,
    ])
    expect(printed[0]).toMatch(/\(run\) to 'bob' has failed, and it is given up: Down\. Given/)
    expect(printed[5]).toContain('It is a timer, and repeats only if giveUp sets it')
  })

  test('reaches a logger each time', async () => {
    const a = processOf('a')
    await run(await served(a, {}, Hasty), (turn) => turn.send(toBob(failing(), 20)), 10_000)
    expect([a.warnings.filter((text) => text.includes('it is given up')).length, printed]).toEqual([20, []])
  })

  test('is not printed before its last attempt', async () => {
    const accounts = await withoutLogger(defineAccount({ retry: { pausesMs: [60_000], giveUp() {} } }))
    await run(accounts, (turn) => turn.send(toBob(failing())), 59_000)
    expect(printed).toEqual([])
    await clock.advance(2_000)
    expect(printed).toEqual([expect.stringContaining('Attempt 2 of the message')])
  })
})

describe('forget', () => {
  const Patient = defineAccount({ retry: { pausesMs: [3_600_000] } })
  const ways: Record<string, (accounts: Accounts) => Promise<unknown>> = {
    'accounts.forget': (accounts) => accounts.forget('bob'),
    'turn.forget': (accounts) => asBob(accounts, (turn) => turn.forget()),
    'fleet.forget': (accounts) => accounts.fleet.forget('bob'),
    'turn.forget of a plain update': async (accounts) => {
      await using bob = await accounts.fleet.open('bob')
      await bob.update((_, turn) => turn.forget())
    },
  }

  describe.each(Object.entries(ways))('by %s', (_name, forget) => {
    test.each([
      ['is postponed', postponing],
      ['is in backoff', failing],
    ])('warns once of a message that %s, and does not wake it', async (_why, waiting) => {
      const accounts = await withoutLogger(Patient)
      await run(accounts, (turn) => turn.send([...toBob(waiting()), Account.message('bob').deposit(5)]))
      const before = await clock.settle(accounts.fleet.messages('bob'))
      await clock.settle(forget(accounts))
      await clock.advance(60_000)
      expect(printed).toEqual([
        `'bob' is forgotten, but its message ${before.messages[0]?.id} stays in backoff or postponed. Due messages that wait: 2. To run the messages, use \`mandate fleet retry accounts bob\`. To drop all that are due except timers, use \`mandate fleet discard --all --keep-timers accounts bob\``,
      ])
      expect((await clock.settle(accounts.fleet.messages('bob'))).messages.slice(0, 2)).toEqual(before.messages)
    })

    test('says nothing of a later message, or of a postponed timer that it cancels', async () => {
      const accounts = await withoutLogger()
      await run(accounts, (turn) => {
        turn.setTimer('tick', Account.timer.run(postponing()), { afterMs: 0 })
        turn.send(Account.message('bob', { afterMs: 60_000 }).deposit(5))
      })
      await clock.settle(forget(accounts))
      await clock.advance(1_000)
      expect(printed).toEqual([])
    })
  })

  test('ends with the deletion of the entity, once the messages are discarded as the warning says', async () => {
    const [accounts, fleet] = [await withoutLogger(), parseFleetName('accounts')]
    const stored = () => cluster.committed(stateTopic).findLast(({ key }) => String(key) === 'bob')?.value
    await run(accounts, (turn) => turn.send(toBob(postponing())))
    await clock.settle(accounts.forget('bob'))
    await clock.advance(2 * idMs)
    expect(String(stored())).toBe('{"balance":0}')
    const discarding = requestDueDiscards(internalsOf(newClient()), fleet, parseEntityName(fleet, 'bob'), {
      keepTimers: true,
    })
    expect([...(await clock.settle(discarding)).timers.values()]).toEqual(['$mandate'])
    await clock.advance(1_000)
    expect(stored()).toBeNull()
  })

  test('warns if it is called while the message postpones itself', async () => {
    const accounts = await withoutLogger()
    const racing = script((_, turn) => {
      clock.setTimer(0, () => void accounts.forget('bob'))
      return turn.postpone()
    })
    await run(accounts, (turn) => turn.send(toBob(racing)))
    expect(printed).toEqual([expect.stringContaining("'bob' is forgotten")])
  })

  test('says nothing if its method wakes the messages, or throws', async () => {
    const accounts = await withoutLogger()
    await run(accounts, (turn) => turn.send(toBob(postponing())))
    await run(accounts, (turn) => void [turn.forget(), turn.retryNow()])
    const refusal = Object.assign(new Error('Not now'), { code: 'REFUSED' })
    await failure(asBob(accounts, (turn) => Promise.reject(refusal).finally(turn.forget)))
    await clock.advance(1_000)
    expect(printed.filter((text) => text.includes('is forgotten'))).toEqual([])
  })

  test('of many entities prints once in 30 s without a logger', async () => {
    const [accounts, names] = [await withoutLogger(), ['ann', 'bob', 'carol']]
    await run(accounts, (turn) => turn.send(names.map((name) => Account.message(name).run(postponing()))))
    for (const name of names) {
      await clock.settle(accounts.forget(name))
      await clock.advance(20_000)
    }
    expect(printed.map((text) => text.split(' ')[0])).toEqual(["'ann'", "'carol'"])
  })
})
