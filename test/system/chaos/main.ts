/** `npm run chaos`. The exit code is 0 for a clean run, 1 for a violation, and 2 if there is no verdict. */
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { brokersAvailability } from '../../../tools/brokers/requirements.js'
import { projectPath } from '../../support/project-root.js'
import { type Request, readArguments, usage } from './arguments.js'
import type { RunOptions } from './checker/evidence.js'
import { historyOf } from './checker/history.js'
import { porcupineViolations } from './checker/porcupine.js'
import { failoverTable, reportOf } from './checker/report.js'
import { violationsOf } from './checker/rules.js'
import { operationsOf } from './checker/wallet-history.js'
import { loadEvidence } from './evidence-file.js'
import { runChaos } from './run.js'

/** Resolves with the folder of the evidence. */
async function run(options: RunOptions): Promise<string> {
  const brokers = brokersAvailability()
  if (!brokers.available) throw new Error(`Cannot start a Kafka here: ${brokers.missing}`)
  // A judge that cannot run must not be noticed only after the faults.
  if (!options.hasTransfers) await porcupineViolations({})
  mkdirSync(projectPath('build', 'chaos'), { recursive: true })
  const folder = mkdtempSync(projectPath('build', 'chaos', `seed-${options.seed}-`))
  console.log(`evidence: ${folder}`)
  await runChaos(options, folder)
  return folder
}

async function main(request: Request): Promise<number> {
  if (request === 'help') {
    console.log(usage)
    return 0
  }
  const folder = 'check' in request ? request.check : await run(request)
  const history = historyOf(await loadEvidence(folder))
  const ofPorcupine = history.hasTransfers ? [] : await porcupineViolations(operationsOf(history))
  const violations = [...ofPorcupine, ...violationsOf(history)]
  console.log(reportOf(history, violations))
  writeFileSync(join(folder, 'failovers.tsv'), failoverTable(history))
  return violations.length === 0 ? 0 : 1
}

// Only an exit ends paused members too.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(2))

try {
  process.exitCode = await main(readArguments(process.argv.slice(2)))
} catch (error) {
  console.error(`${error instanceof Error ? error.message : error}\nFor the flags, run: npm run chaos -- --help`)
  process.exitCode = 2
}
