/** A member with `exitNotice` that dies on command. Its argument is a `Setup` as JSON. It says `leading` for each role. */
import { createInterface } from 'node:readline'
import { type ClientOptions, CoordinationClient } from '../../../../src/index.js'

export interface Setup {
  readonly options: ClientOptions
  readonly roles: readonly string[]
}

export type Death = 'exception' | 'rejection' | 'exit'

export type Command =
  | { readonly do: 'renew' }
  /** `open` leaves its transaction open after the Produce. `flood` answers after a first commit, and goes on writing. */
  | { readonly do: 'send' | 'open' | 'flood'; readonly topic: string }
  /** Blocks the event loop for `blockMs` first. */
  | { readonly do: 'die'; readonly by: Death; readonly blockMs: number }

const { options, roles }: Setup = JSON.parse(process.argv[2] ?? '')
const client = new CoordinationClient({ exitNotice: true, ...options })
const leaderships = roles.map(async (role) => {
  const leadership = await client.acquire(role)
  say('leading', { role, term: String(leadership.term), token: String(leadership.token) })
  return leadership
})
let sendMore: (() => Promise<unknown>) | undefined

function say(event: string, fields: object): void {
  console.log(JSON.stringify({ event, ...fields }))
}

function die(by: Death, blockMs: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, blockMs)
  void sendMore?.()
  if (by === 'exit') process.exit(0)
  if (by === 'exception') throw new Error('deadly exception')
  void Promise.reject(new Error('deadly rejection'))
}

async function obey(command: Command): Promise<unknown> {
  if (command.do === 'die') return setImmediate(die, command.by, command.blockMs)
  const leadership = await leaderships[0]
  if (leadership === undefined) throw new Error('the setup names no role')
  if (command.do === 'renew') return await leadership.renew()
  const recordOf = (value: string) => ({ topic: command.topic, messages: [{ key: command.do, value }] })
  if (command.do === 'send') return await leadership.send(recordOf('committed'))
  if (command.do === 'open') {
    return await new Promise((produced) => {
      void leadership.transact(async (transaction) => {
        produced(await transaction.send(recordOf('uncommitted')))
        await new Promise(() => {})
      })
    })
  }
  sendMore = () => leadership.send(recordOf('x'.repeat(2_000)))
  setInterval(() => void sendMore?.(), 5)
  return await sendMore()
}

for await (const line of createInterface({ input: process.stdin })) {
  const { id, ...command }: { id: number } & Command = JSON.parse(line)
  await obey(command)
  say('answer', { id })
}
await client.close()
