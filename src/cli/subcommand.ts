/** Declares a subcommand to commander. */
import type { Command } from 'commander'
import type { ExitStatus } from './exit-codes.js'
import { addFlags, type FlagTable } from './flags.js'
import { adviseFlags } from './output/shell-words.js'

/** One subcommand: its help, its flags, and what it does with the words that are no flags. */
interface Subcommand<Flags> {
  readonly summary?: string
  readonly description: string
  /** Help by operand, such as `<role>`. */
  readonly operands?: Readonly<Record<string, string>>
  readonly flags: FlagTable<Flags>
  readonly example: string
  readonly act: (operands: readonly string[], flags: Flags) => Promise<ExitStatus>
}

export type AddSubcommand = <Flags extends object>(parent: Command, name: string, one: Subcommand<Flags>) => Command

/** `ended` gets the exit code of the subcommand that is called. */
export function adderOf(ended: (status: ExitStatus) => void): AddSubcommand {
  return <Flags extends object>(parent: Command, name: string, subcommand: Subcommand<Flags>) => {
    const command = parent.command(name).description(subcommand.description)
    if (subcommand.summary !== undefined) command.summary(subcommand.summary)
    for (const [operand, help] of Object.entries(subcommand.operands ?? {})) command.argument(operand, help)
    addFlags(command, subcommand.flags)
    return command.addHelpText('after', `\nExample:\n  ${subcommand.example}`).action(async () => {
      adviseFlags(Object.keys(subcommand.flags))
      // By default a wrong address must fail quickly, so only a typed timeout lengthens the wait for the first
      // response.
      const isTyped = command.getOptionValueSource('timeoutMs') === 'cli'
      const typedTimeout = isTyped ? { typedTimeoutMs: command.getOptionValue('timeoutMs') } : {}
      ended(await subcommand.act(command.args, { ...command.opts<Flags>(), ...typedTimeout }))
    })
  }
}
