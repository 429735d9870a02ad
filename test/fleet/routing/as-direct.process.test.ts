/** Sends each generated request to the owner and to another pod. The handler and the caller must see the same. */
import fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { Child } from '../../support/child.js'
import { rounds } from '../../support/form.js'
import { projectPath } from '../../support/project-root.js'
import { modes, type Plan } from './plan.js'
import { type Call, type Heard, send } from './raw-caller.js'

const pick = fc.constantFrom
const maybe = <T>(arbitrary: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> =>
  fc.option(arbitrary, { nil: undefined, freq: 3 })
const value = fc.oneof(
  fc.stringMatching(/^[!-~]{0,12}$/),
  pick('a, b', 'a;  b', 'M\xe4rz', Buffer.from('März 角色').toString('latin1')),
)
const oddName = pick('x-a', 'X-A', 'x-B', '__proto__', 'constructor', 'toString', '0', '17', "x!#$%&'*+.^_`|~")
const oddLine = fc.tuple(oddName, value)
const trailers = fc.array(oddLine, { maxLength: 3 })
const lines = (...usual: (readonly [string, string])[]): fc.Arbitrary<(readonly [string, string])[]> =>
  fc.array(fc.oneof(oddLine, pick(...usual), pick(...usual)), { maxLength: 8, size: 'max' })
const fileName = ['Content-Disposition', 'attachment; filename="M\xc3\xa4rz"'] as const
const traceId = '0af7651916cd43dd8448eb211c80319c'

const plans: fc.Arbitrary<Plan> = fc
  .record({
    mode: pick('whole' as const, ...modes),
    status: pick(200, 200, 201, 204, 302, 304, 401, 413, 421, 503),
    reason: maybe(pick('Fine', 'Tr\xe8s bien')),
    headers: lines(
      ['Set-Cookie', 'a=1; Path=/'],
      ['set-cookie', 'a=2; Path=/x'],
      ['Set-Cookie', 'b=; Expires=Thu, 01 Jan 1970 00:00:00 GMT'],
      ['Location', '/elsewhere'],
      ['Vary', 'Cookie'],
      ['WWW-Authenticate', 'Bearer'],
      fileName,
    ),
    trailers,
    bytes: pick(0, 1, 700, 5_000, 300_000),
    variant: fc.boolean(),
  })
  .map((plan) => ({
    ...plan,
    headers: [['Content-Type', 'text/plain'] as const, ...plan.headers],
    // A response without a body can be neither held nor cut off.
    status: plan.mode === 'hold' || plan.mode === 'cut' ? 200 : plan.status,
  }))

const calls: fc.Arbitrary<Call> = fc
  .record({
    method: pick('GET', 'HEAD', 'POST', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'),
    path: fc.oneof(
      pick('/', '//a//', '/a/../b/.', '/a%2Fb%20', '/%zz', '/a;b=c?', '/a?b=1&b=2&c[d]=%FF+', '/{a}|"b"\\', '/a#b'),
      pick('http://api.example.com/a?b', '/?__proto__=1'),
      fc.webPath().map((path) => `/a${path}`),
    ),
    headers: lines(
      ['Authorization', 'Bearer x'],
      ['authorization', 'Basic eDp5'],
      ['Cookie', 'a=1; b=2'],
      ['COOKIE', 'c=%C3%A4'],
      ['Accept-Encoding', 'gzip'],
      ['accept-encoding', 'br'],
      ['Origin', 'https://app.example.com'],
      ['Access-Control-Request-Method', 'PUT'],
      ['If-None-Match', '*'],
      ['User-Agent', 'generated'],
      fileName,
    ),
    body: maybe(
      fc.record({
        bytes: pick(0, 1, 900, 70_000, 2_000_000),
        isJson: fc.boolean(),
        waitsForContinue: pick(false, false, true),
        trailers: maybe(trailers),
      }),
    ),
    plan: plans,
  })
  .filter(({ method, plan }) => method !== 'HEAD' || (plan.mode !== 'hold' && plan.mode !== 'cut'))
  .map((call) => ({ ...call, headers: [...call.headers, ['Traceparent', `00-${traceId}-b7ad6b7169203331-01`]] }))

// The differences that the manual states.
const ofConnection = ['connection:', 'keep-alive:', 'date:']
const ofProxy = ['connection:', 'via:', 'x-forwarded-for:', 'mandate-route:', 'traceparent:']
const omit = (lines: Heard['lines'], names: readonly string[]): Heard['lines'] =>
  Object.fromEntries(Object.entries(lines).filter(([name]) => !names.includes(name)))

interface Visit {
  readonly lines: Heard['lines']
}

function comparable([heard, visits]: [Heard | undefined, Visit[]]): object {
  return {
    caller: heard && { ...heard, lines: omit(heard.lines, ofConnection) },
    handler: visits.map(({ lines, ...rest }) => ({
      ...rest,
      lines: { ...omit(lines, ofProxy), 'cookie:': lines['cookie:']?.join('; ') },
    })),
  }
}

const setups = ['http', 'express', 'fastify'].flatMap((name) => [false, true].map((isTraced) => ({ name, isTraced })))

test.each(setups)('a forwarded request is as a direct one on $name (OpenTelemetry: $isTraced)', async (setup) => {
  const nodeArguments = setup.isTraced ? ['--import', projectPath('build/test/fleet/programs/instrument-http.js')] : []
  const child = Child.start('test/fleet/programs/framework-pods.js', { arguments: [setup.name], nodeArguments })
  onTestFinished(async () => void (await child.kill()))
  const { owner, other } = await child.next('listening')
  const visits = async (): Promise<Visit[]> => (await child.ask({})).visits as Visit[]
  let handled = 0
  const numRuns = rounds(80, 2_000)
  const property = fc.asyncProperty(calls, async (call) => {
    let direct = await send(String(owner), call, visits)
    // A caller that still writes when the owner closes can lose the early response. Through a pod it must not.
    for (let left = 50; direct[0] === undefined && left > 0; left--) direct = await send(String(owner), call, visits)
    expect(direct[0]).toBeDefined()
    const forwarded = await send(String(other), call, visits)
    expect(comparable(forwarded)).toEqual(comparable(direct))
    for (const { lines } of forwarded[1]) {
      handled += 1
      expect(lines['via:']).toEqual(['1.1 mandate'])
      // The instrumentation does not trace a request that comes as `checkContinue`.
      if (setup.name === 'http' && call.body?.waitsForContinue) continue
      expect(lines['traceparent:']).toEqual([expect.stringContaining(traceId)])
      expect(lines['traceparent:']?.[0]?.includes('b7ad6b7169203331')).toBe(!setup.isTraced)
    }
  })
  await fc.assert(property, { numRuns, timeout: 60_000, endOnFailure: true })
  expect(handled).toBeGreaterThan(numRuns / 2)
})
