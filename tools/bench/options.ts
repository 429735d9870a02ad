/** The options of `npm run bench`. */
import { parseArgs } from 'node:util'
import type { Measure } from './measure.js'
import { pageNames } from './page.js'

export interface Options {
  readonly measures: readonly Measure[]
  /** Rows whose name contains one of these run beside the baseline; undefined = all rows. */
  readonly subjects: readonly string[] | undefined
  /** Undefined = as many as the measure needs. */
  readonly rounds: number | undefined
  /** Undefined = the cluster that the environment names, else one broker. */
  readonly nodes: 1 | 3 | undefined
  /** Added to each round trip between two brokers. */
  readonly delayMs: number | undefined
  /** Undefined = the sizes that the titles name. */
  readonly shrink: number | undefined
  readonly json: string
  readonly against: string | undefined
  readonly beside: string | undefined
  /** The name of the page whose measures are run, and whose tables are written. */
  readonly page: string | undefined
}

export function usageOf(measures: readonly Measure[]): string {
  const width = Math.max(...measures.map(({ name }) => name.length))
  return `Usage: npm run bench -- [options]
  --measure NAME  run only this measure; may be repeated, or list several with commas. With a page, only its tables that have the measure
  --subject TEXT  run only the baseline and the rows with this text in their name; may be repeated
  --rounds N      how many rounds each subject runs (default: as often as the measure needs)
  --brokers 1|3   how many brokers to start (default: the cluster that KAFKA_BROKERS names, else 1)
  --delay MS      add this time to each round trip between two of three brokers; clients are not delayed
  --shrink N      divide the stored entities and the times of the longer measures by N, to try them out; the figures mean nothing
  --json FILE     where to write the figures (default build/bench.json)
  --against REV   compare this checkout with another commit, and name what moved beyond the noise
  --beside REV    add a row for another commit below each row of the library; quicker than --against, and gives no verdict
  --page NAME     run what tools/bench/results/NAME.md lists, and write its tables; keep the machine quiet. The pages: ${pageNames.join(', ')}

Measures:
${measures.map(({ name, title }) => `  ${name.padEnd(width)}  ${title}`).join('\n')}`
}

/** Throws an `Error` that names the option, its value and what it takes. */
export function readOptions(args: readonly string[], measures: readonly Measure[]): Options | 'help' {
  const { values } = parseArgs({
    args: [...args],
    options: {
      measure: { type: 'string', multiple: true },
      subject: { type: 'string', multiple: true },
      rounds: { type: 'string' },
      brokers: { type: 'string' },
      delay: { type: 'string' },
      shrink: { type: 'string' },
      json: { type: 'string', default: 'build/bench.json' },
      against: { type: 'string' },
      beside: { type: 'string' },
      page: { type: 'string' },
      help: { type: 'boolean' },
    },
  })
  if (values.help) return 'help'
  const { measure, subject: subjects, rounds, brokers, delay, shrink, json, against, beside, page } = values
  if (page !== undefined && !pageNames.includes(page)) {
    throw new Error(`--page takes one of ${pageNames.join(', ')}, not "${page}"`)
  }
  if (page !== undefined && (subjects ?? rounds ?? brokers ?? delay ?? shrink ?? against ?? beside) !== undefined) {
    throw new Error('--page takes no other option but --json and --measure: the page says what is to run')
  }
  if (against !== undefined && beside !== undefined) throw new Error('Give either --against or --beside, not both')
  const wanted = measure?.flatMap((names) => names.split(','))
  const unknown = wanted?.find((name) => !measures.some((measure) => measure.name === name))
  if (unknown !== undefined) throw new Error(`--measure takes a name of the list below, not "${unknown}"`)
  const rows = measures.flatMap((measure) => measure.subjects)
  const unmatched = subjects?.find((text) => !rows.some(({ name }) => name.includes(text)))
  if (unmatched !== undefined) {
    throw new Error(`--subject takes a part of the name of a row, such as "mandate", not "${unmatched}"`)
  }
  if (rounds !== undefined && !/^[1-9]\d{0,3}$/.test(rounds)) {
    throw new Error(`--rounds takes a number from 1 to 9999, not "${rounds}"`)
  }
  if (brokers !== undefined && brokers !== '1' && brokers !== '3') {
    throw new Error(`--brokers takes 1 or 3, not "${brokers}"`)
  }
  if (delay !== undefined && !/^([1-9]\d?|100)$/.test(delay)) {
    throw new Error(`--delay takes whole milliseconds from 1 to 100, not "${delay}"`)
  }
  if (delay !== undefined && brokers !== '3') throw new Error('--delay is a time between brokers, so add --brokers 3')
  if (shrink !== undefined && !/^([1-9]\d?|100)$/.test(shrink)) {
    throw new Error(`--shrink takes a number from 1 to 100, not "${shrink}"`)
  }
  return {
    measures: measures.filter(({ name, partOf }) => wanted?.some((one) => one === name || one === partOf) ?? true),
    subjects,
    rounds: rounds === undefined ? undefined : Number(rounds),
    nodes: brokers === undefined ? undefined : brokers === '1' ? 1 : 3,
    delayMs: delay === undefined ? undefined : Number(delay),
    shrink: shrink === undefined ? undefined : Number(shrink),
    json,
    against,
    beside,
    page,
  }
}
