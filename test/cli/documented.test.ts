/** The two pages of the command line have every subcommand, flag, default and exit code. */
import type { Command } from 'commander'
import { describe, expect, test } from 'vitest'
import { exitCodes } from '../../src/cli/exit-codes.js'
import { programOf } from '../../src/cli/program.js'
import { variableNames } from '../../src/cli/settings/setting-sources.js'
import { tableOf, unquoted } from '../project/docs/pages.js'

const page = 'docs/reference/command-line.md'
const fleetPage = 'docs/reference/fleet-commands.md'
// No subcommand is called.
const { commands } = programOf('0.0.0', [], () => undefined)
/** `fleet` has no flags of its own, only its subcommands have. */
const verbsWithFlags = commands.flatMap((command): (readonly [string, Command])[] =>
  command.name() === 'fleet'
    ? command.commands.map((subcommand) => [`fleet ${subcommand.name()}`, subcommand])
    : [[command.name(), command]],
)
const withoutKafka = ['dev-broker', 'vectors']

interface FlagRow {
  readonly subcommands: readonly string[]
  /** As `-b, --brokers`. */
  readonly flag: string
  readonly byDefault: string
}

/** The names in code of a cell. */
function namesIn(cell: string | undefined): readonly string[] {
  return [...(cell ?? '').matchAll(/`([\w -]+)`/g)].map(([, name = '']) => name)
}

const flagRows: readonly FlagRow[] = [
  ...tableOf(page, '## Flags').map(([flag, byDefault = '']) => {
    const subcommands = verbsWithFlags.map(([name]) => name).filter((name) => !withoutKafka.includes(name))
    return { subcommands, flag: namesIn(flag).toReversed().join(', '), byDefault }
  }),
  ...tableOf(page, '### Flags of single subcommands').map((row) => flagRowOf(row)),
  ...tableOf(fleetPage, '## Flags').map((row) => flagRowOf(row, 'fleet ')),
]

function flagRowOf([flag, names, byDefault = '']: readonly string[], prefix = ''): FlagRow {
  const subcommands = namesIn(names).map((name) => prefix + name)
  return { subcommands, flag: namesIn(flag).toReversed().join(', '), byDefault }
}

function flagsOf(command: Command): readonly string[] {
  return command.options.map(({ short, long }) => [short, long].filter(Boolean).join(', ')).toSorted()
}

describe('the page of the command line', () => {
  test('has every subcommand, in the order of the help', () => {
    const told = tableOf(page, '## Subcommands').map(([cell]) => /`([a-z-]+)/.exec(cell ?? '')?.[1])
    expect(told).toEqual(commands.map((command) => command.name()))
  })

  test.each(verbsWithFlags)('has every flag of %s', (name, command) => {
    const rows = flagRows.filter(({ subcommands }) => subcommands.includes(name))
    expect(rows.map(({ flag }) => flag).toSorted()).toEqual(flagsOf(command))
    for (const { flag, byDefault } of rows) {
      const option = command.options.find(({ long }) => flag.endsWith(long ?? ''))
      if (option?.defaultValue !== undefined) expect([flag, byDefault]).toEqual([flag, `\`${option.defaultValue}\``])
    }
  })

  test('has every environment variable that is read', () => {
    const told = tableOf(page, '## Connection').flatMap(([, , variables]) => namesIn(variables))
    expect(told.toSorted()).toEqual(variableNames.toSorted())
  })

  test('has every exit code by its name', () => {
    const told = tableOf(page, '## Exit codes').map(([code, name]) => [unquoted(name), Number(code)])
    expect(Object.fromEntries(told)).toEqual(exitCodes)
  })
})
