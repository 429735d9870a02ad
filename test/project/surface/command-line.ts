/** The promises of the command line: subcommands, words, flags, exit codes, and the variables that it reads. */
import type { Command, Option } from 'commander'
import { exitCodeOf, exitCodes } from '../../../src/cli/exit-codes.js'
import { programOf } from '../../../src/cli/program.js'
import { kafkaSettingsOf } from '../../../src/cli/settings/configuration.js'
import { modulePathOf } from '../../../src/cli/settings/kafka-module.js'
import { secretOf } from '../../../src/cli/subcommands/fleet-call.js'
import type { ErrorCode } from '../../../src/index.js'
import { coordinationError } from '../../../src/testing/index.js'
import { given, type PromiseLine } from './promise-line.js'

/** The promises of the command line. */
export function promisesOfCommandLine(errorCodes: readonly string[]): readonly PromiseLine[] {
  // No subcommand is called.
  const program = programOf('', [], () => undefined)
  return [...commandPromises(program, ''), ...exitPromises(errorCodes), ...environmentPromises()]
}

function commandPromises(command: Command, above: string): readonly PromiseLine[] {
  const name = `${above}${command.name()}`
  const words = command.registeredArguments.map((word) => {
    const type = word.variadic ? 'string[]' : 'string'
    return word.required
      ? `${word.name()}: ${type}`
      : word.variadic
        ? `...${word.name()}: ${type}`
        : `${word.name()}?: ${type}`
  })
  return [
    { name: `command ${name}.words`, way: 'takes', type: `[${words.join(', ')}]` },
    ...command.options.flatMap((option): PromiseLine[] => {
      const type = `${typeOf(option)}${option.mandatory ? '' : ' | undefined'}`
      const flags = [option.long, option.short].filter((flag) => flag !== undefined)
      const defaults: PromiseLine[] =
        option.defaultValue === undefined
          ? []
          : [{ name: `command ${name}.${flags[0]} left out`, way: 'gives', type: JSON.stringify(option.defaultValue) }]
      return [
        ...flags.map((flag): PromiseLine => ({ name: `command ${name}.${flag}`, way: 'takes', type })),
        ...defaults,
      ]
    }),
    ...command.commands.flatMap((subcommand) => commandPromises(subcommand, `${name} `)),
  ]
}

function typeOf(option: Option): string {
  if (option.isBoolean()) return 'true'
  if (accepts(option, 'a word')) return 'string'
  const choices = /<(.+)>/.exec(option.flags)?.[1]?.split('|') ?? []
  const isChoice = choices.length > 0 && choices.every((word) => accepts(option, word))
  return isChoice ? choices.map((word) => `'${word}'`).join(' | ') : 'number'
}

function accepts(option: Option, word: string): boolean {
  try {
    option.parseArg?.(word, undefined)
    return true
  } catch {
    return false
  }
}

function exitPromises(errorCodes: readonly string[]): readonly PromiseLine[] {
  const codeAfter = (code: string): number => exitCodeOf(coordinationError(code as ErrorCode, '', {}))
  return [
    ...Object.values(exitCodes).map((code) => given(`exit code ${code}`, String(code))),
    ...errorCodes.map((code) => given(`exit code after ${code}`, String(codeAfter(code)))),
  ]
}

function environmentPromises(): readonly PromiseLine[] {
  const read = new Set<string>()
  const environment = new Proxy<Record<string, string | undefined>>(
    {},
    {
      get(_variables, name) {
        read.add(String(name))
        return undefined
      },
    },
  )
  kafkaSettingsOf({ brokers: 'localhost:9092' }, environment)
  modulePathOf({}, environment)
  secretOf({}, environment)
  return [...read].map((name) => ({ name: `environment ${name}`, way: 'takes', type: 'string | undefined' }))
}
