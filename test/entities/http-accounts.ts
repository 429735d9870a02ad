/** Members and callers of `accounts` with real sockets, on the cluster in memory. Wait for their calls with `driven`. */
import { onTestFinished } from 'vitest'
import type { ConnectOptions, ServeOptions } from '../../src/entities/index.js'
import type { ClientOptions } from '../../src/index.js'
import { driven } from '../fleet/routing/http-members.js'
import { freePort } from '../support/free-ports.js'
import { clock, type WatchedClient, watchedClient } from '../support/memory.js'
import { Account, type Accounts, leaseMs } from './accounts.js'

export type HttpMember = Awaited<ReturnType<typeof Account.serve>> & WatchedClient & { readonly address: string }

export const secret = 'the-first-secret-of-the-tests'

export function httpProcess(memberId: string, options: Partial<ClientOptions> = {}): WatchedClient {
  const watched = watchedClient({ memberId, leaseMs, ...options })
  onTestFinished(() => clock.settle(watched.client.close()))
  return watched
}

export async function httpMember(
  options: Partial<ServeOptions> = {},
  watched: WatchedClient = httpProcess('a'),
  definition: typeof Account = Account,
): Promise<HttpMember> {
  const accounts = await driven(definition.serve({ client: watched.client, ...options }))
  await clock.advance(500)
  const members = await clock.settle(accounts.fleet.members())
  const address = members.find(({ memberId }) => memberId === watched.client.memberId)?.address ?? ''
  return { ...accounts, ...watched, address }
}

export function httpCaller(options: Partial<ConnectOptions> = {}): Accounts {
  return Account.connect({ client: options.client ?? httpProcess('caller').client, ...options })
}

export async function freeAddress(): Promise<string> {
  const port = await freePort()
  return `http://127.0.0.1:${port}`
}
