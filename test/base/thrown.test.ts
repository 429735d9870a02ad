import { runInNewContext } from 'node:vm'
import { describe, expect, it } from 'vitest'
import { describeThrown, hideCredentials, thrownStack, thrownText } from '../../src/base/thrown.js'

const fail = (): never => {
  throw new Error('not readable')
}
const coded = (message: string, code: unknown): Error => Object.assign(new Error(message), { code })
const noMessage = 'a value without a message was thrown'

function cycle(): Error {
  const outer = new Error('outer')
  outer.cause = new AggregateError([outer], 'inner', { cause: outer })
  return outer
}

function revoked(): object {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  return proxy
}

describe('describeThrown', () => {
  it.each<[string, () => unknown, string, string?]>([
    ['an error', () => new Error(' boom\n'), ' boom\n'],
    ['a string', () => 'boom', 'boom'],
    ['undefined', () => undefined, 'undefined'],
    ['a symbol', () => Symbol('boom'), 'Symbol(boom)'],
    ['a code and a message', () => ({ code: 'E_QUOTA', message: 'too many' }), 'too many', 'E_QUOTA'],
    ['only a code', () => ({ code: 14 }), 'code 14', 'code 14'],
    ['other fields', () => ({ body: 'private' }), noMessage],
    ['an empty message', () => new RangeError(''), 'RangeError'],
    ['an empty string', () => '', noMessage],
    ['no prototype', () => Object.create(null), noMessage],
    ['a cause', () => new Error('a', { cause: coded('closed', 'E_SOCKET') }), 'a', 'E_SOCKET: closed'],
    ['a cause that the message quotes', () => new Error('a: closed', { cause: new Error('closed') }), 'a: closed'],
    ['a cause with other fields', () => new Error('a', { cause: { message: 'b', token: 'private' } }), 'a', 'b'],
    ['a list as a cause', () => new Error('a', { cause: ['private'] }), 'a'],
    ['bytes as a cause', () => new Error('a', { cause: Buffer.from('private') }), 'a'],
    ['errors', () => new AggregateError([new Error('x'), 'y']), 'x; y', 'x; y'],
    ['a cycle', cycle, 'outer', 'inner'],
    ['another realm', () => runInNewContext('new Error("a", { cause: new Error("b") })'), 'a', 'b'],
    ['a getter that throws', () => Object.defineProperty(new Error('a'), 'cause', { get: fail }), 'a'],
    ['a proxy that throws', () => new Proxy({}, { get: fail, has: fail, getPrototypeOf: fail }), noMessage],
    ['a revoked proxy', revoked, noMessage],
    ['a revoked proxy as errors', () => ({ message: 'a', errors: revoked() }), 'a'],
    ['a timeout', () => new DOMException('late', 'TimeoutError'), 'late'],
  ])('describes %s', (_name, thrown, error, reason) => {
    expect(describeThrown(thrown())).toStrictEqual(reason === undefined ? { error } : { error, reason })
    expect(thrownStack(thrown())).toContain(reason ?? error.trim())
  })

  it('bounds huge texts and endless causes', () => {
    const endless = (depth: number): object => ({
      message: `${depth}://a:`.repeat(100_000),
      get cause() {
        return endless(depth + 1)
      },
    })
    const { error, reason } = describeThrown(endless(0))
    expect([error.length, reason?.length]).toEqual([4_000, 4_000])
  })

  it.each([
    ['postgres://app:pw@db/x and redis://:pw@cache', 'postgres://app:***@db/x and redis://:***@cache'],
    ['https://me@corp:p@ss@host/a@b', 'https://me@corp:***@host/a@b'],
    ['https://app:p/w#d@host', 'https://app:***@host'],
    ['postgres://db/x?user=a&password=pw&ssl=1', 'postgres://db/x?user=a&password=***&ssl=1'],
    ['https://app:1234@host', 'https://app:***@host'],
    ['http://host:8080/users/a@b.c http://[::1]:80/a@b', 'http://host:8080/users/a@b.c http://[::1]:80/a@b'],
    ['{"url":"http://host:80","to":"a@b"}', '{"url":"http://host:80","to":"a@b"}'],
    ['https://app:pw@api.example?to=a@b.c', 'https://app:***@api.example?to=a@b.c'],
    ['https://api.example:8443?next=https://app:pw@host/x', 'https://api.example:8443?next=https://app:***@host/x'],
    ['https://john.doe:1234#pw@host/x', 'https://john.doe:***@host/x'],
    ['https://app:1234?p=w@host:8443', 'https://app:***@host:8443'],
    ['postgres://app:1234?p=w@db', 'postgres://app:***@db'],
    ['-----BEGIN EC PRIVATE KEY-----\nMIIE\n-----END', '-----BEGIN EC PRIVATE KEY-----***-----END'],
  ])('shows %j as %j', (text, shown) => {
    expect(thrownText(new Error(text))).toBe(shown)
    expect(thrownText(new Error('!', { cause: text }))).toBe(`! (${shown})`)
    expect(thrownStack(new Error(text))).toContain(`Error: ${shown}\n`)
  })

  it.each([
    'https://api.example:8443?to=a@b.c',
    'https://api.example:8443?a@b.c',
    'https://api.example:8443#a@b.c',
    'https://api.example:8443/a@b.c?to=a@b.c#a@b.c',
    'https://api.example?at=12:30&to=a@b.c',
    'http://localhost:3000#a@b.c',
    'http://api:8080?all&to=a@b.c',
    'ws://10.0.0.7:80?to=a@b.c',
    'http://[::1]:80?to=a@b.c',
    'postgres://db.example:5432?user=a@b.c',
  ])('leaves %s as it is', (url) => {
    expect(thrownText(`GET ${url} failed`)).toBe(`GET ${url} failed`)
  })

  it.each(['p@w', 'p?w', 'p#w', 'p/w', 'p/w@d', 'p@w?x=y', 'p@w.d#x', '1234?w', '1234#w', '1234@w', '123456/w'])(
    'hides the password %s',
    (password) => {
      for (const user of ['https://app', 'postgres://john.doe', 'redis://'])
        for (const rest of ['host', 'db.example:5432/x', 'db.example?to=a@b.c'])
          expect(thrownText(`${user}:${password}@${rest}`)).toBe(`${user}:***@${rest}`)
    },
  )

  it.each(['1234#p@w', '1234?p=w@d', 'p@ss.w#r=d', 'p@localhost?w=d'])(
    'hides the password %s, which looks like a query, if the host has a port or a path',
    (password) => {
      for (const user of ['https://john.doe', 'postgres://app'])
        for (const rest of ['db:5432', 'db.example/x'])
          expect(thrownText(`${user}:${password}@${rest}`)).toBe(`${user}:***@${rest}`)
    },
  )

  it('hides a credential in its usual encodings and at the cut, however many tokens follow it', () => {
    const password = 'pa"ss word/1'
    hideCredentials('password', password)
    for (let count = 0; count < 1_000; count++) hideCredentials('token', `token-${count}`)
    const text = `${password} ${JSON.stringify(password)} ${encodeURIComponent(password)} token-999`
    expect(thrownText(text)).toBe('*** "***" *** ***')
    expect(thrownText('x'.repeat(3_995) + password)).toBe(`${'x'.repeat(3_995)}***`)
  })
})
