/** Log-ins that a broker refuses with the code of a wrong password, for a reason that passes. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { openKafkaConnection } from '../../../src/kafka/wire/connection.js'
import { ManualClock } from '../../../src/testing/clock.js'
import { logInResponse } from '../../support/frame-log-ins.js'
import { WireWriter } from '../../support/wire.js'
import { endTxnResponse, respondWithVersions, startScriptedBroker } from './scripted-broker.js'

const plain = { mechanism: 'plain', username: 'app', password: 'secret' }
const oauth = { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: 'a-token' }) }
const scram = { ...plain, mechanism: 'scram-sha-512' }
const passing = ['Too many connects', 'Session too short', 'Internal error']

async function setUp(sasl: { mechanism: string }, refusal?: string) {
  const script = { refusal }
  const clock = new ManualClock()
  const pauses: number[] = []
  const loggedInAt: number[] = []
  const broker = await startScriptedBroker((request) => {
    respondWithVersions(request)
    if (request.api === 'EndTxn') request.respond(endTxnResponse(0))
    if (request.api === 'SaslHandshake')
      request.respond(new WireWriter().int16(0).int32(1).string(sasl.mechanism.toUpperCase()).toBuffer())
    if (request.api !== 'SaslAuthenticate') return
    loggedInAt.push(clock.monotonicNow())
    request.respond(logInResponse(script.refusal, 5_000))
    if (script.refusal !== undefined) request.socket.end()
  })
  const setTimer = clock.setTimer.bind(clock)
  vi.spyOn(clock, 'setTimer').mockImplementation((ms, callback) => {
    // The timeouts of this file are whole numbers.
    if (!Number.isInteger(ms) && ms <= 4_000) pauses.push(ms)
    return setTimer(ms, callback)
  })
  const connection = openKafkaConnection({ kafka: { brokers: [`127.0.0.1:${broker.port}`], sasl }, runtime: clock })
  onTestFinished(async () => {
    connection.close()
    await broker.stop()
  })
  function commit(ms = 600_000): Promise<unknown> {
    const request = { api: 'EndTxn', transactionalId: 'id', producerId: 1n, producerEpoch: 0, committed: true } as const
    const options = { expiresAt: clock.monotonicNow() + ms }
    return connection.request<'EndTxn'>('seed', 'work', request, options).catch((error: unknown) => error)
  }
  const nextPause = () => vi.waitUntil(() => pauses.shift(), { interval: 2, timeout: 20_000 })
  return { script, clock, connection, loggedInAt, commit, nextPause }
}

test.each(passing.flatMap((refusal) => [plain, oauth].map((sasl) => [refusal, sasl.mechanism, sasl] as const)))(
  "the first request outlasts '%s' by %s",
  async (refusal, _, sasl) => {
    const { script, clock, commit, nextPause } = await setUp(sasl, refusal)
    const outcome = commit()
    const pauseMs = await nextPause()
    script.refusal = undefined
    await clock.advance(pauseMs + 1)
    expect(await outcome).toMatchObject({ errorCode: 0 })
  },
)

test.each(['Access denied', 'Authentication failed: Invalid username or password'])(
  "'%s' is refused at once, also after a postponed log-in",
  async (refusal) => {
    const { script, clock, commit, nextPause } = await setUp(plain, refusal)
    expect(await commit()).toMatchObject({ kind: 'authentication' })
    script.refusal = 'Too many connects'
    const outcome = commit()
    const pauseMs = await nextPause()
    script.refusal = refusal
    await clock.advance(pauseMs + 1)
    expect(await outcome).toMatchObject({ kind: 'authentication' })
  },
)

test('the pauses double up to 4 s, and no two are the same', async () => {
  const { clock, commit, nextPause } = await setUp(plain, 'Too many connects')
  void commit()
  const pauses = new Set<number>()
  for (const longestMs of [500, 1_000, 2_000, 4_000, 4_000, 4_000]) {
    const pauseMs = await nextPause()
    expect([pauseMs >= longestMs / 2, pauseMs <= longestMs, pauses.has(pauseMs)]).toEqual([true, true, false])
    pauses.add(pauseMs)
    await clock.advance(pauseMs + 1)
  }
})

test("a request names the broker's reason at its deadline, and its retry keeps the pause", async () => {
  const { clock, commit, nextPause, loggedInAt } = await setUp(scram, 'Too many connects')
  const message = expect.stringMatching(/accepts no log-in for now: .*Too many connects$/)
  const first = commit(100)
  await nextPause()
  await clock.advance(100)
  expect(await first).toMatchObject({ kind: 'unreachable', written: false, message })
  const second = commit(100)
  await clock.advance(100)
  expect([await second, loggedInAt.length]).toMatchObject([{ kind: 'unreachable', message }, 1])
})

test('a request outlasts a postponed renewal of its session', async () => {
  const { script, clock, commit, nextPause, loggedInAt } = await setUp(plain)
  await commit()
  await clock.advance(3_000)
  script.refusal = 'Too many connects'
  const outcome = commit()
  const pauseMs = await nextPause()
  script.refusal = undefined
  await clock.advance(pauseMs + 1)
  expect([await outcome, loggedInAt.length]).toMatchObject([{ errorCode: 0 }, 3])
})

test('close ends the pause', async () => {
  const { connection, commit, nextPause } = await setUp(plain, 'Too many connects')
  const outcome = commit()
  await nextPause()
  connection.close()
  expect(await outcome).toMatchObject({ kind: 'closed' })
})
