/**
 * The model check as a program: `node build/test/system/model/main.js [short|long [scenario]]`. Exit code 1 and a schedule where something that must
 * always hold does not, 2 where a search was cut short or reached less than was promised.
 */
import { printed } from './checker.js'
import { lineOf, missedSights, runAll, sightsOf } from './runs.js'

const form = process.argv[2] === 'long' ? 'long' : 'short'
const { runs, failure } = runAll(form, (run) => console.log(lineOf(run)), process.argv[3])
if (failure !== undefined) {
  console.log(`breach in '${failure.scenario}': ${printed(failure.counterexample)}`)
  process.exitCode = 1
} else {
  for (const [sight, count] of sightsOf(runs)) console.log(`${String(count).padStart(9)}  ${sight}`)
  const missed = missedSights(runs, form)
  if (missed.length > 0) console.log(`never reached: ${missed.join('; ')}`)
  if (missed.length > 0 || runs.some(({ result }) => !result.isComplete)) process.exitCode = 2
}
