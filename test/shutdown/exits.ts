/** Runs `programs/exiter.ts` on a dev broker, and says what `exitNotice` must do on every JavaScript runtime. */
import { expect, onTestFinished, test } from 'vitest'
import { CoordinationClient, decodeKey } from '../../src/index.js'
import { defaultTopic } from '../../src/options/settings.js'
import type { DevBroker } from '../../src/testing/index.js'
import { Child, type ChildEnd, compiledProgram } from '../support/child.js'
import { silentLogger } from '../support/logger.js'
import { headerText, readCommittedLog } from '../support/raw-log.js'
import { startReservedBroker } from '../support/reserved-broker.js'
import { type Command, offline, said } from './on-runtime.js'

interface Stage {
  readonly broker: DevBroker
  readonly client: (memberId: string) => CoordinationClient
  readonly start: (steps: string, variables?: object, command?: Command) => Child
  readonly tombstones: () => Promise<string[]>
}

interface Outcome extends ChildEnd {
  readonly stderr: string
  readonly said: string[]
  readonly tombstones: string[]
}

export async function stage(brokers = 1): Promise<Stage> {
  const broker = await startReservedBroker({ brokers })
  onTestFinished(() => broker.close())
  broker.cluster.createTopic('out')

  function client(memberId: string): CoordinationClient {
    const made = new CoordinationClient({ kafka: broker.cluster, memberId, logger: silentLogger })
    onTestFinished(() => made.close())
    return made
  }
  function start(steps: string, variables = {}, [executable, ...flags]: Command = [process.execPath]): Child {
    const args = [...flags, compiledProgram('test/shutdown/programs/exiter.js'), ...steps.split(', ')]
    const child = Child.run(steps, executable, args, {
      ...offline,
      KAFKA_BROKERS: broker.bootstrap.join(),
      ...variables,
    })
    onTestFinished(async () => void (await child.kill()))
    return child
  }
  /** The tombstones of registrations: `exited ROLE` with the header, and `left ROLE` without. */
  async function tombstones(): Promise<string[]> {
    // A write that begins after the program's last one is readable after it, so a missing notice is not a late one.
    await client('reader').acquire(crypto.randomUUID())
    return (await readCommittedLog(broker.bootstrap, defaultTopic)).flatMap((record) => {
      const key = record.key && record.value === null ? decodeKey(record.key) : undefined
      if (key?.kind !== 'registration' || key.member.startsWith('~alive-')) return []
      return `${headerText(record, 'mandate-exited-term') === undefined ? 'left' : 'exited'} ${key.role}`
    })
  }
  return { broker, client, start, tombstones }
}

/** `ending` is a last step or a signal. */
export async function outcome(steps: string, ending: string, variables = {}, command?: Command): Promise<Outcome> {
  const { start, tombstones } = await stage()
  const isSignal = ending.startsWith('SIG')
  const child = start(`${steps}, ${isSignal ? 'wait' : ending}`, variables, command)
  if (isSignal) await child.next('waiting').then(() => child.kill(ending as NodeJS.Signals))
  return { ...(await child.ended), stderr: child.stderr, said: said(child), tombstones: await tombstones() }
}

export const off = { EXIT_NOTICE: 'off' }

/** `unnoticed` lists the endings at which this runtime sends no notice. */
export function testEndings(command?: Command, unnoticed: readonly string[] = []): void {
  test.each([
    ['throw', 1],
    ['throw in a timer', 1],
    ['reject', 1],
    ['exit 0', 0],
    ['exit 7', 7],
    ['SIGHUP', 'SIGHUP'],
    ['SIGUSR2', 'SIGUSR2'],
  ])('%s ends the process as without the option, after the notice', async (ending, end) => {
    const [without, noticed] = await Promise.all([
      outcome('acquire', ending, off, command),
      outcome('acquire', ending, {}, command),
    ])
    expect([without.code ?? without.signal, without.tombstones]).toEqual([end, []])
    expect(without.stderr.includes('A real fault')).toBe(end === 1)
    expect(noticed).toEqual({ ...without, tombstones: unnoticed.includes(ending) ? [] : ['exited role'] })
  })

  test.each([
    ['on SIGHUP, acquire', 1],
    ['once SIGHUP, acquire', 0],
    ['acquire, on SIGHUP', 1],
    ['acquire, prepend once SIGHUP', 0],
  ])('a program that handles the signal leads on, and counts only its own listener: %s', async (steps, listeners) => {
    const { start, tombstones } = await stage()
    const child = start(`${steps}, wait, exit 7`, {}, command)
    await child.next('waiting')
    process.kill(child.pid, 'SIGHUP')
    expect(await child.next('handled')).toMatchObject({ listeners })
    expect(await tombstones()).toEqual([])
    child.send({})
    expect([(await child.ended).code, await tombstones()]).toEqual([7, ['exited role']])
  })

  test.each([
    ['acquire, cleanup at exit, turn', ['exited role']],
    ['acquire, killed in the cleanup, turn', []],
    ['acquire, killed in the cleanup', []],
  ])("the notice follows the program's exit listeners: %s", async (steps, tombstones) => {
    expect(await outcome(steps, 'exit 7', {}, command)).toMatchObject({ tombstones, stderr: '' })
  })

  test('under nohup, SIGHUP does what it does without the option', async () => {
    const underNohup: Command = ['nohup', ...(command ?? [process.execPath])]
    // Deno undoes `nohup` by itself about a second after its start, or at once when any signal gets a listener.
    const ends = [off, {}].map((variables) => outcome('on SIGWINCH, acquire, hang up', 'exit 7', variables, underNohup))
    const [without, noticed] = (await Promise.all(ends)).map(({ code, signal }) => code ?? signal)
    expect(noticed).toBe(without)
  })

  test('a signal ends the process after close', async () => {
    const ended = await outcome('acquire, close', 'SIGHUP', {}, command)
    expect(ended).toMatchObject({ signal: 'SIGHUP', tombstones: ['left role'] })
  })
}
