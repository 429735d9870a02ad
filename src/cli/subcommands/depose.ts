/** `mandate depose`: ends the term of a role's leader, after a question on the terminal. */
import { createInterface } from 'node:readline'
import { CommandError, exitCodes, usageError } from '../exit-codes.js'
import { printableLines } from '../output/printable.js'
import { openOutput } from '../output/results.js'
import { errorIsTerminal } from '../output/standard-error.js'
import { statusBlock } from '../output/status-text.js'
import { type ResultFlags, withSession } from '../session.js'

export interface DeposeFlags extends ResultFlags {
  readonly yes?: boolean
}

/** Ends with 3 if no term was ended. */
export async function depose(role: string, flags: DeposeFlags): Promise<number> {
  const output = openOutput(flags.output, 'json')
  const mayAsk = process.stdin.isTTY && errorIsTerminal
  if (flags.yes !== true && !mayAsk) {
    throw usageError('depose needs confirmation, but there is no terminal to ask on; pass --yes')
  }
  return await withSession(flags, { client: { createTopic: false }, roles: [role] }, async ({ client }) => {
    const ask = { timeoutMs: flags.timeoutMs }
    const shown = flags.yes === true ? undefined : await client.describe(role, ask)
    const isVacant = shown?.state === 'vacant'
    if (shown !== undefined && !isVacant) await confirm(`${statusBlock(shown)}\nEnd this term? [y/N] `)
    // Another member may have taken over while the question was open. Its term was not shown, so it must not be ended.
    const { token } = shown ?? {}
    const before = isVacant ? shown : await client.depose(role, token === undefined ? ask : { ...ask, token })
    const holder = before.holder ?? 'an unknown holder'
    const isAnother = token !== undefined && before.token !== undefined && !before.token.equals(token)
    const isDeposed = before.state !== 'vacant' && !isAnother
    const text = isAnother ? `${holder} has the lease now; nothing was changed.` : `Deposed the leader (${holder}).`
    output.print({
      document: { deposed: isDeposed, before },
      text: before.state === 'vacant' ? 'Nobody held the role.' : printableLines(text),
    })
    return isDeposed ? exitCodes.ok : exitCodes.notHeld
  })
}

async function confirm(question: string): Promise<void> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr })
  const typed = await new Promise<string>((resolve) => {
    terminal.question(question, resolve)
    // Ctrl-D closes the terminal without input, which counts as no.
    terminal.once('close', () => resolve(''))
  })
  terminal.close()
  if (!/^y(?:es)?$/i.test(typed.trim())) throw new CommandError(exitCodes.failed, 'Nothing was changed.')
}
