/** What a caller sees of methods and reads. It must be the same for a local entity and a remote one. */
import { beforeEach, describe, expect, test } from 'vitest'
import { retriableError } from '../../src/base/errors.js'
import { connect } from '../../src/entities/index.js'
import { httpErrorOf, isCoordinationError } from '../../src/index.js'
import { clock, durationOf, failure, pause, record, type WatchedClient, written } from '../support/memory.js'
import { Account, type Accounts, defineAccount, network, processOf, script, served, useAccounts } from './accounts.js'

useAccounts()

describe.each(['local', 'remote'])('a %s call', (place) => {
  let owner: WatchedClient
  let accounts: Accounts
  let carol: ReturnType<Accounts['get']>
  let requests: number

  beforeEach(async () => {
    owner = processOf('a')
    requests = 0
    network.carry = (request, respond) => {
      requests += 1
      return respond(request)
    }
    accounts = await served(owner, {}, defineAccount({ maxIds: 20 }))
    if (place === 'remote') accounts = connect<typeof Account>({ client: processOf('caller').client, name: 'accounts' })
    carol = accounts.get('carol')
    await clock.settle(carol.deposit(25))
  })

  test('returns the result, and uses the network only if it must', async () => {
    expect(await clock.settle(carol.deposit(5))).toBe(30)
    // A caller without the definition asks once how long a call may take.
    expect(requests).toBe(place === 'local' ? 0 : 3)
  })

  test('with an id runs once, and the id is refused with another method or input', async () => {
    const twice = [carol.deposit(5, { id: 'x' }), carol.deposit(5, { id: 'x' })]
    expect(await clock.settle(Promise.all(twice))).toEqual([30, 30])
    expect(httpErrorOf(await failure(carol.deposit(6, { id: 'x' }))).status).toBe(422)
    expect(httpErrorOf(await failure(carol.withdraw(5, { id: 'x' }))).status).toBe(422)
    expect(httpErrorOf(await failure(carol.deposit(5, { id: '' }))).status).toBe(400)
  })

  test('copies its input and its result', async () => {
    const shared = { list: [1], zero: -0, missing: undefined }
    const echo = carol.echo(shared)
    shared.list.push(2)
    expect(await clock.settle(echo)).toStrictEqual({ list: [1], zero: 0 })
    expect(await clock.settle(carol.run(script(() => shared)))).toStrictEqual({ list: [1, 2], zero: 0 })
  })

  test.each([[{ at: new Date(0) }], [new Map()], [Number.NaN], ['x'.repeat(1_000_000)]])(
    'refuses value %#',
    async (value) => {
      const returning = script((state) => {
        state.balance += 1
        return value
      })
      expect(await failure(carol.echo(value))).toMatchObject({ code: 'SCHEMA', path: expect.stringMatching(/^input/) })
      expect(await failure(carol.run(returning))).toMatchObject({
        code: 'SCHEMA',
        path: expect.stringMatching(/^result/),
      })
      expect(await clock.settle(carol.balance())).toBe(25)
    },
  )

  test("gets a method's error, which changes nothing and leaves the id free", async () => {
    const error = await failure(carol.withdraw(30, { id: 'x' }))
    expect(error).toMatchObject({ name: 'RangeError', message: 'Not enough money', code: 'POOR' })
    expect(Object(error).stack).not.toContain('accounts.ts')
    expect(owner.warnings).toContainEqual(expect.stringContaining("withdraw of 'carol' of 'accounts' has thrown"))
    expect(await clock.settle(carol.deposit(5))).toBe(30)
    expect(await clock.settle(carol.withdraw(30, { id: 'x' }))).toBe(0)
  })

  test('is not retried after a passed-on error of the library, or a timeout of its method', async () => {
    let runs = 0
    const error = await failure(carol.run(script(() => Promise.reject(retriableError(`Run ${++runs}`)))))
    expect([error, isCoordinationError(error)]).toMatchObject([{ code: 'TRANSPORT', message: 'Run 1' }, false])
    expect(await failure(carol.run(script(() => pause(++runs * 60_000))))).toMatchObject({
      code: 'TRANSACTION_ABORTED',
    })
    expect(runs).toBe(2)
  })

  test.each(['depost', 'constructor', '__proto__', 'toString'])('of %s by type names the methods', async (name) => {
    const message = expect.stringMatching(`'accounts' has no method "${name}"; .*deposit`)
    const byType = connect<typeof Account>({ client: processOf('typed').client, name: 'accounts' }).get('carol')
    expect(await failure(Reflect.get(byType, name)())).toMatchObject({ code: 'CONFIG', option: 'method', message })
  })

  test('is not made by awaiting or printing the entity', async () => {
    expect((await Promise.resolve(carol)) === carol).toBe(true)
    expect(JSON.stringify(carol)).toBe('{}')
  })

  test('is refused at once inside a method of the same entity', async () => {
    const inner = Account.connect({ client: owner.client }).get('carol')
    const refusal = failure(carol.run(script(() => inner.deposit(1))))
    expect(await refusal).toMatchObject({ code: 'CONFIG', message: expect.stringContaining('would wait for itself') })
  })

  test('is refused at once at the limit of ids', async () => {
    const calls = Promise.allSettled(Array.from({ length: 20 }, () => carol.deposit(1)))
    expect(await durationOf(calls)).toBeLessThan(1_000)
    expect((await calls).filter(({ status }) => status === 'rejected')).toMatchObject([{ reason: { retriable: true } }])
  })

  test('ends with its signal', async () => {
    const controller = new AbortController()
    const slow = script(() => pause(10).then(() => controller.abort('enough')))
    expect(await failure(carol.run(slow, { signal: controller.signal }))).toBe('enough')
  })

  test('of a read sees the committed state beside a slow method, and changes nothing', async () => {
    const slow = carol.run(
      script((state) => {
        state.balance = 10_000
        return pause(10_000)
      }),
    )
    await clock.advance(100)
    const reads = carol.spoil().then(() => carol.balance())
    expect(await durationOf(reads)).toBeLessThan(200)
    expect(await reads).toBe(25)
    await clock.settle(slow)
    expect(await clock.settle(carol.balance())).toBe(10_000)
  })

  test('commits messages, timers and records with the state', async () => {
    const pay = script((_state, turn) => {
      turn.send([
        Account.message('bob').deposit(5),
        Account.message('bob', { afterMs: 5_000 }).deposit(2),
        record('paid'),
      ])
      turn.setTimer('fee', Account.timer.withdraw(1), { at: turn.now + 5_000 })
    })
    const balances = (): Promise<number[]> =>
      clock.settle(Promise.all([carol.balance(), accounts.get('bob').balance()]))
    await clock.settle(carol.run(pay))
    await clock.advance(4_000)
    expect(await balances()).toEqual([25, 5])
    await clock.advance(2_000)
    expect(await balances()).toEqual([24, 7])
    expect(await written()).toHaveLength(1)
  })
})

test('an id in the place of the input gets one warning', async () => {
  const owner = processOf('a')
  const carol = (await served(owner, {}, defineAccount({ methods: { echo: () => 1 } }))).get('carol')
  await clock.settle(Promise.all([carol.echo({ id: 'x' }), carol.echo({ id: 'x' })]))
  expect(owner.warnings.filter((text) => text.includes('call echo(undefined, { id })'))).toHaveLength(1)
})

test('a timer with an undefined delay names that delay', async () => {
  const set = script((_, turn) => turn.setTimer('t', Account.timer.deposit(1), { afterMs: undefined as never }))
  expect(String(await failure((await served()).get('carol').run(set)))).toContain('afterMs is undefined')
})

test('a definition with the option durable is told where those options go', () => {
  expect(() => defineAccount({ durable: { timeoutMs: 60_000 } })).toThrow('options of durable beside name and methods')
})

test('the error for an unknown option offers receive only for a misspelling of it', () => {
  expect(() => defineAccount({ recieve: () => {} })).toThrow('Did you mean receive?')
  expect(() => defineAccount({ colour: 'red' })).toThrow(/Allowed: (?!.*receive)/)
})
