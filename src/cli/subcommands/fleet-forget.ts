/** `mandate fleet forget`: asks the owner of a durable entity to erase it. */
import { internalsOf } from '../../client/internals.js'
import { forgetOutcome, requestForget } from '../../fleet/operate/forget.js'
import { forgetWindowMs } from '../../format/fleet/erasure.js'
import { exitCodes } from '../exit-codes.js'
import { outcomeWithin } from '../outcome-wait.js'
import { printMessage } from '../output/print-message.js'
import { printable } from '../output/printable.js'
import { openOutput } from '../output/results.js'
import { localTime } from '../output/status-text.js'
import { fleetSession, type WaitFlags, withSession } from '../session.js'
import { namesOf, printWaiting } from './fleet-messages.js'

export interface ForgetFlags extends WaitFlags {
  readonly messages?: boolean
}

/** Ends with 4 unless the owner confirms, because the request expires, and the entity may then stay for good. */
export async function forgetEntity(name: string, typed: string, flags: ForgetFlags): Promise<number> {
  const output = openOutput(flags.output, 'json')
  const { fleet, entity } = namesOf(name, typed)
  const messages = flags.messages === true
  return await withSession(flags, fleetSession, async ({ client }) => {
    const wanted = { entity, withMessages: messages }
    const asked = await requestForget(internalsOf(client), fleet, wanted, { timeoutMs: flags.timeoutMs })
    const outcome = await outcomeWithin(flags.waitMs, (signal) => forgetOutcome(client, asked, signal))
    const lapsesAt = asked.askedAt + forgetWindowMs
    const ofMessages = messages ? 'Its pending messages, if any, are deleted.' : 'Its pending messages, if any, stay.'
    const texts = {
      erased: `The entity ${entity} was erased. ${ofMessages}`,
      absent: `The entity ${entity} had no state. ${ofMessages}`,
      unknown: `The owner of ${entity} was asked to erase it.`,
    }
    const document = { fleet, request: 'forget', entity, messages, outcome, lapsesAt }
    output.print({ document, text: printable(texts[outcome]) })
    if (outcome === 'unknown') {
      const cause = asked.hasMembers ? 'Its owner may be busy or dead' : 'The fleet has no member; start one'
      printMessage(
        `The outcome is not known. ${cause}. An owner may still begin the erasure until ${localTime(lapsesAt)}, when the request expires. To be sure, run the command again with a longer --wait-ms`,
      )
    }
    if (!messages) await printWaiting(client, { fleet, entity }, { timeoutMs: flags.timeoutMs })
    return outcome === 'unknown' ? exitCodes.timedOut : exitCodes.ok
  })
}
