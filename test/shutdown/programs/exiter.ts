/** Takes the steps that its arguments name, with no tick between those that do not wait. `EXIT_NOTICE=off` leaves the option out. */
import { once } from 'node:events'
import { setTimeout as delay, setImmediate } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient, gracefulShutdown, type Leadership } from '../../../src/index.js'
import { LeaseStore } from '../../../src/leases/index.js'

const say = (event: string, fields: object = {}): void => console.log(JSON.stringify({ event, ...fields }))
const newClient = (): CoordinationClient =>
  new CoordinationClient({
    kafka: { brokers: process.env.KAFKA_BROKERS ?? '' },
    memberId: 'exiter',
    leaseMs: 600_000,
    ...(process.env.EXIT_NOTICE !== 'off' && { exitNotice: true }),
  })
const client = newClient()
const dozen = Array.from({ length: 12 }, (_, n) => `role-${n}`)
const left = import.meta.url.endsWith('?copy') ? ['second role'] : process.argv.slice(2)
let leadership: Leadership

function fail(): never {
  throw new Error('A real fault')
}
const raise = (signal: string): boolean => process.kill(process.pid, signal)
const handled = (): void => say('handled', { listeners: process.listenerCount('SIGHUP') })

async function acquire(leaseMs = 600_000): Promise<void> {
  leadership = await client.acquire('role', { leaseMs })
  leadership.signal.addEventListener('abort', () => say('aborted'))
}

function hangInLead(leaseMs: number): Promise<unknown> {
  return new Promise((leads) => void client.lead('role', () => new Promise(() => leads(undefined)), { leaseMs }))
}

const steps: Record<string, () => unknown> = {
  acquire,
  'acquire briefly': () => acquire(3_000),
  'outlast the brief lease': () => delay(3_100),
  'stand by': () => void acquire(),
  'second role': () => client.acquire('second'),
  'many roles': () => Promise.all(dozen.map((role) => client.acquire(role))),
  'many clients': () => Promise.all(dozen.map((role) => newClient().acquire(role))),
  // This program is bundled, so another URL loads the library again.
  'second copy': () => import(`${import.meta.url}?copy`),
  'in a worker': () => once(new Worker(new URL(import.meta.url), { argv: left.splice(0) }), 'exit'),
  'hang in lead': () => hangInLead(600_000),
  'hang briefly in lead': () => hangInLead(3_000),
  'cut off': () => client.close({ timeoutMs: 100 }),
  'outlast a ping': () => delay(5_500),
  'block beyond the brief lease': () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3_100),
  'exit in lead': () => client.lead('role', () => process.exit(7)),
  'exit in schedule': () => client.schedule('role', '* * * * * *', () => process.exit(7)),
  'exit in runOncePer': () => client.runOncePer(leadership, 60_000, () => process.exit(7)),
  fleet: () => new Fleet({ client, name: 'role' }).join(),
  'lease store': () => new LeaseStore({ client }).acquire('role', 0, 'exiter', 30_000),
  send: () => void leadership.send({ topic: 'out', messages: [{ value: 'x'.repeat(500_000) }] }),
  resign: () => leadership.resign(),
  'begin to resign': () => void leadership.resign(),
  'exit at the abort': () => leadership.signal.addEventListener('abort', () => process.exit(7)),
  close: () => client.close(),
  'begin to close': () => void client.close(),
  'term ends': () => leadership.signal.aborted || once(leadership.signal, 'abort'),
  graceful: () => gracefulShutdown({ client, cleanup: () => say('cleaned up') }),
  'graceful at SIGHUP': () => gracefulShutdown({ client, signals: ['SIGHUP'] }),
  'on SIGHUP': () => process.on('SIGHUP', handled),
  'once SIGHUP': () => process.once('SIGHUP', handled),
  'prepend once SIGHUP': () => process.prependOnceListener('SIGHUP', handled),
  'off SIGHUP': () => process.off('SIGHUP', handled),
  'on SIGWINCH': () => process.on('SIGWINCH', handled),
  'cleanup at exit': () => process.on('exit', () => say('cleaned up')),
  'killed in the cleanup': () => process.on('exit', () => raise('SIGKILL')),
  'emit exit': () => {
    process.emit('exit', 0)
    say('emitted')
  },
  'emit SIGHUP': () => process.emit('SIGHUP', 'SIGHUP'),
  'hang up': () => raise('SIGHUP') && delay(2_000),
  count: () =>
    say('count', {
      listeners: process.eventNames().flatMap((name) => Array<string>(process.listenerCount(name)).fill(String(name))),
      sockets: process.getActiveResourcesInfo().filter((kind) => kind === 'TCPSocketWrap').length,
    }),
  // The client's last timers are cancelled within this tick.
  'end of the turn': () => setImmediate(),
  handles: () =>
    say('handles', { timers: process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length }),
  turn: () => delay(1),
  wait: async () => {
    say('waiting')
    await once(process.stdin.resume(), 'data')
    process.stdin.pause()
  },
  throw: fail,
  'throw in a timer': () => setTimeout(fail),
  reject: () => void Promise.resolve().then(fail),
  'exit 0': () => process.exit(0),
  'exit 7': () => process.exit(7),
}
for (let name = left.shift(); name !== undefined; name = left.shift()) {
  const step = steps[name]
  if (step === undefined) throw new Error(`No step '${name}'`)
  const result = step()
  if (result instanceof Promise) await result
}
