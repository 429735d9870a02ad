/**
 * One client of any build, with any way to reach Kafka. Its arguments are the path of the build's entry point, and the
 * client's options as JSON. It responds to the commands of `Child.ask`, and says `lost` for each term that it did not resign.
 */
import { subscribe } from 'node:diagnostics_channel'
import { createInterface } from 'node:readline'
import type * as Mandate from '../../../../src/index.js'

export type Command =
  | { readonly do: 'acquire'; readonly roles: readonly string[] }
  | { readonly do: 'renew' | 'resign'; readonly roles: readonly string[] }
  | { readonly do: 'describe'; readonly role: string }
  /** Schedules a job until one run has sent the job's name to `topic`. */
  | { readonly do: 'job'; readonly role: string; readonly topic: string }
  | { readonly do: 'read'; readonly topic: string }

const [entryPoint = '', options = ''] = process.argv.slice(2)
const { CoordinationClient, diagnosticChannelName }: typeof Mandate = await import(entryPoint)
const client = new CoordinationClient(JSON.parse(options))
const leaderships = new Map<string, Mandate.Leadership>()

function say(event: string, fields: object): void {
  console.log(JSON.stringify({ event, ...fields }))
}

function leadershipOf(role: string): Mandate.Leadership {
  const leadership = leaderships.get(role)
  if (leadership === undefined) throw new Error(`this client has never led '${role}'`)
  return leadership
}

async function obey(command: Command): Promise<unknown> {
  switch (command.do) {
    case 'acquire':
      await Promise.all(command.roles.map(async (role) => leaderships.set(role, await client.acquire(role))))
      return
    case 'renew':
    case 'resign':
      await Promise.all(command.roles.map((role) => leadershipOf(role)[command.do]()))
      return
    case 'describe':
      return await client.describe(command.role)
    case 'job': {
      const { role, topic } = command
      const stop = new AbortController()
      const run = async (leadership: Mandate.Leadership): Promise<void> => {
        await leadership.send({ topic, messages: [{ key: role, value: role }] })
        stop.abort()
      }
      return await client.schedule(role, '* * * * * *', run, { signal: stop.signal })
    }
    case 'read':
      for await (const { messages } of client.read(command.topic, { from: 'earliest' }))
        if (messages.length > 0) return messages.map(({ value }) => String(value))
      return []
  }
}

subscribe(diagnosticChannelName('lost'), (message) => say('lost', { error: String(Object(message).error) }))
say('ready', {})
for await (const line of createInterface({ input: process.stdin })) {
  const { id, ...command }: { id: number } & Command = JSON.parse(line)
  obey(command).then(
    (value) => say('answer', { id, value }),
    (error: unknown) => say('answer', { id, error: String(error) }),
  )
}
await client.close()
