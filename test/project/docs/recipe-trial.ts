/**
 * Runs a block of the manual in a process of its own, and kills it inside a transaction.
 *
 * The block runs as it is printed. Only its types are removed, and its names get a suffix, because suites share a cluster.
 */
import { rmSync, writeFileSync } from 'node:fs'
import ts from 'typescript'
import { expect, onTestFinished } from 'vitest'
import { eventually } from '../../support/eventually.js'
import { type ProxiedRequest, type Rule, startFrameProxy } from '../../support/frame-proxy.js'
import { freshName } from '../../support/kafka-suites.js'
import { Program } from '../../support/program.js'
import { projectPath } from '../../support/project-root.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { makeTopics } from '../../support/topics.js'
import { sectionOf, textOf } from './pages.js'

export const partitions = 12

const always = Number.POSITIVE_INFINITY
/** For a rule that only records its requests. */
const passes = { do: 'delay', ms: 0 } as const

/** The first block of code below a heading of a guide, or of the whole guide. */
export function recipeOf(guide: string, heading?: string): string {
  return firstCodeOf(`docs/guides/${guide}`, heading)
}

/** As `recipeOf`, for any page. */
export function firstCodeOf(page: string, heading?: string): string {
  const [, code] = /^```[jt]s\n([\s\S]*?)^```$/m.exec(heading ? sectionOf(page, heading) : textOf(page)) ?? []
  if (code === undefined) throw new Error(`${page} has no code below "${heading}"`)
  return code
}

/** The file `account.mjs` that guides import: the definition from the guide to entities. */
export function accountModule(): string {
  const [definition = ''] = recipeOf('entities.md').split('\nconst client')
  return ts.transpile(definition, { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ES2022 })
}

/** What the guides introduce before their blocks. With one member id, a restart does not wait for the lease. */
const preamble = (coordination: string, memberId: string): string => `
import { Kafka, logLevel } from 'kafkajs'
import { CoordinationClient } from 'mandate'
const kafka = new Kafka({ brokers: process.env.KAFKA_BROKERS.split(','), logLevel: logLevel.NOTHING })
const logger = { debug() {}, info() {}, warn: console.error, error: console.error }
const client = new CoordinationClient({ kafka, logger, topic: '${coordination}', memberId: '${memberId}' })
`

export class RecipeTrial {
  readonly #bootstrap: readonly string[]
  readonly #coordination: string
  readonly #id = freshName('recipe')

  constructor(bootstrap: readonly string[], coordination: string) {
    this.#bootstrap = bootstrap
    this.#coordination = coordination
  }

  /** The name on the cluster for a topic, role, group or fleet of the manual. */
  name(printed: string): string {
    return `${printed}-${this.#id}`
  }

  makeTopics(printed: readonly string[]): Promise<void> {
    return makeTopics(
      this.#bootstrap,
      printed.map((name) => ({ topic: this.name(name), numPartitions: partitions })),
    )
  }

  /** `names` are the texts of `code` that get the suffix. */
  start(code: string, names: readonly string[], brokers: readonly string[] = this.#bootstrap): Program {
    const renamed = names.reduce((text, name) => text.replaceAll(`'${name}'`, `'${this.name(name)}'`), code)
    const { outputText } = ts.transpileModule(
      `${preamble(this.#coordination, this.#id)}${renamed}await client.close()`,
      { compilerOptions: { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ES2022 } },
    )
    // Beside the compiled sources, where the package is found by its name.
    const path = `build/${freshName('recipe')}.mjs`
    writeFileSync(projectPath(path), outputText)
    const program = new Program(path, brokers)
    onTestFinished(async () => {
      await program.end()
      rmSync(projectPath(path))
    })
    return program
  }

  /**
   * Lets `code` commit one transaction with records of `output`, and kills it when the broker has the records of the
   * next one and not its EndTxn. `feed` gives it the input for that one.
   */
  async crash(code: string, names: readonly string[], output: string, feed?: () => Promise<void>): Promise<void> {
    const proxy = await startFrameProxy(this.#bootstrap)
    onTestFinished(() => proxy.close())
    const isOutput = (request: ProxiedRequest): boolean => request.mentions(this.name(output))
    const produces = proxy.rule({ api: 'Produce', when: isOutput, times: always }, passes)
    const first = proxy.rule({ api: 'EndTxn', when: () => produces.treated.length > 0 }, passes)
    const followsOutput = (): boolean => produces.treated.length > committedProduces
    let committedProduces = Number.POSITIVE_INFINITY
    void first.hit().then(
      () => {
        committedProduces = produces.treated.length
      },
      () => undefined,
    )
    const second = proxy.rule({ api: 'EndTxn', when: followsOutput, times: always }, { do: 'hold' })
    const program = this.start(code, names, proxy.bootstrap)
    const reached = (rule: Rule): Promise<void> =>
      whileRunning(
        program,
        eventually(() => expect(rule.treated.length, program.output).toBeGreaterThan(0)),
      )
    await reached(first)
    await feed?.()
    await reached(second)
    await program.end()
    await eventually(async () => {
      const log = await readCommittedLog(this.#bootstrap, this.name(output))
      expect(log.map(({ outcome }) => outcome)).toEqual(expect.arrayContaining(['committed', 'open']))
    })
  }
}

/** Rejects with the program's output if the program ends first. */
export async function whileRunning<T>(program: Program, awaited: Promise<T>): Promise<T> {
  const ended = program.ended.then(() => Promise.reject(new Error(`The recipe ended:\n${program.output}`)))
  return await Promise.race([awaited, ended])
}
