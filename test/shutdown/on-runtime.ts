/** What a stop signal must do on every JavaScript runtime. */
import { once } from 'node:events'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { connect as connectSecurely } from 'node:tls'
import { expect, onTestFinished, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { MemoryCluster } from '../../src/testing/index.js'
import { selfSignedCertificate } from '../support/certificate.js'
import { Child, compiledProgram } from '../support/child.js'
import { freePort } from '../support/free-ports.js'
import { startReservedBroker } from '../support/reserved-broker.js'

/** The executable, and its arguments before the program. */
export type Command = readonly [string, ...string[]]

export const offline = { DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' }
export const said = (child: Child): string[] => child.events.map(({ event }) => event)

async function start([executable, ...flags]: Command, program: string, variant: string, more = {}): Promise<Child> {
  const cluster = new MemoryCluster()
  cluster.createTopic('input')
  const broker = await startReservedBroker({ cluster })
  const leader = new CoordinationClient({ kafka: cluster })
  await leader.acquire('taken')
  const args = [...flags, compiledProgram(`test/shutdown/programs/${program}.js`), variant]
  const child = Child.run(program, executable, args, { ...offline, KAFKA_BROKERS: broker.bootstrap.join(), ...more })
  onTestFinished(async () => {
    await child.kill()
    await leader.close()
    await broker.close()
  })
  return child
}

async function expectQuietExit(child: Child): Promise<void> {
  expect({ code: (await child.ended).code, stderr: child.stderr }).toEqual({ code: 0, stderr: '' })
  expect(said(child)).toContain('cleaned up')
}

const quietWaits = ['join', 'lead and schedule', 'the sleep of a leader']
const unhandledCalls = [
  'acquire',
  'watch',
  'calls that nothing awaits',
  'lead in a loop',
  'open after a late join',
  'updates',
  'the writes of a leader',
  'a poll that stop() does not await',
  'the calls of an entity',
  'a late call',
  'a late open',
  'a late update',
]

export function testWaits(command: Command): void {
  async function stopped(wait: string): Promise<Child> {
    const child = await start(command, 'waiter', wait)
    await child.next('waiting')
    await child.kill('SIGTERM')
    return child
  }

  test.each(quietWaits)('SIGTERM ends %s quietly', async (wait) => await expectQuietExit(await stopped(wait)))

  test.each(unhandledCalls)('SIGTERM ends %s with a warning', async (wait) => {
    const child = await stopped(wait)
    expect((await child.ended).code).toBe(0)
    expect(child.stderr.match(/The shutdown has refused a write.*\((CLOSED|RESIGNED|NOT_OWNER): /g)).toHaveLength(1)
    expect(said(child)).toContain('cleaned up')
  })

  test('a program that catches CLOSED gets it', async () => {
    const child = await stopped('caught')
    await expectQuietExit(child)
    expect(said(child)).toContain('CLOSED')
  })

  test.each(['at the top level', 'in a promise', 'in a timer'])('a fault %s stays loud', async (where) => {
    const child = await stopped(`a fault ${where}`)
    expect((await child.ended).code).toBe(1)
    expect(child.stderr).toContain(': A real fault')
  })

  test('CLOSED without a signal stays loud', async () => {
    const child = await start(command, 'waiter', 'closed without a signal')
    expect((await child.ended).code).toBe(1)
    expect(child.stderr).toContain('The client is closed')
  })
}

export function testDrain(command: Command): void {
  /** More than the buffers of a connection hold. */
  const bytes = 32_000_000

  async function requested(variant: string) {
    const tls = variant === 'over TLS' ? selfSignedCertificate('pod') : undefined
    const port = await freePort()
    const variables = { PORT: port, BYTES: bytes, KEY: tls?.key, CERT: tls?.cert }
    const child = await start(command, 'responder', variant, variables)
    await child.next('listening')
    const idle = connect(port, '127.0.0.1').on('error', () => undefined)
    await once(idle.resume(), 'connect')
    const socket = tls ? connectSecurely(port, '127.0.0.1', { ca: tls.cert }) : connect(port, '127.0.0.1')
    socket.on('error', () => undefined).write('GET / HTTP/1.1\r\nHost: pod\r\n\r\n')
    await child.next('began')
    return { child, socket, port }
  }

  test.each(['slow', 'over TLS', 'older than the call', 'ended but unread'])(
    'a response that is %s arrives whole',
    async (variant) => {
      const { child, socket, port } = await requested(variant)
      void child.kill('SIGTERM')
      await child.next('responding')
      // Bun listens on while a response has ended and is not yet sent.
      if (variant !== 'ended but unread')
        await expect(once(connect(port, '127.0.0.1'), 'connect')).rejects.toMatchObject({ code: 'ECONNREFUSED' })
      expect((await text(socket)).split('\r\n\r\n')[1]?.length).toBe(bytes)
      await expectQuietExit(child)
    },
  )

  test('an endless response is cut off, and the exit code is 1', async () => {
    const { child } = await requested('endless')
    expect((await child.kill('SIGTERM')).code).toBe(1)
    expect(child.stderr).toContain('cut off 1 request')
  })

  async function deserted(variant: string): Promise<Child> {
    const { child, socket } = await requested(variant)
    socket.destroy()
    await child.next('disconnected')
    await child.kill('SIGTERM')
    return child
  }

  test('a handler whose caller has gone finishes before the cleanup', async () => {
    const child = await deserted('slow')
    await expectQuietExit(child)
    expect(said(child).slice(-2)).toEqual(['responding', 'cleaned up'])
  })

  test('such a handler that never responds is reported, and the exit code is 0', async () => {
    const child = await deserted('endless')
    expect((await child.ended).code).toBe(0)
    expect(child.stderr).toContain('continues without 1 of them')
  })
}
