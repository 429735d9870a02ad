/** `npm run soak`. The exit code is 0 for a level run, 1 for growth or a fault, and 2 if there is no verdict. */
import { mkdirSync, mkdtempSync, readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { brokersAvailability } from '../../../tools/brokers/requirements.js'
import { projectPath } from '../../support/project-root.js'
import { judge, type Sample, tableOf } from './judge.js'
import { type Outcome, runSoak, samplesFile } from './run.js'

const minMinutes = 5
const maxMinutes = 600
const shownLines = 15

const usage = `Usage: npm run soak -- [--minutes N]
       npm run soak -- --check FOLDER
  --minutes  how long the pods work, from ${minMinutes} to ${maxMinutes} (default 45)
  --check    judges the samples of an earlier run again, without a broker. Its faults are in FOLDER/pods.log
MANDATE_KAFKA_VERSION and MANDATE_KAFKA_ZOOKEEPER choose the Kafka.`

function report(folder: string, { faults, complaints }: Outcome): number {
  const lines = readFileSync(samplesFile(folder), 'utf8').trimEnd().split('\n')
  const samples: readonly Sample[] = lines.map((line) => JSON.parse(line))
  const commonest = [...complaints].sort(([, a], [, b]) => b - a).slice(0, shownLines)
  for (const [message, count] of commonest) console.log(`${String(count).padStart(6)} x ${message}`)
  for (const fault of faults.slice(0, shownLines)) console.log(`FAULT ${fault}`)
  const verdict = judge(samples, samples.at(-1)?.seconds ?? 0)
  console.log(`\n${tableOf(samples, verdict)}\n`)
  const violations = [...verdict.violations, ...(faults.length > 0 ? [`${faults.length} faults`] : [])]
  console.log(violations.length === 0 ? `Level, after ${samples.length} new pods.` : `FAILED\n${violations.join('\n')}`)
  return violations.length === 0 ? 0 : 1
}

async function main(args: string[]): Promise<number> {
  const { values } = parseArgs({
    args,
    options: { minutes: { type: 'string', default: '45' }, check: { type: 'string' }, help: { type: 'boolean' } },
  })
  if (values.help) {
    console.log(usage)
    return 0
  }
  if (values.check !== undefined) return report(values.check, { faults: [], complaints: new Map() })
  const minutes = Number(values.minutes)
  if (!(minutes >= minMinutes && minutes <= maxMinutes))
    throw new Error(`--minutes takes a number from ${minMinutes} to ${maxMinutes}, not "${values.minutes}"`)
  const brokers = brokersAvailability()
  if (!brokers.available) throw new Error(`Cannot start a Kafka here: ${brokers.missing}`)
  mkdirSync(projectPath('build', 'soak'), { recursive: true })
  const folder = mkdtempSync(projectPath('build', 'soak', 'run-'))
  console.log(`samples and log: ${folder}`)
  return report(folder, await runSoak(minutes * 60, folder))
}

// Only an exit ends the pods and the broker too.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(2))

try {
  process.exitCode = await main(process.argv.slice(2))
} catch (error) {
  console.error(`${error instanceof Error ? error.message : error}\nFor the flags, run: npm run soak -- --help`)
  process.exitCode = 2
}
