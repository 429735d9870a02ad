/** `mandate history`: prints the past terms of a role, oldest first. */
import { exitCodes } from '../exit-codes.js'
import { withProgress } from '../output/progress.js'
import { openOutput } from '../output/results.js'
import { termsTable } from '../output/status-text.js'
import { type ResultFlags, withSession } from '../session.js'

export async function history(role: string, flags: ResultFlags): Promise<number> {
  const output = openOutput(flags.output, 'json')
  return await withSession(flags, { client: { createTopic: false }, roles: [role] }, async ({ client }) => {
    const options = { timeoutMs: flags.timeoutMs }
    const terms = await withProgress('reading the coordination topic', () => client.history(role, options))
    output.print({ document: { role, terms }, lines: terms, text: termsTable(terms) })
    return exitCodes.ok
  })
}
