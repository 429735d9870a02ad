/** `mandate fleet drain`, `move` and `weight`: write a request, and with `--wait-ms` wait until the member has carried it out. */
import type { Fleet, MemberStatus } from '../../fleet/index.js'
import { sleep, systemRuntime } from '../../runtime.js'
import { exitCodes, usageError } from '../exit-codes.js'
import { printable } from '../output/printable.js'
import { openOutput } from '../output/results.js'
import type { FleetShowFlags } from './fleet.js'
import { withFleet } from './fleet.js'

interface RequestFlags extends FleetShowFlags {
  readonly waitMs?: number
}

export interface DrainFlags extends RequestFlags {
  readonly cancel?: boolean
  readonly forGood?: boolean
}

export interface MoveFlags extends RequestFlags {
  readonly force?: boolean
}

interface Written {
  readonly fields: object
  readonly text: string
  /** Tells why the request is not done; undefined once it is. */
  readonly pending?: () => Promise<string | undefined>
}

const lookEveryMs = 250

export async function drainMember(name: string, member: string, flags: DrainFlags): Promise<number> {
  const { cancel, forGood, timeoutMs } = flags
  if (cancel && forGood)
    throw usageError('--cancel and --for-good exclude each other; --cancel takes back both kinds of drain')
  const [request, text] = cancel
    ? ['cancel', `The drain of ${member} was taken back.`]
    : forGood
      ? ['decommission', `${member} is drained if it runs, and its id is barred.`]
      : ['drain', `${member} was asked to drain.`]
  return await submit(name, flags, async (fleet) => {
    await (cancel ? fleet.cancelDrain(member, { timeoutMs }) : fleet.drain(member, { forGood, timeoutMs }))
    const pending = async (): Promise<string | undefined> => {
      const status = (await fleet.members({ timeoutMs })).find(({ memberId }) => memberId === member)
      return pendingDrain(status, flags)
    }
    return { fields: { request, member }, text, pending }
  })
}

export async function moveEntity(
  name: string,
  entity: string,
  to: string | undefined,
  flags: MoveFlags,
): Promise<number> {
  const { force = false, timeoutMs } = flags
  return await submit(name, flags, async (fleet) => {
    const before = await fleet.describe(entity, { timeoutMs })
    await fleet.move(entity, { to, force, timeoutMs })
    const pending = async (): Promise<string | undefined> => {
      const { owner, term } = await fleet.describe(entity, { timeoutMs })
      const isDone = to === undefined ? term !== before.term : owner === to
      return isDone ? undefined : `${owner ?? 'nobody'} owns it`
    }
    const text =
      before.owner === to
        ? `${to} owns ${entity} already.`
        : `${before.owner} was asked to hand ${entity} to ${to ?? 'another member'}.`
    return { fields: { request: 'move', entity, from: before.owner, to, force }, text, pending }
  })
}

export async function setWeight(name: string, member: string, typed: string, flags: FleetShowFlags): Promise<number> {
  if (!/^\d*\.?\d+$/.test(typed))
    throw usageError(`the weight is ${JSON.stringify(typed)}, wanted a number such as 2 or 0.5`)
  const weight = Number(typed)
  return await submit(name, flags, async (fleet) => {
    await fleet.setWeight(member, weight, { timeoutMs: flags.timeoutMs })
    return {
      fields: { request: 'weight', member, weight },
      text: `${member} was asked to use the weight ${weight} until it restarts.`,
    }
  })
}

function pendingDrain(status: MemberStatus | undefined, { cancel, forGood }: DrainFlags): string | undefined {
  if (status === undefined) return cancel ? 'it is no member any more' : undefined
  const { state, owned, blocked } = status
  const isDone = cancel ? state === 'live' : state === 'gone' || (!forGood && state === 'draining' && owned === 0)
  return isDone ? undefined : `it is ${state} and owns ${owned}${blocked === undefined ? '' : `; ${blocked}`}`
}

async function submit(name: string, flags: RequestFlags, write: (fleet: Fleet) => Promise<Written>): Promise<number> {
  const output = openOutput(flags.output, 'json')
  return await withFleet(name, flags, async (fleet) => {
    const written = await write(fleet)
    const document = { fleet: name, ...written.fields }
    if (flags.waitMs === undefined) {
      output.print({ document, text: printable(written.text) })
      return exitCodes.ok
    }
    const pending = await pendingAfter(flags.waitMs, written)
    const done = pending === undefined
    const outcome = done ? 'Done.' : `Not done after ${flags.waitMs} ms: ${pending}.`
    output.print({ document: { ...document, done, pending }, text: printable(`${written.text} ${outcome}`) })
    return done ? exitCodes.ok : exitCodes.timedOut
  })
}

async function pendingAfter(waitMs: number, written: Written): Promise<string | undefined> {
  const deadline = systemRuntime.monotonicNow() + waitMs
  for (;;) {
    const pending = await written.pending?.()
    const leftMs = deadline - systemRuntime.monotonicNow()
    if (pending === undefined || leftMs <= 0) return pending
    await sleep(systemRuntime, Math.min(lookEveryMs, leftMs))
  }
}
