/** Runs `programs/exiting.ts`, and reads its notices from the raw log. */
import { expect, onTestFinished } from 'vitest'
import type { ClientOptions, CoordinationClient, Leadership } from '../../../src/index.js'
import { Child } from '../../support/child.js'
import { eventually } from '../../support/eventually.js'
import { headerText, readCommittedLog } from '../../support/raw-log.js'
import type { Command, Death, Setup } from './programs/exiting.js'

export const deaths: readonly Death[] = ['exception', 'rejection', 'exit']

/** Longer than any wait of a test, so only a notice explains a takeover. */
const leaseMs = 900_000

export class ExitingMember {
  readonly child: Child

  constructor(options: ClientOptions, ...roles: readonly string[]) {
    const setup: Setup = { options: { leaseMs, ...options }, roles }
    this.child = Child.start('test/system/terms/programs/exiting.js', { arguments: [JSON.stringify(setup)] })
    onTestFinished(async () => void (await this.child.kill()))
  }

  async leads(): Promise<{ readonly term: string; readonly token: string }> {
    const { term, token } = await this.child.next('leading')
    return { term: String(term), token: String(token) }
  }

  async ask(command: Command): Promise<void> {
    await this.child.ask(command)
  }

  async die(by: Death, blockMs = 0): Promise<void> {
    this.child.send({ do: 'die', by, blockMs } satisfies Command)
    expect(await this.child.ended, this.child.stderr).toEqual({ code: by === 'exit' ? 0 : 1, signal: null })
    expect(this.child.stderr).toMatch(by === 'exit' ? /^$/ : `Error: deadly ${by}`)
  }
}

/** Resolves when the client is in the role's queue. */
export async function queueUp(client: CoordinationClient, role: string): Promise<{ leads: Promise<Leadership> }> {
  const leads = client.acquire(role, { signal: AbortSignal.timeout(180_000) })
  const isQueued = async () => (await client.describe(role)).roster.some(({ memberId }) => memberId === client.memberId)
  expect(await Promise.race([eventually(isQueued), leads.then(() => 'it leads already')])).toBe(true)
  return { leads }
}

/** The terms that the topic's notices name. */
export async function exitedTerms(bootstrap: readonly string[], topic: string): Promise<readonly string[]> {
  return (await readCommittedLog(bootstrap, topic)).flatMap((record) => headerText(record, 'mandate-exited-term') ?? [])
}
